// SPDX-License-Identifier: Apache-2.0

#include "server/access/user_token.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn::server {

namespace {

constexpr std::string_view kHexDigits = "0123456789abcdef";

std::string ToHex(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    text += kHexDigits[static_cast<unsigned char>(byte) >> 4];
    text += kHexDigits[static_cast<unsigned char>(byte) & 15];
  }
  return text;
}

}  // namespace

namespace {

// Returns nullopt unless given two hex digits.
std::optional<char> ByteOf(std::string_view digits) {
  const std::size_t high = digits.size() == 2 ? kHexDigits.find(digits[0]) : std::string_view::npos;
  const std::size_t low = digits.size() == 2 ? kHexDigits.find(digits[1]) : std::string_view::npos;
  return high == std::string_view::npos || low == std::string_view::npos
             ? std::nullopt
             : std::optional(static_cast<char>(high << 4 | low));
}

std::optional<std::string> FromHex(std::string_view text) {
  std::string bytes;
  for (std::size_t i = 0; i < text.size(); i += 2) {
    const std::optional<char> byte = ByteOf(text.substr(i, 2));
    if (!byte) {
      return std::nullopt;
    }
    bytes += *byte;
  }
  return bytes;
}

std::string Escape(std::string_view name) {
  std::string text;
  for (const char c : name) {
    if (c > ' ' && c < 0x7F && c != '%') {
      text += c;
    } else {
      text += '%' + ToHex({&c, 1});
    }
  }
  return text;
}

std::optional<std::string> Unescape(std::string_view text) {
  std::string name;
  while (!text.empty()) {
    const bool is_escaped = text.front() == '%';
    const std::optional<char> byte = is_escaped ? ByteOf(text.substr(1, 2)) : text.front();
    if (!byte) {
      return std::nullopt;
    }
    name += *byte;
    text.remove_prefix(is_escaped ? 3 : 1);
  }
  return name;
}

// Removes and returns the part after the last dot.
std::optional<std::string_view> TakeLastPart(std::string_view& text) {
  const std::size_t point = text.rfind('.');
  if (point == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view part = text.substr(point + 1);
  text = text.substr(0, point);
  return part;
}

}  // namespace

std::string Encode(const UserToken& token) {
  return Escape(token.user) + "." + std::to_string(token.node.value) + "." + ToHex(token.signature);
}

std::optional<UserToken> DecodeUserToken(std::string_view text) {
  const std::optional<std::string_view> hex = TakeLastPart(text);
  const std::optional<std::string_view> number = hex ? TakeLastPart(text) : std::nullopt;
  if (!number) {
    return std::nullopt;
  }
  UserToken token;
  const auto [end, error] =
      std::from_chars(number->data(), number->data() + number->size(), token.node.value);
  std::optional<std::string> user = Unescape(text);
  std::optional<std::string> signature = FromHex(*hex);
  if (error != std::errc() || end != number->data() + number->size() || !user || !signature) {
    return std::nullopt;
  }
  token.user = *std::move(user);
  token.signature = *std::move(signature);
  return token;
}

std::string SignedBytes(const etcd::AuthState& state, const std::string& user) {
  std::string bytes;
  PutString(bytes, user);
  PutString(bytes, state.users.find(user)->second.password_hash);
  PutString(bytes, state.nonce);
  return bytes;
}

std::string LoginDigest(const etcd::AuthState& state, const std::string& user) {
  const std::string bytes = SignedBytes(state, user);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  FIRN_CHECK(
      EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, EVP_sha256(), nullptr) == 1);
  return ToHex({reinterpret_cast<const char*>(digest.data()), 16});
}

std::string MakeLegacyToken(const etcd::AuthState& state, const std::string& user) {
  const std::string sealed = state.users.find(user)->second.password_hash + '\0' + user;
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int length = 0;
  HMAC(EVP_sha256(), state.nonce.data(), static_cast<int>(state.nonce.size()),
       reinterpret_cast<const unsigned char*>(sealed.data()), sealed.size(), digest.data(),
       &length);
  return user + "." + ToHex({reinterpret_cast<const char*>(digest.data()), length});
}

}  // namespace firn::server
