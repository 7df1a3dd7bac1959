// SPDX-License-Identifier: Apache-2.0
//
// Converts between durations and the text that people write in settings, flags and scripts.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace firn {

enum class DurationSyntax : std::uint8_t {
  kOneUnit,  // A whole number of ms, s, m or h: "250ms".
  kGo,       // Any number of terms, with fractions, also in ns or us: "1h30m", "1.5s", "0".
  kSeconds,  // A number without a unit: "2.5".
};

// Rounds down to milliseconds. Returns nullopt if the text is malformed, negative or above `max`;
// the caller knows what to advise.
std::optional<std::chrono::milliseconds> ParseDuration(
    std::string_view text, DurationSyntax syntax,
    std::chrono::milliseconds max = std::chrono::milliseconds::max());

// Writes kOneUnit with the largest unit that is exact. The duration must not be negative.
std::string FormatDuration(std::chrono::milliseconds duration);

}  // namespace firn
