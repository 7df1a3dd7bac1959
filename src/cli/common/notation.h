// SPDX-License-Identifier: Apache-2.0
//
// Text encodings for binary keys and values. Literal text is read as typed but printed escaped,
// since not all bytes are printable. In escaped text, printable UTF-8 is unchanged, a backslash is
// doubled, and \xNN is any byte (\n, \t, \r and \0 are also accepted). Hex and base64 are for
// programs. Every notation except literal round-trips, and no output moves a terminal's cursor.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::cli {

enum class Notation : std::uint8_t { kLiteral, kEscaped, kHex, kBase64 };

std::string Write(Notation notation, std::string_view bytes);
// Makes a message safe for a terminal and a log, since it may quote arguments or come from any
// server. Hides the secrets of URLs.
std::string EscapeMessage(std::string_view message);
// Returns kInvalidArgument with the offset if the text is malformed.
Result<std::string> Read(Notation notation, std::string_view text);

// Returns the first escape in `text` whose second character is one of `names`, such as "\n", or "".
std::string_view FindEscape(std::string_view text, std::string_view names);

}  // namespace firn::cli
