// SPDX-License-Identifier: Apache-2.0
//
// Conversions between JavaScript and Firn values.
#pragma once

#include <napi.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/utf8.h"
#include "db/read/read_mode.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn::node {

// Returns a string's UTF-8 encoding or a Uint8Array's contents.
inline std::string BytesOf(const Napi::Value& value) {
  if (value.IsTypedArray()) {
    const auto bytes = value.As<Napi::Uint8Array>();
    return {bytes.Data(), bytes.Data() + bytes.ByteLength()};
  }
  return value.ToString().Utf8Value();
}

// Passes over ASCII in blocks, so that it costs little beside making the string.
inline bool IsUtf8(std::string_view bytes) {
  std::uint64_t words[4];
  for (std::size_t at = 0; at < bytes.size();) {
    if (bytes.size() - at >= sizeof words) {
      std::memcpy(words, bytes.data() + at, sizeof words);
      if (((words[0] | words[1] | words[2] | words[3]) & 0x8080808080808080) == 0) {
        at += sizeof words;
        continue;
      }
    }
    for (const std::size_t end = std::min(at + sizeof words, bytes.size()); at < end;) {
      if (!TakeCodePoint(bytes, at)) {
        return false;
      }
    }
  }
  return true;
}

// Returns a string if `as_text` and the bytes are UTF-8, otherwise a Buffer (see lib/text.js).
inline Napi::Value ValueOf(Napi::Env env, std::string_view bytes, bool as_text) {
  if (as_text && IsUtf8(bytes)) {
    return Napi::String::New(env, bytes.data(), bytes.size());
  }
  return Napi::Buffer<char>::Copy(env, bytes.data(), bytes.size());
}

// Converts the result of a point read. A missing key becomes undefined.
inline auto ValueConverter(bool as_text) {
  return [as_text](Napi::Env env, const std::optional<std::string>& value) {
    return value ? ValueOf(env, *value, as_text) : env.Undefined();
  };
}

inline std::vector<std::string> KeysOf(const Napi::Value& value) {
  const auto given = value.As<Napi::Array>();
  std::vector<std::string> keys;
  keys.reserve(given.Length());
  for (std::uint32_t i = 0; i < given.Length(); ++i) {
    keys.push_back(BytesOf(given.Get(i)));
  }
  return keys;
}

template <typename Items, typename Convert>
Napi::Array ArrayOf(Napi::Env env, const Items& items, const Convert& convert) {
  const Napi::Array array = Napi::Array::New(env, items.size());
  for (std::uint32_t i = 0; i < items.size(); ++i) {
    array.Set(i, convert(env, items[i]));
  }
  return array;
}

// Converts the result of a read of several keys: to their values, or to whether they exist.
inline auto ValuesConverter(ReadMode mode, bool as_text) {
  return [mode, as_text](Napi::Env env, const std::vector<std::optional<std::string>>& values) {
    const auto exists = [](Napi::Env, const auto& value) { return value.has_value(); };
    return mode == ReadMode::kKeysOnly ? ArrayOf(env, values, exists)
                                       : ArrayOf(env, values, ValueConverter(as_text));
  };
}

// Leaves `count` as it is unless the value is a number.
inline void ReadCount(const Napi::Value& value, std::uint64_t& count) {
  if (value.IsNumber()) {
    count = static_cast<std::uint64_t>(value.ToNumber().Int64Value());
  }
}

// Returns nothing unless the value is a number.
inline std::optional<std::chrono::milliseconds> DurationOf(const Napi::Value& value) {
  return value.IsNumber() ? std::optional(std::chrono::milliseconds(value.ToNumber().Int64Value()))
                          : std::nullopt;
}

// Like DurationOf, and Infinity is kNeverExpires.
inline std::optional<std::chrono::milliseconds> LifetimeOf(const Napi::Value& value) {
  return value.IsNumber() && std::isinf(value.ToNumber().DoubleValue()) ? kNeverExpires
                                                                        : DurationOf(value);
}

