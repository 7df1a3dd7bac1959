// SPDX-License-Identifier: Apache-2.0
//
// The options that count bytes, and so accept text such as "1.5GiB".
#pragma once

#include <string>
#include <string_view>
#include <variant>

#include "base/text/byte_size.h"
#include "db/option_field.h"

namespace firn {

inline bool IsSizeOption(std::string_view name) { return name.find("bytes") != name.npos; }

// Converts text to a number if it is a size and the option takes one. Keeps any other value.
inline OptionValue WithSizeParsed(std::string_view name, const OptionValue& value) {
  const auto* written = std::get_if<std::string>(&value);
  if (written == nullptr || !IsSizeOption(name)) {
    return value;
  }
  const auto bytes = text::ParseSize(*written);
  return bytes ? OptionValue(*bytes) : value;
}

}  // namespace firn
