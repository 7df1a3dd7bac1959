// SPDX-License-Identifier: Apache-2.0
//
// Verifies that the names of a request's keyspaces have their numbers. Users are authorized by name
// and keys are stored by number, so every use of a number needs this. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string_view>

#include "db/read/cached_reads.h"
#include "replica/state/store_view.h"
#include "server/firn/request_checker.h"

namespace firn::server {

RpcError KeyspaceNotFound(std::string_view name);

class KeyspaceVerifier {
 public:
  // May wait for the disk.
  std::optional<RpcError> Verify(const StoreView& view, const KeyspaceNames& keyspaces);
  // Returns false if Verify must decide.
  bool VerifyInMemory(const StoreView& view, const KeyspaceNames& keyspaces) const;
  // The same in two steps, for a batch that reads other keys too. The rows must be its last keys.
  static void AddRows(const KeyspaceNames& keyspaces, CachedReads& reads);
  bool VerifyRows(const KeyspaceNames& keyspaces, const CachedReads& reads) const;

 private:
  // A revision that has a keyspace. Before the first one, a client's key can look like its row.
  std::atomic<std::uint64_t> has_keyspaces_at_{UINT64_MAX};
};

}  // namespace firn::server
