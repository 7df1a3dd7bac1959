// SPDX-License-Identifier: Apache-2.0
//
// Tells the engine which greenlet writes, while a tracker exists on this thread (db/transact.h).
// Requires the GIL.
#pragma once

#include "db/transact.h"
#include "gil.h"

namespace firn::python {

class GreenletTracker {
 public:
  GreenletTracker() {
    NoteRunningFiber(CurrentGreenlet());
    ++trackers_;
  }
  GreenletTracker(const GreenletTracker&) = delete;
  GreenletTracker& operator=(const GreenletTracker&) = delete;
  ~GreenletTracker() { --trackers_; }

  static void NoteWrite() {
    if (trackers_ > 0) {
      NoteRunningFiber(CurrentGreenlet());
    }
  }

 private:
  // Returns null if the program has not imported greenlet, or the interpreter has unloaded it.
  static const void* CurrentGreenlet() {
    PyObject* const modules = PySys_GetObject("modules");
    PyObject* const loaded =
        modules != nullptr ? PyDict_GetItemString(modules, "greenlet") : nullptr;
    if (loaded == nullptr) {
      return nullptr;
    }
    const auto current = py::reinterpret_steal<py::object>(
        SurviveExit([&] { return PyObject_CallMethod(loaded, "getcurrent", nullptr); }));
    PyErr_Clear();
    return current.ptr();
  }

  static inline thread_local int trackers_ = 0;
};

}  // namespace firn::python
