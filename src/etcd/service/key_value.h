// SPDX-License-Identifier: Apache-2.0
//
// Keys as they are shown on etcd's wire.
#pragma once

#include <cstdint>
#include <string>

#include "etcd/kv.pb.h"
#include "etcd/watcher.h"

namespace firn::server {

inline void FillKey(const etcd::EventKey& key, mvccpb::KeyValue& shown) {
  shown.set_key(key.key.data(), key.key.size());
  shown.set_create_revision(static_cast<std::int64_t>(key.row.create_revision));
  shown.set_mod_revision(static_cast<std::int64_t>(key.row.mod_revision));
  shown.set_version(static_cast<std::int64_t>(key.row.version));
  shown.set_lease(static_cast<std::int64_t>(key.row.lease));
  shown.set_value(key.value.data(), key.value.size());
}

inline std::string EncodeForWire(const etcd::Event& event) {
  mvccpb::Event shown;
  shown.set_type(event.is_delete ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
  FillKey(event.key, *shown.mutable_kv());
  if (event.previous) {
    FillKey(*event.previous, *shown.mutable_prev_kv());
  }
  return shown.SerializeAsString();
}

}  // namespace firn::server
