// SPDX-License-Identifier: Apache-2.0
#include "open_request.h"

#include <utility>

#include "db/directory/location.h"
#include "options.h"
#include "values.h"

namespace firn::python {

OpenRequest::OpenRequest(const py::object& directory, const py::object& archive,
                         const py::kwargs& arguments)
    : path(PathOf(directory)),
      is_archived(!archive.is_none()),
      address(TakeStoreAddress(is_archived ? archive : py::object(py::str()), arguments)),
      options(OpenOptionsOf(arguments, {OptionScope::kArchive})) {
  if (!is_archived && (address.has_key() || HasOptionFor(arguments, OptionScope::kArchive))) {
    throw py::type_error("local_bytes_max and the archive_ options need the option archive");
  }
  if (is_cluster()) {
    options.options().callbacks.event = mirror_warnings->Listener();
  }
}

bool OpenRequest::is_cluster() const { return !is_archived && IsClusterUrl(path); }

Result<std::optional<std::string>> OpenRequest::CheckLocation() const {
  if (is_cluster() || options.options().in_memory) {
    return std::optional<std::string>();
  }
  return CheckDatabaseLocation(path, /*may_create=*/false).value_or(std::nullopt);
}

Result<firn::Database> OpenRequest::Open() const {
  Result<firn::Database> database =
      is_archived ? OpenArchived(path, options, address) : options.Open(path);
  if (database || database.error().code != ErrorCode::kBusy || is_cluster()) {
    return database;
  }
  Error error = std::move(database).error();
  error.context +=
      ". Only one process can open a database for writing: run a single worker process with "
      "threads, let the others read it with firn.open_reader, or start 'firn serve' and use "
      "firn.Client or firn.open(\"firn://HOST\")";
  return error;
}

}  // namespace firn::python
