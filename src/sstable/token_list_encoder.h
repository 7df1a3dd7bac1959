// SPDX-License-Identifier: Apache-2.0
//
// Writes a token list (token_list.h): chooses the size of its groups and the codes of its tokens.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace firn {

// Appends the list to `out`. Returns false, and appends nothing, if it would exceed a limit of the
// format. `strings` must not be empty, and have at most 65,535 bytes together.
bool EncodeTokenList(std::span<const std::string_view> strings, std::string& out);

}  // namespace firn
