// SPDX-License-Identifier: Apache-2.0
//
// Converts Python keyword arguments to options. Names are those of the table of options, durations
// are seconds or a timedelta, and enumerations are strings.
#pragma once

#include <chrono>
#include <initializer_list>
#include <optional>
#include <string>

#include "db/option_table.h"
#include "firn/open_options.h"
#include "firn/options.h"
#include "open_store.h"
#include "pybind.h"

namespace firn::python {

namespace py = pybind11;

std::chrono::milliseconds DurationOf(const py::handle& seconds);

using ExpireAfter = std::optional<std::chrono::milliseconds>;
ExpireAfter ExpireAfterOf(const py::handle& seconds_or_none);

// Accepts the options for every way to open, and those for `scopes`.
OpenOptions OpenOptionsOf(const py::kwargs& arguments,
                          std::initializer_list<OptionScope> scopes = {});
bool HasOptionFor(const py::kwargs& arguments, OptionScope scope);

// Removes `key_name`, and the same name with "_file", from `arguments`.
StoreAddress TakeStoreAddress(const py::object& archive, const py::kwargs& arguments,
                              const std::string& key_name = "archive_key");

MutableOptions MutableOptionsOf(const py::kwargs& arguments);
ScrubOptions ScrubOptionsOf(const py::kwargs& arguments);
KeyspaceOptions KeyspaceOptionsOf(const py::kwargs& arguments);
WriteOptions WriteOptionsOf(const py::handle& durability,
                            const py::handle& expire_after = py::none());

void DefineResources(py::module_& module);

}  // namespace firn::python