// Returns a Date, or undefined for a value that does not expire.
inline Napi::Value DateOf(Napi::Env env,
                          std::optional<std::chrono::system_clock::time_point> time) {
  if (!time) {
    return env.Undefined();
  }
  const auto since = std::chrono::floor<std::chrono::milliseconds>(time->time_since_epoch());
  return Napi::Date::New(env, static_cast<double>(since.count()));
}

inline Napi::Value NumberOf(Napi::Env env, std::uint64_t count) {
  return Napi::Number::New(env, static_cast<double>(count));
}

// Converts the option `sync`. Without it, the database's durability applies.
inline std::optional<Durability> DurabilityOf(const Napi::Value& sync) {
  if (sync.IsUndefined() || sync.IsNull()) {
    return std::nullopt;
  }
  return sync.ToBoolean() ? Durability::kDisk : Durability::kProcess;
}

// Uses abstract-level's error codes where they exist.
inline const char* CodeOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kBusy: return "LEVEL_LOCKED";
    case ErrorCode::kCorruption: return "LEVEL_CORRUPTION";
    case ErrorCode::kIo:
    case ErrorCode::kNoSpace: return "LEVEL_IO_ERROR";
    case ErrorCode::kReadOnly: return "LEVEL_READONLY";
    case ErrorCode::kClosed: return "LEVEL_DATABASE_NOT_OPEN";
    case ErrorCode::kUnsupported: return "LEVEL_NOT_SUPPORTED";
    case ErrorCode::kNotFound: return "FIRN_NOT_FOUND";
    case ErrorCode::kAlreadyExists: return "FIRN_ALREADY_EXISTS";
    case ErrorCode::kConflict: return "FIRN_CONFLICT";
    case ErrorCode::kUnavailable: return "FIRN_UNAVAILABLE";
    case ErrorCode::kUnknownOutcome: return "FIRN_UNKNOWN_OUTCOME";
    case ErrorCode::kSnapshotLost: return "FIRN_SNAPSHOT_LOST";
    case ErrorCode::kInvalidArgument: return "FIRN_INVALID_ARGUMENT";
  }
  return "FIRN_ERROR";
}

inline Napi::Error ErrorOf(Napi::Env env, const Error& error) {
  Napi::Error js_error = Napi::Error::New(env, error.Describe());
  js_error.Set("code", Napi::String::New(env, CodeOf(error.code)));
  if (const std::string write_id = WriteIdOf(error); !write_id.empty()) {
    js_error.Set("writeId", write_id);
  }
  return js_error;
}

// Returns `*held`, or throws a JavaScript error if it is empty (not yet open, or closed).
template <typename Held>
const Held& CheckOpen(Napi::Env env, const Held* held, const char* code) {
  if (!*held) {
    Napi::Error error = Napi::Error::New(env, "the handle is not open");
    error.Set("code", Napi::String::New(env, code));
    throw error;
  }
  return *held;
}

// Converts abstract-level's range options: gt, gte, lt, lte and reverse. Appending a zero byte
// gives a key's immediate successor.
inline ScanOptions RangeOf(const Napi::Object& options) {
  ScanOptions range;
  if (options.Has("gte")) {
    range.lower = BytesOf(options.Get("gte"));
  } else if (options.Has("gt")) {
    range.lower = BytesOf(options.Get("gt")) + '\0';
  }
  if (options.Has("lte")) {
    range.upper = BytesOf(options.Get("lte")) + '\0';
  } else if (options.Has("lt")) {
    range.upper = BytesOf(options.Get("lt"));
  }
  range.reverse = options.Get("reverse").ToBoolean();
  return range;
}

inline bool IsEmptyRange(const ScanOptions& range) {
  return range.upper && range.lower >= *range.upper;
}

}  // namespace firn::node
