// SPDX-License-Identifier: Apache-2.0
//
// Percent-encoding (RFC 3986), for URLs and for header values.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/text/hex.h"

namespace firn::text {

// Encodes all but letters, digits, "-_.~" and `kept`, as S3's signatures require.
std::string PercentEncodeUrl(std::string_view bytes, std::string_view kept = {});
// Encodes "%" and all but visible ASCII.
std::string PercentEncodeWord(std::string_view bytes, HexCase letters);
// Like PercentEncodeWord, but keeps inner spaces. HTTP/2 forbids a space at either end of a value.
std::string PercentEncodeHeader(std::string_view bytes);

// Returns nullopt if a "%" lacks its two digits. A "+" stays.
std::optional<std::string> PercentDecode(std::string_view text);

}  // namespace firn::text
