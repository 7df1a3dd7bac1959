// SPDX-License-Identifier: Apache-2.0
#include "base/text/percent.h"

#include <cstddef>

#include "base/text/ascii.h"

namespace firn::text {

namespace {

template <typename IsKept>
std::string PercentEncode(std::string_view bytes, HexCase letters, IsKept is_kept) {
  std::string text;
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    if (is_kept(bytes[at], at)) {
      text += bytes[at];
    } else {
      text += '%';
      AppendHexByte(text, bytes[at], letters);
    }
  }
  return text;
}

bool IsKeptInWord(char c) { return c > ' ' && c <= '~' && c != '%'; }

}  // namespace

std::string PercentEncodeUrl(std::string_view bytes, std::string_view kept) {
  return PercentEncode(bytes, HexCase::kUpper, [kept](char c, std::size_t) {
    constexpr std::string_view kUnreserved = "abcdefghijklmnopqrstuvwxyz0123456789-_.~";
    return kUnreserved.find(LowerCaseOf(c)) != std::string_view::npos || kept.contains(c);
  });
}

std::string PercentEncodeWord(std::string_view bytes, HexCase letters) {
  return PercentEncode(bytes, letters, [](char c, std::size_t) { return IsKeptInWord(c); });
}

std::string PercentEncodeHeader(std::string_view bytes) {
  return PercentEncode(bytes, HexCase::kUpper, [bytes](char c, std::size_t at) {
    return IsKeptInWord(c) || (c == ' ' && at > 0 && at + 1 < bytes.size());
  });
}

std::optional<std::string> PercentDecode(std::string_view text) {
  std::string bytes;
  for (std::size_t at = 0; at < text.size(); at += text[at] == '%' ? 3U : 1U) {
    const std::optional<char> byte = text[at] == '%' ? ParseHexByte(text, at + 1) : text[at];
    if (!byte) {
      return std::nullopt;
    }
    bytes += *byte;
  }
  return bytes;
}

}  // namespace firn::text
