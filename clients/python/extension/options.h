// SPDX-License-Identifier: Apache-2.0
//
// Converts Python keyword arguments to options. Names match firn/options.h, durations are seconds
// or a timedelta, and codecs and durability levels are strings.
#pragma once

#include <pybind11/pybind11.h>

#include <chrono>

#include "firn/archive.h"
#include "firn/archive_reader.h"
#include "firn/options.h"
#include "firn/reader.h"

namespace firn::python {

namespace py = pybind11;

inline py::kwargs CopyOf(const py::kwargs& arguments) {
  return py::reinterpret_steal<py::kwargs>(PyDict_Copy(arguments.ptr()));
}

std::chrono::milliseconds DurationOf(const py::handle& seconds);

Options OptionsOf(const py::kwargs& arguments);
// These remove the options that they return from `arguments`.
ArchiveOptions TakeArchiveOptions(const py::kwargs& arguments);
ArchiveReaderOptions TakeArchiveReaderOptions(const py::kwargs& arguments);
ReaderOptions TakeReaderOptions(const py::kwargs& arguments);
MutableOptions MutableOptionsOf(const py::kwargs& arguments);
ScrubOptions ScrubOptionsOf(const py::kwargs& arguments);
KeyspaceOptions KeyspaceOptionsOf(const py::kwargs& arguments);
WriteOptions WriteOptionsOf(const py::handle& durability,
                            const py::handle& expire_after = py::none());

}  // namespace firn::python
