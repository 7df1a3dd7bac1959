// SPDX-License-Identifier: Apache-2.0
//
// Turns a failed Result into an exception.
#pragma once

#include <exception>
#include <type_traits>
#include <utility>

#include "firn/result.h"

namespace firn::python {

// Translated to the matching exception of firn/errors.py.
class Failure : public std::exception {
 public:
  explicit Failure(Error error) : error_(std::move(error)) {}
  // Makes it the current exception of Python.
  void Restore() const;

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

}  // namespace firn::python
