// SPDX-License-Identifier: Apache-2.0
//
// The arguments of firn.open and firn.aio.open. Only the constructor requires the GIL.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "firn/database.h"
#include "firn/open_options.h"
#include "mirror_warnings.h"
#include "open_store.h"
#include "pybind.h"

namespace firn::python {

struct OpenRequest {
  OpenRequest(const pybind11::object& directory, const pybind11::object& archive,
              const pybind11::kwargs& arguments);

  bool is_cluster() const;
  // Returns a warning about the location, if there is one. Open reports a location that is refused.
  Result<std::optional<std::string>> CheckLocation() const;
  Result<firn::Database> Open() const;

  std::string path;
  bool is_archived;
  StoreAddress address;
  OpenOptions options;
  std::shared_ptr<MirrorWarnings> mirror_warnings = std::make_shared<MirrorWarnings>();
};

}  // namespace firn::python
