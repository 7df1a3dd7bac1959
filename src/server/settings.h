// SPDX-License-Identifier: Apache-2.0
//
// Parses and formats setting values. settings.cc also defines the table of settings.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::server {

// "67108864", "64MiB", "16KiB", "1GiB".
Result<std::size_t> ParseBytes(std::string_view text);
std::string FormatBytes(std::size_t bytes);

// "250ms", "10s", "5m", "1h".
Result<std::chrono::milliseconds> ParseDuration(std::string_view text);
std::string FormatDuration(std::chrono::milliseconds duration);

Result<std::uint64_t> ParseCount(std::string_view text, std::uint64_t max);

// "true" or "false", also yes, no, on, off, 1, 0.
Result<bool> ParseBoolean(std::string_view text);

// "host:port", with port 0 to 65535 and an IPv6 host in brackets.
Result<void> CheckAddress(std::string_view text);

// Adds the name of the setting to change to a bind error.
template <typename Listening>
Result<Listening> Naming(const std::string& setting, Result<Listening> listening) {
  if (listening || (listening.error().code != ErrorCode::kBusy &&
                    listening.error().code != ErrorCode::kNotFound)) {
    return listening;
  }
  const bool is_taken = listening.error().code == ErrorCode::kBusy;
  return Error{ErrorCode::kInvalidArgument,
               listening.error().context + ": " +
                   (is_taken ? "end the process that has the port (`ss -ltnp` shows it), or "
                             : "this machine has no such address; ") +
                   "give --" + setting + " another"};
}

}  // namespace firn::server
