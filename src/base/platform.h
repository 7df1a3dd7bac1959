// SPDX-License-Identifier: Apache-2.0
//
// Selects between the two forms of the code that calls the operating system. Linux's form uses
// calls that only Linux has. The portable form does without them: macOS gets it, and so does Linux
// with the CMake option FIRN_PORTABLE, so that the tests can run it. Where macOS merely has another
// name for a call, the code tests __APPLE__ instead.
//
// Only sources in base and env may use the macro, because only they are compiled with the option.
#pragma once

#if defined(__linux__) && !defined(FIRN_PORTABLE)
#define FIRN_LINUX_CALLS 1
#else
#define FIRN_LINUX_CALLS 0
#endif

namespace firn {

// For tests of what the portable form lacks.
bool IsPortableForm();

}  // namespace firn
