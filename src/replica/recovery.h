// SPDX-License-Identifier: Apache-2.0
//
// Makes the start of a new cluster of the data of one node, whose own cluster has lost the majority
// of its voters for good. The node's directory is only read. What counts is all that it received,
// known to be committed or not: an entry that a majority had, and that was acknowledged, may be
// among the last, and one that was never acknowledged does no harm. The new directory is an
// recovery.h until the end.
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
// The data directory of a node that is being made of another cluster's data, by a recovery
// (recovery.h) or from a backup (backup.h). It has the file RECOVERED from the first moment
// on. Until IDENTITY is there too no node starts in it, and the next attempt removes what is left.

class UnfinishedNode {
 public:
  // Takes the directory of the setup, which must not exist or be empty. `former` is the cluster
  // that the data come from. kAlreadyExists: it holds something; kBusy: somebody else is making a
  // node there; kIo, kNoSpace.
  static Result<std::unique_ptr<UnfinishedNode>> Begin(NodeSetup setup, std::uint64_t former);
  // Leaves nothing of it, unless Found has succeeded. No file in it may be open.
  ~UnfinishedNode();
  UnfinishedNode(const UnfinishedNode&) = delete;
  UnfinishedNode& operator=(const UnfinishedNode&) = delete;

  // Where its store goes.
  std::string store() const { return StorePath(setup_, kFirstStore); }
  // The store is there, and closed: makes the directory the first node of a new cluster. Once.
  Result<Identity> Found(NodeId node);

 private:
  explicit UnfinishedNode(NodeSetup setup) : setup_(std::move(setup)) {}

  Result<void> Take(std::uint64_t former);
  Result<void> RemoveAttempt() const;
  Result<void> Remove();

  const NodeSetup setup_;
  std::unique_ptr<FileLock> lock_;  // On RECOVERED: one attempt at a time.
  bool is_taken_ = false;           // The directory is ours,
  bool is_made_ = false;            // and did not exist before.
  bool is_done_ = false;
};

// --- Recovery.

class Recovery {
 public:
  // Looks at the node in `from`, of which the log is copied. `to` is where the new one goes: a
  // directory that does not exist or is empty. kNotFound: there is no node; kBusy: it runs;
  // kAlreadyExists: `to` holds something; kInvalidArgument: the node never got any data;
  // kCorruption, kIo, kNoSpace. Nothing is left of `to` unless Finish succeeds.
  static Result<std::unique_ptr<Recovery>> Begin(NodeSetup to, const std::string& from);

  const Identity& former() const { return former_; }
  // The last entry that the node has received. Of several survivors the one with the highest term
  // has everything that was acknowledged, and among those of one term the one with the highest
  // index (Raft §5.4.1).
  const LogStart& last() const { return last_; }

  // Blocks for as long as it takes to copy the store. Who the new node is. Once.
  Result<Identity> Finish();

 private:
  Recovery(NodeSetup to, const std::string& from);

  Result<void> ReadLog();
  // Of the stores that there are: another one after each start of the node. kBusy while it runs.
  Result<std::string> Trace() const;
  Result<void> ApplyLog();

  const NodeSetup to_;
  NodeSetup from_;
  Identity former_;
  std::string trace_;
  std::uint64_t store_ = 0;
  std::unique_ptr<UnfinishedNode> made_;
  std::unique_ptr<RaftLog> log_;  // A copy, in what is made.
  LogStart last_;
};

}  // namespace firn
