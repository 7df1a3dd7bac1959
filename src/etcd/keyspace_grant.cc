// SPDX-License-Identifier: Apache-2.0
#include "etcd/keyspace_grant.h"

#include "format/keyspace.h"

namespace firn::etcd {

bool IsKeyspaceGrant(std::string_view key, std::string_view end) {
  return IsKeyspaceKey(key) && (end.empty() || IsKeyspaceKey(end) || end == kKeyspacesEnd);
}

std::string GrantKeyOf(std::string_view keyspace, std::string_view key) {
  std::string granted(kKeyspaceMark);
  for (const char byte : keyspace) {
    granted += byte;
    if (byte == '\0') {
      granted += '\xff';
    }
  }
  granted.append({'\0', '\1'}).append(key);
  return granted;
}

std::string GrantEndOf(std::string_view keyspace) {
  std::string end = GrantKeyOf(keyspace, "");
  ++end.back();
  return end;
}

std::optional<std::string> KeyspaceOfGrant(std::string_view key) {
  std::string name;
  for (std::size_t at = kKeyspaceMark.size(); at + 1 < key.size(); at += key[at] == '\0' ? 2 : 1) {
    if (key[at] == '\0' && key[at + 1] != '\xff') {
      break;
    }
    name += key[at];
  }
  return !name.empty() && key.starts_with(GrantKeyOf(name, "")) ? std::optional(name)
                                                                : std::nullopt;
}

}  // namespace firn::etcd
