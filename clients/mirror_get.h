// SPDX-License-Identifier: Apache-2.0
//
// Lets the Python and Node.js packages read a mirror without a task, a thread or a wait.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "db/database_handle.h"
#include "db/remote/remote_database.h"
#include "db/remote/spans.h"
#include "firn/database.h"

namespace firn {

// Never waits. Returns false unless a mirror has set `values`, which has a place for each key.
inline bool GetFromMirror(const Database& keyspace, std::span<const std::string_view> keys,
                          ReadMode mode, std::span<std::optional<std::string>> values) {
  const internal::DatabaseHandle& handle = internal::DatabaseHandle::Of(keyspace);
  remote::Mirror* const mirror = handle.remote() != nullptr ? handle.remote()->mirror() : nullptr;
  return mirror != nullptr &&
         mirror->GetLatest(remote::IdOf(handle.keyspace()), keys, mode, values);
}

}  // namespace firn
