// SPDX-License-Identifier: Apache-2.0
//
// The size limits of an embedded database. A cluster has its own (docs/reference/limits.md).
#pragma once

#include <cstddef>

#include "firn/language.h"

namespace firn {

// The maximum size of a key. In a named keyspace, the limit is up to 12 bytes lower.
inline constexpr std::size_t kKeyBytesMax = std::size_t{64} << 10;
// The maximum size of a value in one write.
inline constexpr std::size_t kValueBytesMax = std::size_t{64} << 20;
// The maximum size of a batch, or of the writes of a transaction.
inline constexpr std::size_t kBatchBytesMax = std::size_t{128} << 20;

}  // namespace firn
