// SPDX-License-Identifier: Apache-2.0
//
// How a role's permission names keys in keyspaces. It is an ordinary range of bytes, so that etcd's
// tools and snapshots keep it, and it follows the name, so that it outlasts a drop:
//
//   mark  name, with 00 written as 00 ff  00 01  key
//
// A keyspace ends at 00 02, and the prefix `mark` covers all named keyspaces.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace firn::etcd {

// Whether a permission lies within the mark. Only these count for keyspaces, and for nothing else.
bool IsKeyspaceGrant(std::string_view key, std::string_view end);

std::string GrantKeyOf(std::string_view keyspace, std::string_view key);
// The exclusive upper bound of the keyspace's keys.
std::string GrantEndOf(std::string_view keyspace);
// Returns nullopt unless GrantKeyOf could have made the key.
std::optional<std::string> KeyspaceOfGrant(std::string_view key);

}  // namespace firn::etcd
