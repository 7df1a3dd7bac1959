// SPDX-License-Identifier: Apache-2.0
//
// The writes of firn.aio, and its rare calls, which block on a worker.
#include <cstdint>
#include <optional>

#include "async_source.h"
#include "base/clock.h"
#include "db/async/job_age.h"
#include "options.h"

namespace firn::python {
namespace {

// Calls `work` with the database, on a worker.
template <JobKind Kind = JobKind::kOther, typename Work, typename... Convert>
CallId StartJob(const AsyncSource& self, Work work, Convert... convert) {
  auto job = [database = self.keyspace(), work = std::move(work), now = MonotonicClock().Now()] {
    const async::JobAge age(now);
    return work(*database);
  };
  return self.loop().Start(Offload(Kind, std::move(job)), std::move(convert)...);
}

CallId StartKeyspace(const AsyncSource& self, const Database& parent, const py::object& name,
                     const py::dict& arguments) {
  std::optional<KeyspaceOptions> options;
  if (!arguments.empty()) {
    options = KeyspaceOptionsOf(py::reinterpret_borrow<py::kwargs>(arguments));
  }
  const std::string bytes = BytesOfName(name);
  return StartJob(
      self,
      [bytes, options](firn::Database& database) {
        return options ? database.Keyspace(bytes, *options) : database.Keyspace(bytes);
      },
      // The call must not own the dependents, whose release needs the GIL.
      [weak = std::weak_ptr(parent.dependents()),
       full_name = parent.name() + "/" + bytes](firn::Database keyspace) -> py::object {
        std::shared_ptr<Dependents> dependents = weak.lock();
        if (dependents == nullptr) {
          return py::none();  // No task waits for the call.
        }
        return py::cast(Database::AdoptKeyspace(std::move(dependents),
                                                OpenDatabase(std::move(keyspace)), full_name));
      });
}

CallId StartClosingKeyspace(const AsyncSource& self) {
  const CallId id = StartJob(self, [](firn::Database& database) { return database.Close(); });
  self.ReleaseKeyspace();
  return id;
}

template <typename Write>
WriteBatch BatchWith(const Write& write) {
  WriteBatch batch;
  write(batch);
  return batch;
}

// A call that takes operations may leave them empty.
void DefineOperations(py::module_& module) {
  py::class_<WriteBatch>(module, "_Operations", py::module_local())
      .def_static("put",
                  [](py::handle key, py::handle value) {
                    return BatchWith([&](WriteBatch& to) { to.Put(TextOf(key), TextOf(value)); });
                  })
      .def_static(
          "add",
          [](py::handle key, std::int64_t number) {
            return BatchWith([&](WriteBatch& to) { to.Add(TextOf(key), number); });
          },
          py::arg("key"), py::arg("number").noconvert())
      .def_static(
          "append",
          [](py::handle key, py::handle bytes) {
            return BatchWith([&](WriteBatch& to) { to.Append(TextOf(key), TextOf(bytes)); });
          })
      .def_static(
          "delete",
          [](py::handle key) { return BatchWith([&](WriteBatch& to) { to.Delete(TextOf(key)); }); })
      .def_static("delete_range",
                  [](py::handle lower, py::handle upper) {
                    return BatchWith([&](WriteBatch& to) {
                      to.DeleteRange(TextOf(lower), ViewOf(BoundOf(upper)));
                    });
                  })
      .def_static("update", &BatchOfUpdate)
      .def("copy", [](const WriteBatch& self) { return self; });
}

}  // namespace

void DefineAsyncDatabase(py::module_& module, AsyncSourceClass& source) {
  DefineOperations(module);
  source
      .def(
          "write",
          [](const AsyncSource& self, WriteBatch& operations, py::handle durability,
             py::handle expire_after) {
            const WriteOptions options = WriteOptionsOf(durability, expire_after);
            self.BeforeWrite();
            return self.loop().Start(async::Write(self.keyspace(), std::move(operations), options));
          })
      .def(
          "increment",
          [](const AsyncSource& self, py::handle key, std::int64_t number, py::handle durability,
             py::handle expire_after) {
            const WriteOptions options = WriteOptionsOf(durability, expire_after);
            std::string bytes(TextOf(key).view);
            self.BeforeWrite();
            return self.loop().Start(
                async::Increment(self.keyspace(), std::move(bytes), number, options),
                [](std::int64_t sum) { return py::int_(sum); });
          },
          py::arg("key"), py::arg("number").noconvert(), py::arg("durability"),
          py::arg("expire_after"))
      .def("keyspace", &StartKeyspace)
      .def("is_open", &AsyncSource::has_keyspace)
      .def("close_keyspace", &StartClosingKeyspace)
      .def("keyspaces",
           [](const AsyncSource& self) {
             return StartJob(
                 self, [](firn::Database& database) { return database.Keyspaces(); }, NamesOf);
           })
      .def("drop_keyspace",
           [](const AsyncSource& self, const py::object& name) {
             self.BeforeWrite();
             return StartJob<JobKind::kWrite>(
                 self, [bytes = BytesOfName(name)](firn::Database& database) {
                   return database.DropKeyspace(bytes);
                 });
           })
      .def("settle",
           [](const AsyncSource& self, const std::string& write_id) {
             return StartJob(
                 self, [write_id](firn::Database& database) { return database.Settle(write_id); },
                 [](WriteOutcome outcome) { return py::cast(Name(outcome)); });
           })
      .def("estimate",
           [](const AsyncSource& self, py::handle lower, py::handle upper) {
             return StartJob(
                 self,
                 [from = std::string(TextOf(lower).view),
                  to = std::optional<std::string>(ViewOf(BoundOf(upper)))](
                     firn::Database& database) { return database.Estimate(from, to); },
                 ReportOfEstimate);
           })
      .def("sync", [](const AsyncSource& self) {
        return StartJob(self, [](firn::Database& database) { return database.Sync(); });
      });
}

}  // namespace firn::python
