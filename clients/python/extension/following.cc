// SPDX-License-Identifier: Apache-2.0
//
// Databases that follow a writer in another process (firn/reader.h).
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>

#include "database.h"
#include "db/directory/location.h"
#include "firn/reader.h"
#include "options.h"

namespace firn::python {
namespace {

// The result keeps the reader alive.
std::shared_ptr<OpenDatabase> UseReader(const Database& self) {
  std::shared_ptr<OpenDatabase> database = self.held()->Use();
  if (database->reader() == nullptr) {
    throw Failure({ErrorCode::kInvalidArgument,
                   "the database is not a reader: open it with firn.open_reader"});
  }
  return database;
}

// Usually takes microseconds, so it starts a thread for Ctrl-C only if the first try is too short.
void CatchUp(const Database& self, const py::object& timeout) {
  constexpr std::chrono::milliseconds kFirstTry{20};
  const std::chrono::milliseconds limit = DurationOf(timeout);
  const std::shared_ptr<OpenDatabase> database = UseReader(self);
  const Result<void> first =
      WithoutGil([&] { return database->reader()->CatchUp(std::min(limit, kFirstTry)); });
  if (first || first.error().code != ErrorCode::kBusy || limit <= kFirstTry) {
    Value(first);
  } else {
    Interruptible([reader = database->reader(), limit] { return reader->CatchUp(limit); });
  }
}

py::dict GetReaderStatus(const Database& self) {
  const std::shared_ptr<OpenDatabase> database = UseReader(self);
  const ReaderStatus status = WithoutGil([&] { return database->reader()->GetStatus(); });
  return py::dict(py::arg("sequence") = status.sequence,
                  py::arg("lag") = std::chrono::duration<double>(status.lag).count(),
                  py::arg("error") = TextOrNone(status.error));
}

std::unique_ptr<Database> OpenReader(const py::object& directory, const py::kwargs& arguments) {
  const std::string path = PathOf(directory);
  OpenOptions options = OpenOptionsOf(arguments, {OptionScope::kReader});
  const auto mirror_warnings = std::make_shared<MirrorWarnings>();
  if (IsClusterUrl(path)) {
    options.options().callbacks.event = mirror_warnings->Listener();
  }
  firn::Reader reader = Interruptible(IsClusterUrl(path), [=] { return options.OpenReader(path); });
  std::unique_ptr<Database> database =
      Database::Adopt(OpenDatabase::Of(std::move(reader)), path, mirror_warnings);
  database->dependents()->WarnOfMirror();
  return database;
}

}  // namespace

void DefineFollowing(py::module_& module, DatabaseClass& database) {
  constexpr int kTimeoutSeconds = 30;
  database.def("catch_up", &CatchUp, py::arg("timeout") = kTimeoutSeconds)
      .def("reader_status", &GetReaderStatus);
  module.def("open_reader", &OpenReader, py::arg("directory"));
}

}  // namespace firn::python
