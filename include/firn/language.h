// SPDX-License-Identifier: Apache-2.0
//
// Public headers include this first, so that an older C++ standard produces one clear error.
#pragma once

#if __cplusplus < 202002L
#error "Firn needs C++20: compile with -std=c++20 or later"
#include "firn/needs_cpp20"  // There is no such file, which ends the compilation here.
#endif
