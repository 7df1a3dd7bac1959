// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/key.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/saved_text.h"
#include "base/text/ascii.h"
#include "base/text/base64.h"
#include "base/text/hex.h"
#include "env/text_file.h"
#include "firn/encryption.h"

namespace firn::encryption {
namespace {

// Drops comments and white space. Tools such as xxd wrap their lines.
std::string KeyCharacters(std::string_view content) {
  std::string characters;
  bool is_comment = false;
  for (const char c : content) {
    is_comment = c == '#' || (is_comment && c != '\n' && c != '\r');
    if (!is_comment && !text::Trim({&c, 1}).empty()) {
      characters += c;
    }
  }
  return characters;
}

std::optional<std::string> ParseKeyText(std::string_view content) {
  const std::string characters = KeyCharacters(content);
  const std::string_view digits = text::TrimRight(text::Trim(characters, "\"'"), "=");
  // A truncated hexadecimal key is valid Base64.
  const bool is_hex = digits.find_first_not_of("0123456789abcdefABCDEF") == digits.npos;
  std::string secret =
      is_hex
          ? text::ParseHex(digits).value_or("")
          : text::ParseUnpaddedBase64(digits).value_or(text::ParseBase64Url(digits).value_or(""));
  return secret.size() == kSecretBytes ? std::optional(std::move(secret)) : std::nullopt;
}

}  // namespace

Result<Key> Key::Of(std::string_view secret) {
  if (secret.size() != kSecretBytes) {
    return Error{
        ErrorCode::kInvalidArgument,
        "an archive key is 32 random bytes, but this one has " + std::to_string(secret.size())};
  }
  FIRN_TRY_ASSIGN(const std::string digest, HmacSha256(secret, "key id"));
  return Key{LoadLittle<std::uint64_t>(digest.data()), std::string(secret)};
}

Result<Key> Key::Generate(const RandomSource& random) {
  FIRN_TRY_ASSIGN(const std::string secret, random(kSecretBytes));
  return Of(secret);
}

Result<Key> Key::Read(const std::string& path) {
  FIRN_TRY_ASSIGN(const std::string secret, ReadArchiveKey(path));
  return Of(secret);
}

std::string KeyIdText(std::uint64_t id) { return text::HexNumber(id, 16); }

std::string DescribeWrongKey(std::uint64_t needed, const Key& given) {
  return "is encrypted with key " + KeyIdText(needed) + ", but key " + KeyIdText(given.id) +
         " was given";
}

Result<std::string> ParseKeyFile(std::string_view content) {
  // A raw key may start like a byte order mark, and then need not decode.
  const Result<std::string> saved = DecodeSavedText(content, "the key");
  if (std::optional<std::string> secret = saved ? ParseKeyText(*saved) : std::nullopt) {
    return *std::move(secret);
  }
  // 32 characters are a password or half a key. One in 2^32 random keys looks like that.
  const auto is_ascii = [](unsigned char c) { return c < 0x80; };
  if (content.size() == kSecretBytes && !(saved && std::ranges::all_of(*saved, is_ascii))) {
    return std::string(content);
  }
  return Error{ErrorCode::kInvalidArgument,
               "expected one key of 32 random bytes, in hexadecimal, in Base64 or raw; "
               "'openssl rand -hex 32' creates one"};
}

}  // namespace firn::encryption

namespace firn {

Result<std::string> ReadArchiveKey(const std::string& path) {
  const auto invalid = [](const std::string& cause) {
    return Error{ErrorCode::kInvalidArgument, "archive key file: " + cause};
  };
  if (path.empty() || path.find('\0') != path.npos) {
    return invalid("the path is empty or has a null byte");
  }
  const Result<std::string> content = ReadSavedBytes(path);
  if (!content) {
    return invalid(encryption::ParseKeyText(path)
                       ? "cannot open it, and its path looks like a key: save the key in a file"
                       : content.error().context);
  }
  Result<std::string> secret = encryption::ParseKeyFile(*content);
  return secret ? std::move(secret) : invalid(path + ": " + secret.error().context);
}

}  // namespace firn
