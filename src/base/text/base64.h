// SPDX-License-Identifier: Apache-2.0
//
// Base64 (RFC 4648).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::text {

// The standard alphabet, with padding.
void AppendBase64(std::string& text, std::string_view bytes);
std::string Base64(std::string_view bytes);
// Returns kInvalidArgument with the offset if the text is malformed.
Result<std::string> ParseBase64(std::string_view text);
Result<std::string> ParseUnpaddedBase64(std::string_view text);

// The alphabet for URLs, without padding.
std::string Base64Url(std::string_view bytes);
// Accepts only what Base64Url writes, so that a signed token has one spelling.
std::optional<std::string> ParseBase64Url(std::string_view text);

}  // namespace firn::text
