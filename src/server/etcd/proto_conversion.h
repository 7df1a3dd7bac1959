// SPDX-License-Identifier: Apache-2.0
//
// Converts values of etcd's data model to its protobuf messages.
#pragma once

#include <cstdint>

#include "etcd/auth.h"
#include "etcd/kv.pb.h"
#include "etcd/range.h"
#include "etcd/rpc.pb.h"

namespace firn::server {

inline void FillPermission(const etcd::Permission& permission, authpb::Permission& proto) {
  proto.set_permtype(static_cast<authpb::Permission::Type>(permission.kind));
  proto.set_key(permission.key);
  proto.set_range_end(permission.end);
}

inline void FillKey(const etcd::KeyValue& key, mvccpb::KeyValue& proto) {
  proto.set_key(key.key.data(), key.key.size());
  proto.set_create_revision(static_cast<std::int64_t>(key.row.create_revision));
  proto.set_mod_revision(static_cast<std::int64_t>(key.row.mod_revision));
  proto.set_version(static_cast<std::int64_t>(key.row.version));
  proto.set_lease(static_cast<std::int64_t>(key.row.lease));
  proto.set_value(key.value.data(), key.value.size());
}

}  // namespace firn::server
