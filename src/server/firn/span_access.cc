// SPDX-License-Identifier: Apache-2.0
#include "server/firn/span_access.h"

#include <algorithm>
#include <string>

#include "etcd/keyspace_grant.h"
#include "firn/limits.h"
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

std::vector<Span> WritablePartsOf(const Access& access, std::string_view keyspace, const Span& span,
                                  std::forward_list<std::string>& owned) {
  using enum etcd::Permission::Scope;
  if (MayAccess(access, etcd::Permission::Kind::kWrite, keyspace, span) == Access::Denial::kNone) {
    return {span};
  }
  const etcd::PermittedKeys* writable = access.WritableKeys(keyspace.empty() ? kKeys : kKeyspaces);
  if (writable == nullptr || !span.is_range) {
    return {};
  }
  const std::string prefix = keyspace.empty() ? "" : etcd::GrantKeyOf(keyspace, "");
  const std::string last =
      keyspace.empty() ? std::string(kReservedPrefix) : etcd::GrantEndOf(keyspace);
  const std::string upper = span.end ? std::min(prefix + std::string(*span.end), last) : last;
  std::vector<Span> parts;
  for (const auto& [start, end] : writable->PartsOf(prefix + std::string(span.start), upper)) {
    if (std::max(start.size(), end.size()) > prefix.size() + kKeyBytesMax - kKeyspacePrefixBytes) {
      continue;  // The bounds of a grant may be longer than those of a span.
    }
    Span& part = parts.emplace_back(
        Span::Range(span.keyspace, owned.emplace_front(start, prefix.size()), std::nullopt));
    if (end != last) {
      part.end = owned.emplace_front(end, prefix.size());
    }
  }
  return parts;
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
