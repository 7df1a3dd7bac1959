// SPDX-License-Identifier: Apache-2.0
//
// Gives up the GIL safely, also during Ctrl-C or the interpreter's shutdown.
#pragma once

#include <cxxabi.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <system_error>
#include <thread>
#include <type_traits>
#include <utility>

#include "failure.h"
#include "pybind.h"

namespace firn::python {

namespace py = pybind11;

inline constexpr std::chrono::milliseconds kSignalInterval{20};

// Wraps a Python call that may wait for the GIL. Up to 3.13, Python terminates a daemon thread that
// requests the GIL during shutdown by unwinding its stack, which would release Python objects
// without the GIL. We park such a thread until the process exits, as Python 3.14 does (gh-87135).
// `call` must own no Python object. macOS and musl end a thread without unwinding its stack.
template <typename Call>
auto SurviveExit(const Call& call) noexcept {
#ifdef __GLIBCXX__
  try {
    return call();
  } catch (const abi::__forced_unwind&) {
    while (true) {
      ::pause();
    }
  }
#else
  return call();
#endif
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

// The exception of a signal handler that ran while a call waited.
using Interruption = std::optional<py::error_already_set>;

class ReleasedGil {
 public:
  // With null, nothing interrupts the thread.
  explicit ReleasedGil(Interruption* interruption)
      : thread_(PyEval_SaveThread()), interruption_(interruption) {
    current_ = this;
  }
  ReleasedGil(const ReleasedGil&) = delete;
  ReleasedGil& operator=(const ReleasedGil&) = delete;
  ~ReleasedGil() { Acquire(); }

  // For a callback on this thread: runs `work` with the GIL.
  template <typename Work>
  auto WithGil(const Work& work) const {
    struct ReleaseGuard {
      ~ReleaseGuard() {
        PyEval_SaveThread();
        current_ = released;
      }
      const ReleasedGil* released;
    };
    Acquire();
    const ReleaseGuard guard{this};
    return work();
  }

  // For OptionValues::is_interrupted. Runs the program's signal handlers, and returns whether one
  // has raised since this thread released the GIL.
  static bool IsInterrupted() {
    const ReleasedGil* const released = current_;
    if (released == nullptr || released->interruption_ == nullptr) {
      return false;
    }
    return released->WithGil([&interruption = *released->interruption_] {
      if (!interruption && SurviveExit([] { return PyErr_CheckSignals(); }) != 0) {
        interruption.emplace();
      }
      return interruption.has_value();
    });
  }

 private:
  void Acquire() const {
    current_ = nullptr;
    SurviveExit([this] { PyEval_RestoreThread(thread_); });
  }

  // Null while the thread has the GIL. It is no stack, because greenlets end calls out of order.
  static inline thread_local const ReleasedGil* current_ = nullptr;

  PyThreadState* const thread_;
  Interruption* const interruption_;
};

inline void ThrowIfInterrupted(const Interruption& interruption) {
  if (interruption) {
    throw py::error_already_set(*interruption);
  }
}

// Lets other Python threads run. `work` must not touch Python objects.
template <typename Work>
auto WithoutGil(Interruption& interruption, const Work& work) {
  const ReleasedGil released(&interruption);
  return work();
}

// As above, but throws the interruption.
template <typename Work>
auto WithoutGil(const Work& work) {
  Interruption interruption;
  if constexpr (std::is_void_v<decltype(work())>) {
    WithoutGil(interruption, work);
    ThrowIfInterrupted(interruption);
  } else {
    auto result = WithoutGil(interruption, work);
    ThrowIfInterrupted(interruption);
    return result;
  }
}

// For a destructor, which cannot throw. Signal handlers run after it.
template <typename Work>
void DestroyWithoutGil(const Work& work) {
  const ReleasedGil released(nullptr);
  work();
}

// Runs `work`, which returns a Result, on a new thread while this one checks for signals. After a
// KeyboardInterrupt the work continues in the background and its result is dropped, so `work` must
// own everything it uses and hold no Python object.
template <typename Work>
auto Interruptible(Work work) {
  using Outcome = std::invoke_result_t<Work&>;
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

// A call to a cluster needs no thread, because it checks for signals itself.
template <typename Work>
auto Interruptible(bool is_remote, Work work) {
  return is_remote ? Value(WithoutGil(work)) : Interruptible(std::move(work));
}

}  // namespace firn::python
