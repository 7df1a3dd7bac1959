// SPDX-License-Identifier: Apache-2.0
//
// The objects that hold an archive's data keys, each wrapped under a user's key. None is ever
// overwritten, so writers and rotations need no lock. Each key is stored twice.
//
// A rotation has two steps. It first stores each data key under the new user's key, and then
// deletes the copies under the old one. Between the steps both keys open the archive, but only
// until a writer starts with the new key. The old key may have leaked, so that writer creates a
// data key which the old key does not open. A rotation in the other direction shares that data key
// with the old key, and so allows a rollback.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "archive/encryption/chunks.h"
#include "archive/encryption/key.h"
#include "firn/encryption.h"
#include "firn/object_store.h"

namespace firn::encryption {

inline constexpr std::string_view kKeyFolder = "FIRN-KEYS/";

using DataKeys = std::map<std::uint64_t, WrappedKey>;  // Indexed by the id of the data key.

// What one user's key sees of the key objects at one moment. Not thread-safe.
class KeyObjects {
 public:
  // Whether the further copies of a data key are read, or count as intact if their size is right.
  enum class Spares : std::uint8_t { kRead, kListed };

  // The store must outlive the result. It does not read `first_copies` again, if they are listed.
  static Result<KeyObjects> Read(ObjectStore& store, const Key& user_key,
                                 const DataKeys& first_copies = {}, Spares spares = Spares::kRead);
  // Takes one get and no listing. The result is empty if that copy is missing or damaged.
  static Result<DataKeys> ReadFirstCopy(ObjectStore& store, const Key& user_key,
                                        std::uint64_t data_key);

  bool empty() const { return copies_.empty(); }
  const DataKeys& opened() const { return opened_; }
  std::vector<std::uint64_t> ListedIds() const;
  std::optional<std::uint64_t> FindOtherUserKey() const;

  // These fail with kInvalidArgument if a data key is stored only under other users' keys.
  Result<void> RequireAccess(std::uint64_t data_key) const;
  Result<void> RequireAccessToAll() const;
  // Returns the store's error if a copy of the data key is offline, and no other is intact.
  Result<void> RequireOnline(std::uint64_t data_key) const;

  // Adds copies until two are intact.
  Result<void> Store(const WrappedKey& data_key, const RandomSource& random) const;
  // Deletes the copies under this user's key.
  Result<void> Delete(std::uint64_t data_key) const;

 private:
  struct Copy {
    std::string Name() const;

    std::uint64_t data_key = 0;
    std::uint64_t user_key = 0;
    std::uint64_t number = 0;
    bool is_intact = false;
  };

  KeyObjects(ObjectStore& store, Key user_key) : store_(&store), user_key_(std::move(user_key)) {}
  Result<void> Add(std::string_view name, const DataKeys& first_copies, Spares spares);
  Result<void> Open(Copy& copy);
  std::vector<Copy> OwnCopies(std::uint64_t data_key) const;

  ObjectStore* store_;
  Key user_key_;
  std::vector<Copy> copies_;
  DataKeys opened_;
  std::map<std::uint64_t, Error> offline_;  // The key is the id of a data key.
};

// `folder` is empty, or ends with a slash.
Result<bool> HasKeyObjects(ObjectStore& store, const std::string& folder = "");

// Fails with kInvalidArgument if both keys are the same.
Result<void> RequireAnotherKey(const Key& old_key, const Key& new_key);

// See RotateArchiveKey.
Result<void> RotateKeyObjects(ObjectStore& store, const Key& old_key, const Key& new_key,
                              OldKey old);

}  // namespace firn::encryption
