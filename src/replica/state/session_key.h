// SPDX-License-Identifier: Apache-2.0
// The key of the row that a session has while it is open (session_table.h).
#pragma once

#include <bit>
#include <cstdint>
#include <string>

#include "base/coding.h"
#include "replica/types/command.h"

namespace firn {

inline std::string SessionKey(std::uint64_t id) {
  std::string key = std::string(kReservedPrefix) + 's';
  PutLittle(key, std::byteswap(id));
  return key;
}

}  // namespace firn
