// SPDX-License-Identifier: Apache-2.0
//
// Conversions between JavaScript and Firn values.
#pragma once

#include <napi.h>

#include <string>
#include <string_view>

#include "firn/options.h"
#include "firn/result.h"

namespace firn::node {

// Returns a string's UTF-8 encoding or a Uint8Array's contents.
std::string BytesOf(const Napi::Value& value);

// Returns a string if `as_text`, otherwise a Buffer.
Napi::Value ValueOf(Napi::Env env, std::string_view bytes, bool as_text);

// Uses abstract-level's error codes where they exist.
Napi::Error ErrorOf(Napi::Env env, const Error& error);

// Returns `held`, or throws a JavaScript error if it is empty (not yet open, or closed).
template <typename Held>
const Held& CheckOpen(Napi::Env env, const Held& held, const char* code) {
  if (!held) {
    Napi::Error error = Napi::Error::New(env, "the handle is not open");
    error.Set("code", Napi::String::New(env, code));
    throw error;
  }
  return held;
}

// Converts abstract-level's range options: gt, gte, lt and lte.
ScanOptions RangeOf(const Napi::Object& options);

}  // namespace firn::node
