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

bool IsValidUtf8(std::string_view bytes);

// Appends `text`, which must be UTF-8, with its quotes.
void AppendJsonString(std::string& json, std::string_view text);

struct JsonField {
  enum class Type : std::uint8_t { kString, kNumber, kBoolean, kNull, kArray, kObject };

  std::string_view name{};
  std::string_view text{};  // Unescaped for a string, and otherwise as it is written.
  Type type = Type::kNull;
};

class JsonObjectParser {
 public:
  // If `lists_nested`, the fields of inner objects are listed too, with names such as "user.id".
  explicit JsonObjectParser(bool lists_nested);
  ~JsonObjectParser();

  // Validates all of `line`, after which TextInput::kPaddingBytes must be readable. The fields are
  // valid until the next call.
  Result<std::span<const JsonField>> Parse(std::string_view line);

 private:
  class Walker;
  std::unique_ptr<Walker> walker_;
};

}  // namespace firn::transfer
