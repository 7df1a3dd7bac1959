// SPDX-License-Identifier: Apache-2.0
//
// Parses the values of flags as Go's flag package does.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::cli {

Error BadFlag(const std::string& why);

// `words` are separated by spaces.
bool IsAmong(const std::string& word, std::string_view words);

// Also accepts YAML's spellings.
std::optional<bool> ParseBoolean(const std::string& text);

// Accepts "0x10", "010" and "1_000".
Result<std::int64_t> ParseGoInteger(const std::string& text);

// Parses "1h30m" or "1.5s" into milliseconds.
Result<std::int64_t> ParseGoDuration(const std::string& text);

}  // namespace firn::cli
