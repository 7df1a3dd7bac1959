// SPDX-License-Identifier: Apache-2.0
//
// Byte counts with binary units.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace firn::text {

// For reports: "17 B", "1.5 MiB".
std::string RoundedSize(std::uint64_t bytes);
// For logs whose lines are compared: "0.0 MiB", "2048.0 MiB".
std::string SizeInMebibytes(std::uint64_t bytes);

// For settings, in the largest exact unit up to GiB: "1000", "64MiB".
std::string ExactSize(std::uint64_t bytes);
// Parses "512", "1.5G" or "1GB" (powers of 1000), and "512Mi" or "1GiB" (of 1024), below 2^63.
std::optional<std::uint64_t> ParseSize(std::string_view text);

}  // namespace firn::text
