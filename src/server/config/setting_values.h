// SPDX-License-Identifier: Apache-2.0
//
// Converts between the values of settings and their text. Errors are kInvalidArgument, with a
// description of the valid values.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::server {

// "'5' is not " followed by `wanted`.
Error InvalidInput(std::string_view text, std::string_view wanted);

// "true", "yes", "on", "1", and their opposites.
Result<bool> ParseBoolean(std::string_view text);
std::string FormatBoolean(bool on);

// "67108864", "64MiB", "16KiB", "1GiB".
Result<std::size_t> ParseBytes(std::string_view text);

// "250ms", "10s", "5m", "1h".
Result<std::chrono::milliseconds> ParseTime(std::string_view text);

inline constexpr std::uint64_t kSettingCountMax = 1'000'000'000;
Result<std::uint64_t> ParseCount(std::string_view text, std::uint64_t max);

// "host:port", with port 0 to 65535 and an IPv6 host in brackets.
Result<void> CheckAddress(std::string_view text);
// An address, a URL with one, or the URL of a Unix socket.
Result<void> CheckEndpoint(std::string_view text);
// The same, but it must be a URL.
Result<void> CheckUrl(std::string_view text);

// Replaces each "{name}" in a message with the way that the user writes it.
std::string SpellNames(std::string message,
                       const std::function<std::string(const std::string&)>& spell);

}  // namespace firn::server
