// SPDX-License-Identifier: Apache-2.0
#include "failure.h"

#include <array>
#include <cstddef>
#include <string>

#include "firn/write_outcome.h"
#include "pybind.h"

namespace firn::python {
namespace {

// In the order of ErrorCode.
constexpr std::array kExceptions = {
    "InvalidArgument", "NotFound",         "AlreadyExists",  "Busy",         "Corruption",
    "IoError",         "NoSpace",          "ReadOnly",       "Unsupported",  "Closed",
    "Conflict",        "StoreUnavailable", "UnknownOutcome", "SnapshotLost",
};
static_assert(kExceptions.size() == static_cast<std::size_t>(ErrorCode::kSnapshotLost) + 1);

}  // namespace

// If a step fails, as an import does during shutdown, its exception takes the place of this one.
void Failure::Restore() const {
  const auto own = [](PyObject* object) {
    return pybind11::reinterpret_steal<pybind11::object>(object);
  };
  const auto errors = own(PyImport_ImportModule("firn.errors"));
  if (!errors) {
    return;
  }
  const auto type = own(
      PyObject_GetAttrString(errors.ptr(), kExceptions.at(static_cast<std::size_t>(error_.code))));
  if (!type) {
    return;
  }
  const auto text = own(PyUnicode_DecodeUTF8(
      error_.context.data(), static_cast<Py_ssize_t>(error_.context.size()), "backslashreplace"));
  const std::string write_id = WriteIdOf(error_);
  if (write_id.empty()) {
    return PyErr_SetObject(type.ptr(), text.ptr());
  }
  const auto exception = own(PyObject_CallFunctionObjArgs(type.ptr(), text.ptr(), nullptr));
  const auto id = own(exception ? PyUnicode_FromString(write_id.c_str()) : nullptr);
  if (id && PyObject_SetAttrString(exception.ptr(), "write_id", id.ptr()) == 0) {
    PyErr_SetObject(type.ptr(), exception.ptr());
  }
}

}  // namespace firn::python
