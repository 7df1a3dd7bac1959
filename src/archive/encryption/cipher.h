// SPDX-License-Identifier: Apache-2.0
//
// The primitives that encryption takes from OpenSSL. In a build without it, they are kUnsupported.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::encryption {

inline constexpr std::size_t kSecretBytes = 32;
inline constexpr std::size_t kTagBytes = 16;

// Returns the requested number of random bytes. Thread-safe. Only tests use another source than
// SecureRandom.
using RandomSource = std::function<Result<std::string>(std::size_t bytes)>;
Result<std::string> SecureRandom(std::size_t bytes);

Result<std::string> HmacSha256(std::string_view secret, std::string_view message);

// AES-256-GCM under one secret. The tag follows the ciphertext. Not thread-safe.
class Aead {
 public:
  static Result<std::unique_ptr<Aead>> Create(std::string_view secret);
  virtual ~Aead() = default;

  // A nonce must never seal two different texts. `out` has room for the text and the tag.
  virtual Result<void> Seal(std::uint64_t nonce, std::string_view text, char* out) = 0;
  // Decrypts in place. Returns false, and leaves garbage, if the bytes are not authentic.
  virtual Result<bool> Open(std::uint64_t nonce, std::span<char> sealed) = 0;
};

}  // namespace firn::encryption
