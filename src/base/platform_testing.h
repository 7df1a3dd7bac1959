// SPDX-License-Identifier: Apache-2.0
//
// Skips a test of something that the platform lacks. tests/skips/expected.txt lists these skips.
#pragma once

#include <gtest/gtest.h>

#include "base/platform.h"

namespace firn {

// True if the tests run under qemu-user (cmake/Tests.cmake).
#if defined(FIRN_EMULATED)
inline constexpr bool kIsEmulated = true;
#else
inline constexpr bool kIsEmulated = false;
#endif

}  // namespace firn

// Each takes the rest of the sentence.
#define FIRN_SKIP_IF_PORTABLE(reason) \
  if (::firn::IsPortableForm()) GTEST_SKIP() << "the portable form " reason
#define FIRN_SKIP_IF_EMULATED(reason) \
  if (::firn::kIsEmulated) GTEST_SKIP() << "the emulator " reason
