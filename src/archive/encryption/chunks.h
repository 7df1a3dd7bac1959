// SPDX-License-Identifier: Apache-2.0
//
// The chunks of an encrypted object (docs/internals/format/encryption.md). Each repeats the
// object's header, so a range needs no second request. Only the last chunk is not full, so a
// truncated object is detected. In this folder, to seal means to encrypt and authenticate; it is
// unrelated to a writer's seal. The decoders are safe on arbitrary input; their errors give the
// cause, but not the object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "archive/encryption/cipher.h"
#include "archive/encryption/key.h"
#include "firn/result.h"

namespace firn::encryption {

inline constexpr std::size_t kChunkTextBytes = 16 << 10;  // The smallest read of a cold table.
inline constexpr std::size_t kChunkHeaderBytes = 32;
inline constexpr std::size_t kChunkOverhead = kChunkHeaderBytes + kTagBytes;
inline constexpr std::size_t kSealedChunkBytes = kChunkTextBytes + kChunkOverhead;

constexpr std::uint64_t SealedBytes(std::uint64_t text_bytes) {
  return text_bytes + (text_bytes / kChunkTextBytes + 1) * kChunkOverhead;
}
// Inverts SealedBytes. Every truncation of a non-empty object lowers the result.
std::uint64_t TextBytes(std::uint64_t sealed_bytes);

// Returns a header with a fresh salt, which gives the object a key of its own.
Result<std::string> NewHeader(const Key& key, const RandomSource& random);
// Reads the header at the start of `sealed`. kCorruption, or kUnsupported for a later version.
Result<std::uint64_t> KeyIdOf(std::string_view sealed);

// Encrypts or decrypts the chunks of one object. Not thread-safe.
class ChunkCipher {
 public:
  // Takes the header from the start of `sealed`.
  static Result<ChunkCipher> Create(const Key& key, std::string_view name, std::string_view sealed);

  // Appends one chunk.
  Result<void> Seal(std::uint64_t index, std::string_view text, std::string& out);
  // Returns the text of consecutive chunks, or kCorruption.
  Result<std::string> Open(std::uint64_t first_index, std::string sealed);

 private:
  ChunkCipher(std::string header, std::unique_ptr<Aead> aead)
      : header_(std::move(header)), aead_(std::move(aead)) {}

  std::string header_;
  std::unique_ptr<Aead> aead_;
};

// A data key as it is stored: one chunk under the user's key.
struct WrappedKey {
  static constexpr std::size_t kBytes = SealedBytes(kSecretBytes + sizeof(std::uint64_t));

  static Result<WrappedKey> Open(const Key& user_key, std::string_view name,
                                 std::string_view sealed);
  Result<std::string> Seal(const Key& user_key, std::string_view name,
                           const RandomSource& random) const;

  Key key{};
  // In an archive, this is the id of the user's key under which the data key was created. In a
  // backup, it is a digest of the backup's name.
  std::uint64_t origin = 0;
};

}  // namespace firn::encryption
