// SPDX-License-Identifier: Apache-2.0
#include "cli/common/notation.h"

#include <optional>

#include "base/invisible.h"
#include "base/text/base64.h"
#include "base/text/hex.h"
#include "base/text/url_secrets.h"
#include "base/utf8.h"

namespace firn::cli {
namespace {

// A message keeps its line breaks and the escapes that it already has.
std::string WriteEscaped(std::string_view bytes, bool is_message) {
  std::string text;
  for (std::size_t at = 0; at < bytes.size();) {
    const std::size_t start = at;
    const std::optional<char32_t> point = TakeCodePoint(bytes, at);
    if (point == U'\\' && !is_message) {
      text += "\\\\";
    } else if (point && (!IsInvisible(*point) || (is_message && *point == U'\n'))) {
      text += bytes.substr(start, at - start);
    } else {
      for (const char c : bytes.substr(start, at - start)) {
        text += "\\x" + text::Hex({&c, 1});
      }
    }
  }
  return text;
}

// Decodes the escape at `at`, just after the backslash, and advances `at` past it.
std::optional<char> ReadEscape(std::string_view text, std::size_t& at) {
  constexpr std::string_view kNames = "\\ntr0";
  constexpr std::string_view kMeanings("\\\n\t\r\0", 5);
  if (at < text.size() && text[at] == 'x') {
    const std::optional<char> byte = text::ParseHexByte(text, at + 1);
    at += 3;
    return byte;
  }
  const std::size_t name = at < text.size() ? kNames.find(text[at]) : std::string_view::npos;
  ++at;
  return name == std::string_view::npos ? std::nullopt : std::optional(kMeanings[name]);
}

Result<std::string> ReadEscaped(std::string_view text) {
  std::string bytes;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t start = at;
    const char c = text[at++];
    if (c != '\\') {
      bytes += c;
      continue;
    }
    const std::optional<char> byte = ReadEscape(text, at);
    if (!byte) {
      return Error{ErrorCode::kInvalidArgument,
                   "invalid escaped text at offset " + std::to_string(start) +
                       ": write \\\\ for a backslash and \\xNN for a byte"};
    }
    bytes += *byte;
  }
  return bytes;
}

}  // namespace

std::string Write(Notation notation, std::string_view bytes) {
  switch (notation) {
    case Notation::kHex: return text::Hex(bytes);
    case Notation::kBase64: return text::Base64(bytes);
    case Notation::kLiteral:
    case Notation::kEscaped: break;
  }
  return WriteEscaped(bytes, false);
}

std::string EscapeMessage(std::string_view message) {
  return WriteEscaped(text::HideUrlSecrets(message), true);
}

Result<std::string> Read(Notation notation, std::string_view text) {
  switch (notation) {
    case Notation::kHex: return text::ParseHex(text);
    case Notation::kBase64: return text::ParseBase64(text);
    case Notation::kLiteral: return std::string(text);
    case Notation::kEscaped: break;
  }
  return ReadEscaped(text);
}

std::string_view FindEscape(std::string_view text, std::string_view names) {
  for (std::size_t at = text.find('\\'); at != std::string_view::npos && at + 1 < text.size();
       at = text.find('\\', at + 2)) {
    if (names.find(text[at + 1]) != std::string_view::npos) {
      return text.substr(at, 2);
    }
  }
  return {};
}

}  // namespace firn::cli
