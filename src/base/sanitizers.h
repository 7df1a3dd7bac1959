// SPDX-License-Identifier: Apache-2.0
//
// Tells whether the build has a sanitizer.
#pragma once

namespace firn {

// True under AddressSanitizer or ThreadSanitizer, which are much slower and use extra memory.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
inline constexpr bool kIsSanitized = true;
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
inline constexpr bool kIsSanitized = true;
#else
inline constexpr bool kIsSanitized = false;
#endif
#else
inline constexpr bool kIsSanitized = false;
#endif

}  // namespace firn
