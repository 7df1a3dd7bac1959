// SPDX-License-Identifier: Apache-2.0
//
// Lets a batch or a transaction refuse the keyspace of another open database.
#pragma once

#include <atomic>
#include <cstdint>

namespace firn {

// A serial number, as a pointer because the released layout of WriteBatch stores one.
inline const void* NewDatabaseIdentity() {
  static constinit std::atomic<std::uintptr_t> last{0};
  return reinterpret_cast<const void*>(++last);
}

}  // namespace firn
