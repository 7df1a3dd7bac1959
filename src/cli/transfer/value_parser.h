// SPDX-License-Identifier: Apache-2.0
//
// Reads stored values as JSON objects.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/text/ascii.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

class ValueParser {
 public:
  // Returns nothing if the value is no JSON object. The fields are valid until the next call.
  std::optional<std::span<const JsonField>> FieldsOf(std::string_view value) {
    value = text::Trim(value, " \t\r\n");
    if (!value.starts_with('{')) {
      return std::nullopt;
    }
    padded_.assign(value).append(TextInput::kPaddingBytes, ' ');
    const auto fields = parser_.Parse(std::string_view(padded_).substr(0, value.size()));
    return fields ? std::optional(*fields) : std::nullopt;
  }

 private:
  JsonObjectParser parser_{false};
  std::string padded_;
};

}  // namespace firn::transfer
