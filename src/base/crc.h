// SPDX-License-Identifier: Apache-2.0
//
// CRC-32C (Castagnoli), the checksum of the log and the manifest. Uses hardware instructions if
// available and a lookup table otherwise; both give the same results.
#pragma once

#include <cstdint>
#include <string_view>

namespace firn {

// Extends the checksum `seed` with `bytes`. Seed 0 starts a new checksum.
std::uint32_t Crc32c(std::string_view bytes, std::uint32_t seed = 0);

// The portable form, for tests and for processors without the instruction.
std::uint32_t Crc32cPortable(std::string_view bytes, std::uint32_t seed = 0);

// CRC-32 (IEEE 802.3, as in zlib), required by the stdio protocol's plain log.
std::uint32_t Crc32(std::string_view bytes);

}  // namespace firn
