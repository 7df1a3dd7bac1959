// SPDX-License-Identifier: Apache-2.0
//
// Writes and parses the JSON of single rows. Numbers stay text, so they keep all their digits.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::transfer {

inline constexpr int kJsonDepthMax = 200;
inline constexpr const char* kJsonLineEndsEarly =
    "invalid JSON: the line does not end with its object; the file may be truncated";

bool IsValidUtf8(std::string_view bytes);

// Appends `text`, which must be UTF-8, with its quotes.
void AppendJsonString(std::string& json, std::string_view text);

// Appends `"name":"text",`, or `"name_base64":"…",` for bytes that are not UTF-8.
void AppendBytesField(std::string& json, std::string_view name, std::string_view bytes);

// Removes the white space between the tokens of `json`, which must be valid.
void CompactJson(std::string_view json, std::string& compact);

struct JsonField {
  enum class Type : std::uint8_t { kString, kNumber, kBoolean, kNull, kArray, kObject };

  std::string_view name{};
  std::string_view text{};  // Unescaped for a string, and otherwise as it is written.
  Type type = Type::kNull;
  // JSON allows half of a surrogate pair, but UTF-8 cannot hold it. A name or a string with one
  // keeps all its escapes.
  bool has_lone_surrogate = false;
};

class JsonObjectParser {
 public:
  // If `lists_nested`, the fields of inner objects are listed too, with names such as "user.id".
  explicit JsonObjectParser(bool lists_nested);
  ~JsonObjectParser();

  // Validates all of `line`, after which TextInput::kPaddingBytes must be readable. The fields are
  // valid until the next call.
  Result<std::span<const JsonField>> Parse(std::string_view line);
  // The same for any one value. The elements of an array are the fields "0", "1" and so on. A
  // scalar is the field "0", and needs no padding.
  Result<std::span<const JsonField>> ParseValue(std::string_view value);

 private:
  class Walker;
  std::unique_ptr<Walker> walker_;
  std::string wrapped_;
};

}  // namespace firn::transfer
