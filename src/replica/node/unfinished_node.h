// SPDX-License-Identifier: Apache-2.0
//
// A data directory being built from another cluster's data, by a recovery or a restore
// (restoration.h). The file RECOVERED is created first. Until IDENTITY exists too, no node can
// start there, and the next attempt removes the leftovers.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "firn/result.h"
#include "replica/node/node_directory.h"
#include "replica/types/identity.h"

namespace firn {

class UnfinishedNode {
 public:
  // Claims the directory, which must be absent or empty. `former` is the source cluster.
  // kAlreadyExists if it is not empty; kBusy if another attempt is running; kIo, kNoSpace.
  static Result<std::unique_ptr<UnfinishedNode>> Begin(NodeSetup setup, std::uint64_t former);
  // Removes everything unless Bootstrap succeeded. All its files must be closed.
  ~UnfinishedNode();
  UnfinishedNode(const UnfinishedNode&) = delete;
  UnfinishedNode& operator=(const UnfinishedNode&) = delete;

  std::string store() const { return StorePath(setup_, kFirstStore); }
  // Makes the directory the first node of a new cluster. Call once, with the store complete and
  // closed.
  Result<Identity> Bootstrap(NodeId node);

 private:
  explicit UnfinishedNode(NodeSetup setup) : setup_(std::move(setup)) {}

  Result<void> Claim(std::uint64_t former);
  Result<void> RemoveAttempt() const;
  Result<void> Remove();

  const NodeSetup setup_;
  std::unique_ptr<FileLock> lock_;  // On RECOVERED: one attempt at a time.
  bool is_claimed_ = false;         // This attempt owns the directory.
  bool is_created_ = false;         // This attempt created it.
  bool is_done_ = false;
};

}  // namespace firn
