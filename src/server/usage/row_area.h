// SPDX-License-Identifier: Apache-2.0
//
// Translates stored keys into the keyspaces and keys that users know.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn {
class Engine;
}

namespace firn::server {

// A set of keys with names of their own.
enum class Area : std::uint8_t {
  kKeys,      // A database's own keys, which in a node's store are those of firn.v1.
  kEtcd,      // Key rows and value rows. The list of revisions counts as old and has no prefix.
  kKeyspace,  // One keyspace.
  kChanges,   // A node's change feed.
  kOther,     // Sessions, leases, users, the library's change log, and unlisted keyspaces.
};

struct RowArea {
  Area area = Area::kOther;
  std::uint32_t keyspace = 0;
  std::optional<std::string_view> key{};  // Only if the row belongs to one user key.
};

struct StoreLayout {
  RowArea AreaOf(std::string_view row) const;
  // Returns "" for a dropped keyspace.
  std::string NameOf(std::uint32_t keyspace) const;

  bool is_node = false;
  // Until a node has a keyspace, keys that start with kKeyspaceMark are ordinary.
  bool has_keyspaces = true;
  std::map<std::uint32_t, std::string> keyspaces{};
};

// May wait for the disk.
Result<StoreLayout> ReadStoreLayout(const Engine& engine, bool is_node);

}  // namespace firn::server
