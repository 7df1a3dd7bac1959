// SPDX-License-Identifier: Apache-2.0
//
// The data keys that an encrypted store has in memory. Thread-safe; no request holds the lock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "archive/encryption/key_objects.h"
#include "base/mutex.h"

namespace firn::encryption {

class KeyRing {
 public:
  KeyRing(ObjectStore& store, Key user_key, RandomSource random)
      : store_(store), user_key_(std::move(user_key)), random_(std::move(random)) {}

  // Empty if the store has no intact copy. kInvalidArgument for a wrong key. Never writes.
  Result<OptionalKey> Find(std::uint64_t id);
  // Returns the key for new objects, which is in the store.
  Result<Key> WritingKey();
  // Like WritingKey, but first reads the key objects back, and replaces lost and damaged ones.
  Result<Key> Repair();
  // kInvalidArgument if the store has an archive that was written without a key.
  Result<void> RejectPlainArchive() const;
  // Returns the content of kDataKeyIdsObject.
  std::string LoadedIds() const;

 private:
  Result<KeyObjects> Load();
  OptionalKey FindLoaded(std::uint64_t id) const;
  Result<Key> ChooseWritingKey();

  ObjectStore& store_;
  const Key user_key_;
  const RandomSource random_;
  mutable Mutex mutex_;
  DataKeys keys_ FIRN_GUARDED_BY(mutex_);
  DataKeys first_copies_ FIRN_GUARDED_BY(mutex_);  // Find has read these since the last Load.
  OptionalKey writing_key_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::encryption
