// SPDX-License-Identifier: Apache-2.0
//
// Formats a number of bytes for people.
#pragma once

#include <string>

namespace firn::cli {

// "1.5 MiB"
std::string Bytes(unsigned long long bytes);

}  // namespace firn::cli
