// SPDX-License-Identifier: Apache-2.0
//
// Encrypts a backup, whose size is not known in advance: a head with its own data key, and then
// chunks (docs/internals/format/encryption.md). Not thread-safe. Errors are final, and do not name
// the backup.
//
// `object` is the backup's name in a store, to which it is then bound. It is empty for a file or a
// pipe, which may be renamed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "archive/encryption/chunks.h"
#include "archive/encryption/key.h"
#include "firn/result.h"

namespace firn::encryption {

inline constexpr std::size_t kStreamHeadBytes = WrappedKey::kBytes;

class StreamEncryptor {
 public:
  static Result<StreamEncryptor> Create(const Key& key, std::string_view object,
                                        const RandomSource& random = SecureRandom);

  // Both return the next bytes of the output.
  Result<std::string> Update(std::string_view text);
  Result<std::string> Finish();

 private:
  StreamEncryptor(std::string head, ChunkCipher cipher)
      : head_(std::move(head)), cipher_(std::move(cipher)) {}

  std::string head_;  // The first output starts with the head, which leaves this empty.
  ChunkCipher cipher_;
  std::string pending_;
  std::uint64_t index_ = 0;
};

class StreamDecryptor {
 public:
  StreamDecryptor(Key key, std::string object)
      : user_key_(std::move(key)), object_(std::move(object)) {}

  // Both return only authentic text. kInvalidArgument for a wrong key or an unencrypted stream.
  Result<std::string> Update(std::string_view sealed);
  Result<std::string> Finish();

 private:
  Result<void> TakeHead();
  Result<std::string> TakeChunks(std::size_t bytes);

  const Key user_key_;
  const std::string object_;
  OptionalKey data_key_;
  std::optional<ChunkCipher> cipher_;
  std::string pending_;
  std::uint64_t index_ = 0;
};

// Returns the head for `new_key`. The given head may have that key already.
Result<std::string> RotateStreamHead(std::string_view head, const Key& old_key, const Key& new_key);

}  // namespace firn::encryption
