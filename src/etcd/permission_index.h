// SPDX-License-Identifier: Apache-2.0
//
// Joins a user's permissions into disjoint ranges, so that a check is one binary search.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "etcd/rows.h"

namespace firn::etcd {

struct User;

struct Permission {
  enum class Kind : std::uint8_t { kRead = 0, kWrite = 1, kBoth = 2 };
  // A permission counts either for the keys of both APIs or for named keyspaces (keyspace_grant.h).
  enum class Scope : std::uint8_t { kKeys, kKeyspaces };

  Kind kind = Kind::kRead;
  std::string key;
  std::string end;

  friend bool operator==(const Permission&, const Permission&) = default;
};

class PermittedKeys {
 public:
  // The permissions must outlive this object.
  explicit PermittedKeys(std::vector<const Permission*> permissions);

  // Even an empty range needs permission for its start key.
  bool Contains(const KeyInterval& keys) const;
  bool Overlaps(const KeyInterval& keys) const;
  // Returns the permitted parts of [lower, upper), in order, with the same kind of bounds.
  using Parts = std::vector<std::pair<std::string, std::string>>;
  Parts PartsOf(std::string_view lower, std::string_view upper) const;

 private:
  // From the key of `first` to the end of `last`.
  struct Joined {
    const Permission* first;
    const Permission* last;
  };
  std::vector<Joined> ranges_;
};

// Holds only the users who have been checked, because many may share one large role. Thread-safe.
class PermissionIndex {
 public:
  PermissionIndex() = default;
  // A copy is empty, because the entries point into the original's users and roles.
  PermissionIndex(const PermissionIndex&) noexcept {}
  PermissionIndex& operator=(const PermissionIndex&) = delete;

  using Entry = std::tuple<const User*, Permission::Kind, Permission::Scope>;
  // The results live as long as the index. The first Add wins. Find takes no lock.
  const PermittedKeys* Find(const Entry& entry);
  const PermittedKeys& Add(const Entry& entry, PermittedKeys keys) FIRN_EXCLUDES(mutex_);

 private:
  // A digital search tree: the bits of an entry's hash choose its path, so no node ever moves.
  struct Node {
    Entry entry;
    PermittedKeys keys;
    std::array<std::atomic<Node*>, 2> children{};
  };

  // Returns the entry's node or null, and the link at which the search has ended.
  std::pair<Node*, std::atomic<Node*>*> Search(const Entry& entry);

  std::atomic<Node*> root_{nullptr};
  Mutex mutex_;
  std::vector<std::unique_ptr<Node>> nodes_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::etcd
