// SPDX-License-Identifier: Apache-2.0
//
// The encodings of gRPC that both the server and the client library need.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/text/ascii.h"
#include "base/text/base64.h"

namespace firn::rpc {

// Each message starts with a compression flag and a 32-bit big-endian length.
inline constexpr std::size_t kMessagePrefixBytes = 5;

inline std::string EncodeMessagePrefix(bool is_compressed, std::size_t length) {
  return {static_cast<char>(is_compressed), static_cast<char>(length >> 24),
          static_cast<char>(length >> 16), static_cast<char>(length >> 8),
          static_cast<char>(length)};
}

inline std::size_t DecodeMessageLength(std::string_view prefix) {
  std::size_t length = 0;
  for (const char byte : prefix.substr(1, kMessagePrefixBytes - 1)) {
    length = length << 8 | static_cast<unsigned char>(byte);
  }
  return length;
}

inline std::string EncodeBinaryValue(std::string_view bytes) {
  return std::string(text::TrimRight(text::Base64(bytes), "="));
}

// Returns the value of a header as the application sees it. Invalid base64 becomes empty.
inline std::string DecodeMetadataValue(std::string_view name, std::string_view value) {
  if (!name.ends_with("-bin")) {
    return std::string(value);
  }
  return text::ParseUnpaddedBase64(value.substr(0, value.find('='))).value_or("");
}

}  // namespace firn::rpc
