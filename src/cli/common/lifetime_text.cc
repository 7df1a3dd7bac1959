// SPDX-License-Identifier: Apache-2.0
#include "cli/common/lifetime_text.h"

#include <optional>

#include "base/duration.h"

namespace firn::cli {

Result<std::chrono::seconds> ParseLifetime(const std::string& flag, std::string_view text) {
  constexpr std::chrono::hours kLifetimeMax{100 * 365 * 24};
  const std::optional<std::chrono::milliseconds> parsed =
      ParseDuration(text.empty() ? "0" : text, DurationSyntax::kSeconds, kLifetimeMax);
  if (!parsed || (*parsed % std::chrono::seconds(1)).count() != 0) {
    return Error{ErrorCode::kInvalidArgument,
                 flag + " is '" + std::string(text) +
                     "': expected whole seconds up to 100 years, such as 90s, 10m, 1h30m or 7d"};
  }
  return std::chrono::floor<std::chrono::seconds>(*parsed);
}

}  // namespace firn::cli
