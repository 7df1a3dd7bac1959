// SPDX-License-Identifier: Apache-2.0
//
// Shows arbitrary bytes in messages.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace firn {

// Escapes bytes as one unambiguous line: backslashes are doubled, and anything but printable ASCII
// becomes \xNN. Input longer than `length_max` is truncated and ends in "…(n bytes)".
std::string Printable(std::string_view bytes, std::size_t length_max = 64);

}  // namespace firn
