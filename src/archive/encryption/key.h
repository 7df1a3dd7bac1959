// SPDX-License-Identifier: Apache-2.0
//
// A user's key or a data key, and the files that hold a user's key. Errors never quote a secret.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "archive/encryption/cipher.h"
#include "firn/result.h"

namespace firn::encryption {

struct Key {
  static Result<Key> Of(std::string_view secret);
  static Result<Key> Generate(const RandomSource& random);
  static Result<Key> Read(const std::string& path);

  std::uint64_t id = 0;  // A fingerprint, which may be shown.
  std::string secret{};
};

using OptionalKey = std::optional<Key>;

std::string KeyIdText(std::uint64_t id);

// Returns "is encrypted with key 1f…, but key 9a… was given"
std::string DescribeWrongKey(std::uint64_t needed, const Key& given);

// Returns the secret.
Result<std::string> ParseKeyFile(std::string_view content);

}  // namespace firn::encryption
