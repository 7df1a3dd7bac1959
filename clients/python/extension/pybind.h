// SPDX-License-Identifier: Apache-2.0
//
// Includes pybind11 without its per-thread stack of call frames.
//
// Almost any call can run the program's code: a body, a generator, __fspath__, __index__, a signal
// handler or a finalizer. If that code switches greenlets, calls end out of order, and pybind11
// aborts when it pops their frames. It has no option for this, so its dispatcher gets an empty type
// in place of the frame.
//
// The frames only keep the temporaries of conversions alive. So never cast to std::string_view or
// use py::implicitly_convertible. Text (values.h) owns its bytes.
#pragma once

#ifdef PYBIND11_VERSION_MAJOR
#error "include pybind.h instead of pybind11's headers"
#endif

#include <pybind11/cast.h>

namespace firn::python {
struct [[maybe_unused]] NoCallFrame {};
}  // namespace firn::python

#define loader_life_support ::firn::python::NoCallFrame
#include <pybind11/pybind11.h>
#undef loader_life_support

#include <pybind11/stl.h>
