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

// A duration is a sum of terms, each a number and a unit: "250ms", "1.5h", "1h30m", "2 days 3h".
enum class DurationSyntax : std::uint8_t {
  kStandard,
  kSeconds,  // Also a number without a unit: "2.5".
  kGo,       // What etcd accepts: no spaces, words, days or weeks, but also "0".
};

// Completes "'x' is not ".
inline constexpr const char* kDurationAdvice =
    "a duration: use a value like 250ms, 10s, 5m, 1h30m or 7d";

// Rounds down to milliseconds, but only kGo rounds to 0, which often disables a feature. Returns
// nullopt if the text is malformed, negative or above `max`.
std::optional<std::chrono::milliseconds> ParseDuration(
    std::string_view text, DurationSyntax syntax = DurationSyntax::kStandard,
    std::chrono::milliseconds max = std::chrono::milliseconds::max());

// Writes one term, in the largest exact unit up to hours. The duration must not be negative.
std::string FormatDuration(std::chrono::milliseconds duration);

}  // namespace firn
