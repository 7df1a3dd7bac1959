// SPDX-License-Identifier: Apache-2.0

#include "server/access/user_token.h"

#include <openssl/evp.h>

#include <array>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/text/hex.h"
#include "base/text/percent.h"

namespace firn::server {

namespace {

// Tokens use lower-case digits only.
bool HasUpperCaseDigit(std::string_view digits) {
  return digits.find_first_of("ABCDEF") != std::string_view::npos;
}

bool HasUpperCaseEscape(std::string_view name) {
  for (std::size_t at = name.find('%'); at != name.npos; at = name.find('%', at + 1)) {
    if (HasUpperCaseDigit(name.substr(at + 1, 2))) {
      return true;
    }
  }
  return false;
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
  return text::PercentEncodeWord(token.user, text::HexCase::kLower) + "." +
         std::to_string(token.node.value) + "." + text::Hex(token.signature);
}

std::optional<UserToken> DecodeUserToken(std::string_view text) {
  const std::optional<std::string_view> hex = TakeLastPart(text);
  const std::optional<std::string_view> number = hex ? TakeLastPart(text) : std::nullopt;
  if (!number || HasUpperCaseDigit(*hex) || HasUpperCaseEscape(text)) {
    return std::nullopt;
  }
  UserToken token;
  const auto [end, error] =
      std::from_chars(number->data(), number->data() + number->size(), token.node.value);
  std::optional<std::string> user = text::PercentDecode(text);
  Result<std::string> signature = text::ParseHex(*hex);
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
  return text::Hex({reinterpret_cast<const char*>(digest.data()), 16});
}

}  // namespace firn::server
