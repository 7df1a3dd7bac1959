// SPDX-License-Identifier: Apache-2.0
//
// Converts keys and values between Python objects and bytes.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "gil.h"
#include "pybind.h"

namespace firn::python {

// A key or value: bytes, a str as UTF-8, or a copy of a buffer (see CopyBuffer). It keeps the
// underlying object alive, because sequences and generators may create their items on the fly.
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

// The buffer of another type need not be all of its data, as that of a masked array shows.
inline bool IsArrayOfNumbers(PyObject* buffer) {
  const std::string_view type = Py_TYPE(buffer)->tp_name;
  if (type != "memoryview" && type != "numpy.ndarray" && type != "array.array") {
    return false;
  }
  Py_buffer view{};
  if (SurviveExit([&] { return PyObject_GetBuffer(buffer, &view, PyBUF_FULL_RO); }) != 0) {
    throw py::error_already_set();
  }
  const std::string_view format = view.format != nullptr ? view.format : "B";
  constexpr std::string_view kCodes = "bBhHiIlLqQefd";
  const bool has_numbers = view.ndim > 0 && format.size() == 1 && kCodes.contains(format.front());
  PyBuffer_Release(&view);
  return has_numbers;
}

// Returns a bytes object. firn/buffers.py decides on all but the usual buffers, and may refuse
// them.
inline py::object CopyBuffer(const py::handle& buffer) {
  if (PyByteArray_CheckExact(buffer.ptr()) != 0 || IsArrayOfNumbers(buffer.ptr())) {
    return CallPython(PyBytes_FromObject, buffer.ptr());
  }
  return Call(py::module_::import("firn.buffers").attr("bytes_of_buffer"), buffer);
}

// A keyspace's name or a path. As in os.fsdecode, bytes that are not UTF-8 become surrogates.
inline py::object NameOf(std::string_view bytes) {
  return CallPython(PyUnicode_DecodeUTF8, bytes.data(), static_cast<Py_ssize_t>(bytes.size()),
                    "surrogateescape");
}

// The reverse of NameOf. It also takes bytes.
inline std::string BytesOfName(const py::object& name) {
  if (PyUnicode_Check(name.ptr()) != 0) {
    return CallPython(PyUnicode_AsEncodedString, name.ptr(), "utf-8", "surrogateescape")
        .cast<std::string>();
  }
  if (PyObject_CheckBuffer(name.ptr()) == 0) {
    throw py::type_error("a keyspace's name must be a str, not " +
                         py::repr(name).cast<std::string>());
  }
  return CopyBuffer(name).cast<std::string>();
}

using Expiry = std::optional<std::chrono::system_clock::time_point>;

inline std::optional<double> UnixSecondsOf(const Expiry& time) {
  return time ? std::optional(std::chrono::duration<double>(time->time_since_epoch()).count())
              : std::nullopt;
}

// An error's text may have a path, which need not be UTF-8.
inline py::object TextOrNone(const std::optional<Error>& error) {
  return error ? BytesOf(error->context).attr("decode")("utf-8", "replace") : py::none();
}

// Accepts str, bytes or any object with __fspath__.
inline std::string PathOf(const py::object& path) {
  return Call(py::module_::import("os").attr("fsencode"), path).cast<std::string>();
}

// Calls `visit` on each item, periodically yielding the GIL and checking for Ctrl-C.
template <typename Visit>
void ForEach(const py::handle& iterable, const Visit& visit) {
  constexpr std::size_t kItemsBetweenSignals = 1024;
  const py::object iterator = CallPython(PyObject_GetIter, iterable.ptr());
  for (std::size_t count = 1;; ++count) {
    const auto item =
        py::reinterpret_steal<py::object>(SurviveExit([&] { return PyIter_Next(iterator.ptr()); }));
    if (!item) {
      break;
    }
    visit(item);
    if (count % kItemsBetweenSignals == 0) {
      WithoutGil([] {});
      CheckSignals();
    }
  }
  if (PyErr_Occurred() != nullptr) {
    throw py::error_already_set();
  }
}

[[noreturn]] inline void ThrowKeyError(std::string_view key) {
  PyErr_SetObject(PyExc_KeyError, BytesOf(key).ptr());
  throw py::error_already_set();
}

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
      value.owner = firn::python::CopyBuffer(source);
    } else {
      return false;
    }
    PyObject* const bytes = value.owner.ptr();
    value.view = {PyBytes_AS_STRING(bytes), static_cast<std::size_t>(PyBytes_GET_SIZE(bytes))};
    return true;
  }
};

}  // namespace pybind11::detail

namespace firn::python {

inline Text TextOf(const py::handle& bytes) {
  try {
    return py::cast<Text>(bytes);
  } catch (const py::cast_error&) {
    throw py::type_error("keys and values must be bytes or str, not " +
                         py::repr(bytes).cast<std::string>());
  }
}

inline std::optional<Text> BoundOf(const py::handle& bytes_or_none) {
  return bytes_or_none.is_none() ? std::nullopt : std::optional(TextOf(bytes_or_none));
}

}  // namespace firn::python
