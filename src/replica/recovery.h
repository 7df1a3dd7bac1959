// SPDX-License-Identifier: Apache-2.0
// Bootstraps a new cluster from one surviving node after permanent quorum loss. The survivor's
// directory is only read. Its whole log is applied, committed or not: the tail may hold
// acknowledged entries, and unacknowledged ones are harmless. The new directory is an
// UnfinishedNode until the end.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "firn/result.h"
#include "replica/identity.h"
#include "replica/node_directory.h"

namespace firn {

// --- Unfinished node.
//
// A data directory being built from another cluster's data, by a recovery or a restore (backup.h).
// The file RECOVERED is created first. Until IDENTITY exists too, no node can start there, and the
// next attempt removes the leftovers.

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

// --- Recovery.

class Recovery {
 public:
  // Inspects the node in `from` and claims `to`, which must be absent or empty and is
  // cleaned up unless Finish succeeds. kNotFound: there is no node; kBusy: it is running;
  // kAlreadyExists: `to` is not empty; kInvalidArgument: the node never received data; kCorruption,
  // kIo, kNoSpace.
  static Result<std::unique_ptr<Recovery>> Begin(NodeSetup to, const std::string& from);

  const Identity& former() const { return former_; }
  // The node's last log entry. Among several survivors, the one with the highest term, then the
  // highest index, has the most complete log (Raft §5.4.1).
  const LogStart& last() const { return last_; }
  // Names the damaged file if the log may have gone further. Usually empty.
  const std::string& damage() const { return damage_; }

  // Copies the store, blocking until done, and returns the new node's identity. Call once.
  Result<Identity> Finish();

 private:
  Recovery(NodeSetup to, const std::string& from);

  Result<void> ReadLog();
  // A fingerprint of the stores that changes whenever the node starts. kBusy while it is running.
  Result<std::string> Fingerprint() const;
  Result<void> ApplyLog();

  const NodeSetup to_;
  NodeSetup from_;
  Identity former_;
  std::string fingerprint_;
  std::uint64_t store_ = 0;
  std::unique_ptr<UnfinishedNode> target_;
  std::unique_ptr<RaftLog> log_;  // Only read.
  LogStart last_;
  std::string damage_;
};

}  // namespace firn
