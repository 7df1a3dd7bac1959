// SPDX-License-Identifier: Apache-2.0
//
// Converts Python keyword arguments to options. Names match firn/options.h, durations are seconds
// or a timedelta, and codecs and durability levels are strings.
#pragma once

#include <pybind11/pybind11.h>

#include "firn/options.h"

namespace firn::python {

namespace py = pybind11;

Options OptionsOf(const py::kwargs& arguments);
MutableOptions MutableOptionsOf(const py::kwargs& arguments);
ScrubOptions ScrubOptionsOf(const py::kwargs& arguments);
KeyspaceOptions KeyspaceOptionsOf(const py::kwargs& arguments);
WriteOptions WriteOptionsOf(const py::handle& durability,
                            const py::handle& expire_after = py::none());

}  // namespace firn::python
