// SPDX-License-Identifier: Apache-2.0
#include "streams.h"

#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace firn::python {
namespace {

// In the order of BatchEntry::Kind.
constexpr std::array kKinds = {"put", "delete", "delete_range", "merge", "add", "append"};

py::object Optional(const std::optional<std::string_view>& bytes) {
  return bytes ? py::object(BytesOf(*bytes)) : py::none();
}

// A Change's views are invalidated by the next read, which another thread may issue.
struct CopiedChange {
  explicit CopiedChange(const Change& change)
      : sequence(change.sequence),
        kind(change.entry.kind),
        key(change.entry.key),
        value(change.entry.value),
        upper(change.entry.upper),
        expires(change.entry.expires),
        keyspace(change.entry.keyspace.value_or(std::string_view())),
        ends_batch(change.ends_batch) {}

  std::uint64_t sequence;
  BatchEntry::Kind kind;
  std::string key;
  std::string value;
  std::optional<std::string> upper;
  std::optional<std::chrono::system_clock::time_point> expires;
  std::string keyspace;
  bool ends_batch;
};

py::object ObjectOf(const CopiedChange& change) {
  const py::object expires =
      change.expires
          ? py::object(py::float_(
                std::chrono::duration<double>(change.expires->time_since_epoch()).count()))
          : py::none();
  return Call(py::module_::import("firn.change").attr("Change"), change.sequence,
              kKinds.at(static_cast<std::size_t>(change.kind)), BytesOf(change.key),
              BytesOf(change.value), Optional(change.upper), expires, py::str(change.keyspace),
              change.ends_batch);
}

}  // namespace

HeldBulkLoad::HeldBulkLoad(const Database& database)
    : load_(database.family()->Add(
          Guarded(database.Do([](firn::Database& opened) { return opened.BeginBulkLoad(); })),
          "bulk load")) {}

void HeldBulkLoad::Put(std::string_view key, std::string_view value) const {
  const auto load = load_->Use();
  Value(WithoutGil([&] {
    const std::scoped_lock lock(load->mutex);
    return load->stream.Put(key, value);
  }));
}

void HeldBulkLoad::Finish() {
  const auto load = load_->Use();
  load_->End();
  Value(WithoutGil([&] {
    const std::scoped_lock lock(load->mutex);
    return load->stream.Finish();
  }));
}

HeldChangeStream::HeldChangeStream(const Database& database, std::uint64_t sequence)
    : changes_(database.family()->Add(Guarded(database.Do([sequence](firn::Database& opened) {
                                        return opened.ChangesSince(sequence);
                                      })),
                                      "change stream")) {}

py::object HeldChangeStream::Next() const {
  const auto changes = changes_->Use();
  // Hold no lock while reacquiring the GIL, which may block forever.
  const auto change = Value(WithoutGil([&]() -> Result<std::optional<CopiedChange>> {
    const std::scoped_lock lock(changes->mutex);
    const Result<std::optional<Change>> next = changes->stream.Next();
    if (!next) {
      return next.error();
    }
    return *next ? std::optional(CopiedChange(**next)) : std::nullopt;
  }));
  if (!change) {
    throw py::stop_iteration();
  }
  return ObjectOf(*change);
}

void DefineStreams(py::module_& module) {
  py::class_<HeldBulkLoad>(module, "BulkLoad", py::module_local())
      .def("__setitem__", [](const HeldBulkLoad& self, const Text& key,
                             const Text& value) { self.Put(key, value); })
      .def(
          "put",
          [](const HeldBulkLoad& self, const Text& key, const Text& value) {
            self.Put(key, value);
          },
          py::arg("key"), py::arg("value"))
      .def("finish", &HeldBulkLoad::Finish)
      .def("discard", &HeldBulkLoad::Discard)
      .def("__enter__", [](py::object self) { return self; })
      .def("__exit__", [](HeldBulkLoad& self, const py::object& type_of_exception,
                          const py::object&, const py::object&) {
        if (!type_of_exception.is_none()) {
          self.Discard();
        } else if (!self.has_ended()) {
          self.Finish();
        }
      });
  py::class_<HeldChangeStream>(module, "ChangeStream", py::module_local())
      .def("__iter__", [](py::object self) { return self; })
      .def("__next__", &HeldChangeStream::Next);
}

}  // namespace firn::python
