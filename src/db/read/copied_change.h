// SPDX-License-Identifier: Apache-2.0
//
// A change that owns its bytes, for the bindings.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/change_stream.h"

namespace firn {

// A Change's views are invalidated by the next read, which another thread may issue.
struct CopiedChange {
  CopiedChange(const Change& change, const ChangeStream& stream)
      : sequence(change.sequence),
        kind(change.entry.kind),
        key(change.entry.key),
        value(change.entry.value),
        upper(change.entry.upper),
        expires(change.entry.expires),
        keyspace(change.entry.keyspace.value_or(std::string_view())),
        ends_batch(change.ends_batch),
        write_time(stream.write_time()) {}

  std::uint64_t sequence;
  BatchEntry::Kind kind;
  std::string key;
  std::string value;
  std::optional<std::string> upper;
  std::optional<std::chrono::system_clock::time_point> expires;
  std::string keyspace;
  bool ends_batch;
  std::optional<std::chrono::system_clock::time_point> write_time;
};

}  // namespace firn
