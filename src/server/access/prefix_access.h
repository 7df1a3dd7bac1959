// SPDX-License-Identifier: Apache-2.0
//
// A prefix is part of a key, so only those who may read all of its keys may see it.
#pragma once

#include <string>
#include <string_view>

#include "db/read/scan_bounds.h"
#include "etcd/keyspace_grant.h"
#include "server/access/access.h"

namespace firn::server {

inline bool MayListKeyspace(const Access& access, std::string_view keyspace) {
  return access.MayUseKeyspace(keyspace) == Access::Denial::kNone;
}

// The empty name stands for the keys outside all keyspaces.
inline bool MayReadKey(const Access& access, std::string_view keyspace, std::string_view key) {
  constexpr auto kRead = etcd::Permission::Kind::kRead;
  return Access::Denial::kNone == (keyspace.empty()
                                       ? access.May(kRead, {.key = key})
                                       : access.May(kRead, {.key = etcd::GrantKeyOf(keyspace, key)},
                                                    etcd::Permission::Scope::kKeyspaces));
}

inline bool MayReadPrefix(const Access& access, std::string_view keyspace,
                          std::string_view prefix) {
  using enum etcd::Permission::Scope;
  const std::string start =
      keyspace.empty() ? std::string(prefix) : etcd::GrantKeyOf(keyspace, prefix);
  const ScanBounds bounds = BoundsOf({.prefix = start}).value();
  const etcd::KeyInterval keys{.key = start.empty() ? etcd::kOpenEnd : start,
                               .end = bounds.upper ? *bounds.upper : etcd::kOpenEnd};
  return access.May(etcd::Permission::Kind::kRead, keys, keyspace.empty() ? kKeys : kKeyspaces) ==
         Access::Denial::kNone;
}

}  // namespace firn::server
