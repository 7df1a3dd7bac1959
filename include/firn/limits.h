// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>

#include "firn/language.h"

namespace firn {

// Maximum sizes of a key, a value and a batch.
inline constexpr std::size_t kKeyBytesMax = std::size_t{64} << 10;
inline constexpr std::size_t kValueBytesMax = std::size_t{64} << 20;
inline constexpr std::size_t kBatchBytesMax = std::size_t{128} << 20;

}  // namespace firn
