// SPDX-License-Identifier: Apache-2.0
#include "server/firn/span_access.h"

#include <algorithm>
#include <string>

#include "etcd/keyspace_grant.h"
#include "replica/types/command.h"

namespace firn::server {

Access::Denial MayAccess(const Access& access, etcd::Permission::Kind kind,
                         std::string_view keyspace, const Span& span) {
  if (!keyspace.empty()) {
    std::string end;
    if (span.is_range) {
      end = span.end ? etcd::GrantKeyOf(keyspace, *span.end) : etcd::GrantEndOf(keyspace);
    }
    return access.May(kind, {.key = etcd::GrantKeyOf(keyspace, span.start), .end = end},
                      etcd::Permission::Scope::kKeyspaces);
  }
  if (!span.is_range) {
    return access.May(kind, {.key = span.start});
  }
  // To a role, an end of "" means one key, and "\0" is unbounded. Here both ranges are empty.
  const std::string_view end = std::min(span.end.value_or(kReservedPrefix), kReservedPrefix);
  return end <= etcd::kOpenEnd
             ? access.IsKnown()
             : access.May(kind, {.key = std::max(span.start, etcd::kOpenEnd), .end = end});
}

Access::Denial MayReadAllKeyspaces(const Access& access) {
  constexpr auto kRead = etcd::Permission::Kind::kRead;
  const Access::Denial denial = MayAccess(access, kRead, "");
  return denial != Access::Denial::kNone
             ? denial
             : access.May(kRead, {.key = kKeyspaceMark, .end = kKeyspacesEnd},
                          etcd::Permission::Scope::kKeyspaces);
}

}  // namespace firn::server
