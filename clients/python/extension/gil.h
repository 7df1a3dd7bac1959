// SPDX-License-Identifier: Apache-2.0
//
// Gives up the GIL safely, also during Ctrl-C or the interpreter's shutdown.
#pragma once

#include <cxxabi.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <memory>
#include <system_error>
#include <thread>
#include <type_traits>
#include <utility>

#include "failure.h"
#include "pybind.h"

namespace firn::python {

namespace py = pybind11;

// Wraps a Python call that may wait for the GIL. Up to 3.13, Python terminates a daemon thread that
// requests the GIL during shutdown by unwinding its stack, which would release Python objects
// without the GIL. We park such a thread until the process exits, as Python 3.14 does (gh-87135).
// `call` must own no Python object.
template <typename Call>
auto SurviveExit(const Call& call) noexcept {
  try {
    return call();
  } catch (const abi::__forced_unwind&) {
    while (true) {
      ::pause();
    }
  }
}

// Calls a Python C API function that may run application code.
template <typename... Parameters, typename... Arguments>
py::object CallPython(PyObject* (*function)(Parameters...), Arguments... arguments) {
  PyObject* const result = SurviveExit([&] { return function(arguments...); });
  if (result == nullptr) {
    throw py::error_already_set();
  }
  return py::reinterpret_steal<py::object>(result);
}

template <typename... Arguments>
py::object Call(const py::handle& callable, const Arguments&... arguments) {
  const py::tuple given = py::make_tuple(arguments...);
  return CallPython(PyObject_CallObject, callable.ptr(), given.ptr());
}

// Runs the program's signal handlers: Ctrl-C becomes a KeyboardInterrupt here.
inline void CheckSignals() {
  if (SurviveExit([] { return PyErr_CheckSignals(); }) != 0) {
    throw py::error_already_set();
  }
}

// Issues a RuntimeWarning. Throws if the program has made those errors.
inline void Warn(const char* text) {
  if (SurviveExit([text] { return PyErr_WarnEx(PyExc_RuntimeWarning, text, 1); }) != 0) {
    throw py::error_already_set();
  }
}

class ReleasedGil {
 public:
  ReleasedGil() : thread_(PyEval_SaveThread()) {}
  ReleasedGil(const ReleasedGil&) = delete;
  ReleasedGil& operator=(const ReleasedGil&) = delete;
  ~ReleasedGil() { Acquire(); }

  // For a callback on this thread: runs `work` with the GIL.
  template <typename Work>
  auto WithGil(const Work& work) const {
    struct ReleaseGuard {
      ~ReleaseGuard() { PyEval_SaveThread(); }
    };
    Acquire();
    const ReleaseGuard guard;
    return work();
  }

 private:
  void Acquire() const {
    SurviveExit([this] { PyEval_RestoreThread(thread_); });
  }

  PyThreadState* const thread_;
};

// Lets other Python threads run. `work` must not touch Python objects.
template <typename Work>
auto WithoutGil(const Work& work) {
  const ReleasedGil released;
  return work();
}

// Runs `work`, which returns a Result, on a new thread while this one checks for signals. After a
// KeyboardInterrupt the work continues in the background and its result is dropped, so `work` must
// own everything it uses and hold no Python object.
template <typename Work>
auto Interruptible(Work work) {
  using Outcome = std::invoke_result_t<Work&>;
  constexpr std::chrono::milliseconds kSignalInterval{20};
  const auto task = std::make_shared<std::packaged_task<Outcome()>>(
      // Destroy the captures before publishing the result, so that the caller can immediately
      // reopen what it has closed. Moving `work` itself would leave its const captures behind.
      [given = std::make_unique<Work>(std::move(work))]() mutable {
        const std::unique_ptr<Work> owned = std::move(given);
        return (*owned)();
      });
  std::future<Outcome> outcome = task->get_future();
  try {
    std::thread([task] { (*task)(); }).detach();
  } catch (const std::system_error&) {  // Out of threads; run inline.
    WithoutGil([&] { (*task)(); });
  }
  while (WithoutGil([&] { return outcome.wait_for(kSignalInterval); }) !=
         std::future_status::ready) {
    CheckSignals();
  }
  return Value(outcome.get());
}

}  // namespace firn::python
