// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

#include "base/check.h"
#include "firn/iterator.h"
#include "firn/result.h"

namespace firn {

// Counts the keys within the iterator's bounds, without reading their values.
inline Result<std::uint64_t> CountKeys(Iterator keys) {
  keys.SkipValues();
  std::uint64_t count = 0;
  for (keys.SeekToFirst(); keys.valid(); keys.Next()) {
    ++count;
  }
  FIRN_TRY(keys.status());
  return count;
}

}  // namespace firn
