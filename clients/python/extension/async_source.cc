// SPDX-License-Identifier: Apache-2.0
#include "async_source.h"

#include <algorithm>

#include "db/async/cursor.h"
#include "mirror_get.h"

namespace firn::python {
namespace {

std::vector<std::string> OneKey(const py::handle& key) {
  std::vector<std::string> keys;
  keys.emplace_back(TextOf(key).view);
  return keys;
}

py::object ListOf(const async::Rows& rows) {
  py::list list;
  for (const async::Row& row : rows) {
    list.append(py::make_tuple(BytesOf(row.key), BytesOf(row.value), UnixSecondsOf(row.expires)));
  }
  return list;
}

ScanOptions RangeOf(const py::handle& lower, const py::handle& upper, const py::handle& prefix,
                    bool reverse) {
  return ScanOptionsOf(BoundOf(lower), BoundOf(upper), BoundOf(prefix), reverse);
}

// Returns False unless the mirror has the answer. `database` must be no snapshot or transaction.
py::object GetAtOnce(const AsyncSource& database, const py::handle& key) {
  const Text text = TextOf(key);
  database.loop().CheckProcess();
  database.dependents().WarnOfMirror();
  std::optional<std::string> value;
  return !database.loop().has_cancelled_commits() &&
                 GetFromMirror(*database.keyspace(), {&text.view, 1}, ReadMode::kValues,
                               {&value, 1})
             ? BytesOrNone(value)
             : py::bool_(false);
}

class AsyncSnapshot final : public AsyncSource {
 public:
  explicit AsyncSnapshot(const AsyncSource& database)
      : AsyncSource(database, std::make_shared<async::SnapshotSource>(*database.keyspace()),
                    "snapshot") {}
  AsyncSnapshot(const AsyncSnapshot& whole, const AsyncSource& keyspace)
      : AsyncSource(whole, keyspace) {}

  CallId Open() const { return loop().Start(source<async::SnapshotSource>()->Open()); }
  std::uint64_t sequence() const { return source<async::SnapshotSource>()->sequence(); }
  void Close() { held().Release(); }
  void Enter() { nesting().Enter(this); }
  void Exit() {
    nesting().Exit();
    if (!nesting().has_block()) {
      Close();
    }
  }
};

}  // namespace

Task<async::Values> AsyncSource::Read(std::vector<std::string> keys, ReadMode mode) const {
  dependents_->WarnOfMirror();
  return source<async::Source>()->MultiGet(
      {.keyspace = keyspace(), .keys = std::move(keys), .mode = mode});
}

CallId AsyncSource::Get(const py::handle& key) const {
  return loop_->Start(Read(OneKey(key), ReadMode::kValues),
                      [](const async::Values& values) { return BytesOrNone(values.front()); });
}

CallId AsyncSource::Contains(const py::handle& key) const {
  return loop_->Start(Read(OneKey(key), ReadMode::kKeysOnly), [](const async::Values& values) {
    return py::bool_(values.front().has_value());
  });
}

CallId AsyncSource::MultiGet(const py::object& keys) const {
  const std::vector<Text> texts = KeysOf(keys);
  std::vector<std::string> copies;
  copies.reserve(texts.size());
  for (const Text& text : texts) {
    copies.emplace_back(text.view);
  }
  return loop_->Start(Read(std::move(copies), ReadMode::kValues), [](const async::Values& values) {
    py::list list;
    for (const std::optional<std::string>& value : values) {
      list.append(BytesOrNone(value));
    }
    return list;
  });
}

CallId AsyncSource::Count(ScanOptions range) const {
  dependents_->WarnOfMirror();
  return loop_->Start(source<async::Source>()->Count(keyspace(), std::move(range)),
                      [](std::uint64_t count) { return py::int_(count); });
}

Feed AsyncSource::Scan(ScanOptions range, ReadMode mode) const {
  static constexpr std::size_t kFetchMax = 1024;
  loop_->CheckProcess();
  dependents_->WarnOfMirror();
  auto cursor = dependents_->Add(source<async::Source>()->Scan(keyspace(), std::move(range), mode),
                                 "scan's database");
  return {[loop = loop_, cursor = std::move(cursor), size = InitialFetchSize()]() mutable {
    const std::size_t rows = std::exchange(size, std::min(2 * size, kFetchMax));
    return loop->Start((*cursor->Use())->Read({.rows = rows, .may_end_with_page = true}), ListOf);
  }};
}

AsyncSourceClass DefineAsyncSource(py::module_& module) {
  py::class_<Feed>(module, "_Feed", py::module_local()).def("fetch", [](const Feed& self) {
    return self.fetch();
  });
  AsyncSourceClass source(module, "_Source", py::module_local());
  source.def(py::init<std::shared_ptr<AsyncLoop>, const Database&>())
      .def("get", &AsyncSource::Get)
      .def("get_at_once", &GetAtOnce)
      .def("has_mirror", [](const AsyncSource& self) { return self.dependents().has_mirror(); })
      .def("warn_of_mirror", [](const AsyncSource& self) { self.dependents().WarnOfMirror(); })
      .def("contains", &AsyncSource::Contains)
      .def("multi_get", &AsyncSource::MultiGet)
      .def("count",
           [](const AsyncSource& self, py::handle lower, py::handle upper, py::handle prefix) {
             return self.Count(RangeOf(lower, upper, prefix, false));
           })
      .def("scan", [](const AsyncSource& self, py::handle lower, py::handle upper,
                      py::handle prefix, bool reverse, bool needs_values) {
        return self.Scan(RangeOf(lower, upper, prefix, reverse),
                         needs_values ? ReadMode::kValues : ReadMode::kKeysOnly);
      });
  py::class_<AsyncSnapshot, AsyncSource>(module, "_Snapshot", py::module_local())
      .def("open", &AsyncSnapshot::Open)
      .def("view", [](const AsyncSnapshot& self,
                      const AsyncSource& keyspace) { return AsyncSnapshot(self, keyspace); })
      .def("sequence", &AsyncSnapshot::sequence)
      .def("close", &AsyncSnapshot::Close)
      .def("enter", &AsyncSnapshot::Enter)
      .def("exit", &AsyncSnapshot::Exit);
  source.def("snapshot", [](const AsyncSource& self) { return AsyncSnapshot(self); });
  return source;
}

}  // namespace firn::python
