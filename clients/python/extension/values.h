// SPDX-License-Identifier: Apache-2.0
//
// Argument conversion, error propagation, GIL handling and Ctrl-C.
#pragma once

#include <cxxabi.h>
#include <pybind11/pybind11.h>
#include <pybind11/stl.h>
#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <exception>
#include <future>
#include <memory>
#include <optional>
#include <string_view>
#include <system_error>
#include <thread>
#include <type_traits>
#include <utility>

#include "firn/options.h"
#include "firn/result.h"

namespace firn::python {

namespace py = pybind11;

// Translated to the matching exception of firn/errors.py (see module.cc).
class Failure : public std::exception {
 public:
  explicit Failure(Error error) : error_(std::move(error)) {}
  const Error& error() const { return error_; }

 private:
  Error error_;
};

template <typename T>
T Value(Result<T> result) {
  if (!result) {
    throw Failure(std::move(result).error());
  }
  if constexpr (!std::is_void_v<T>) {
    return *std::move(result);
  }
}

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

class ReleasedGil {
 public:
  ReleasedGil() : thread_(PyEval_SaveThread()) {}
  ReleasedGil(const ReleasedGil&) = delete;
  ReleasedGil& operator=(const ReleasedGil&) = delete;
  ~ReleasedGil() {
    SurviveExit([this] { PyEval_RestoreThread(thread_); });
  }

 private:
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
      // reopen what it has closed.
      [given = std::move(work)]() mutable { return Work(std::move(given))(); });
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

// A key or value: bytes, a str as UTF-8, or a copy of any other buffer. It keeps the underlying
// object alive, because sequences and generators may create their items on the fly.
struct Text {
  std::string_view view{};
  py::object owner{};

  // NOLINTNEXTLINE(google-explicit-constructor): passed to C++ APIs as a string_view.
  operator std::string_view() const { return view; }
};

inline std::optional<std::string_view> ViewOf(const std::optional<Text>& text) {
  return text ? std::optional(text->view) : std::nullopt;
}

inline py::bytes BytesOf(std::string_view text) { return {text.data(), text.size()}; }

inline py::object BytesOrNone(std::optional<std::string_view> text) {
  return text ? py::object(BytesOf(*text)) : py::none();
}

[[noreturn]] inline void ThrowKeyError(std::string_view key) {
  PyErr_SetObject(PyExc_KeyError, BytesOf(key).ptr());
  throw py::error_already_set();
}

// --- Options.
//
// Converts Python keyword arguments to options. Names match firn/options.h, durations are seconds
// or a timedelta, and codecs and durability levels are strings.

Options OptionsOf(const py::kwargs& arguments);
MutableOptions MutableOptionsOf(const py::kwargs& arguments);
ScrubOptions ScrubOptionsOf(const py::kwargs& arguments);
KeyspaceOptions KeyspaceOptionsOf(const py::kwargs& arguments);
WriteOptions WriteOptionsOf(const py::handle& durability,
                            const py::handle& expire_after = py::none());

}  // namespace firn::python

namespace pybind11::detail {

template <>
struct type_caster<firn::python::Text> {
  PYBIND11_TYPE_CASTER(firn::python::Text, const_name("bytes | str"));

  bool load(handle source, bool /*converts*/) {
    if (PyUnicode_Check(source.ptr()) != 0) {
      Py_ssize_t size = 0;
      const char* const text = PyUnicode_AsUTF8AndSize(source.ptr(), &size);
      if (text == nullptr) {
        throw error_already_set();
      }
      value = {{text, static_cast<std::size_t>(size)}, reinterpret_borrow<object>(source)};
      return true;
    }
    if (PyBytes_Check(source.ptr()) != 0) {
      value.owner = reinterpret_borrow<object>(source);
    } else if (PyObject_CheckBuffer(source.ptr()) != 0) {
      value.owner = firn::python::CallPython(PyBytes_FromObject, source.ptr());
    } else {
      return false;
    }
    PyObject* const bytes = value.owner.ptr();
    value.view = {PyBytes_AS_STRING(bytes), static_cast<std::size_t>(PyBytes_GET_SIZE(bytes))};
    return true;
  }
};

}  // namespace pybind11::detail
