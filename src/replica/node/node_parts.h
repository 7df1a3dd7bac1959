// SPDX-License-Identifier: Apache-2.0
//
// A node's open on-disk state.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "db/directory/reserve_files.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "replica/log/raft_log.h"
#include "replica/log/vote_file.h"
#include "replica/node/node_setup.h"
#include "replica/state/state_machine.h"
#include "replica/types/identity.h"

namespace firn {

// Members are destroyed in reverse order.
struct NodeParts {
  std::unique_ptr<FileLock> lock;
  Identity identity;
  std::shared_ptr<ReserveFiles> log_reserve;  // Attached to the engine of `machine`.
  std::unique_ptr<VoteFile> vote_file;
  std::unique_ptr<StateMachine> machine;  // Owns the engine.
  std::unique_ptr<RaftLog> log;
  std::string notice;  // A startup warning for the operator; usually empty.
  // Why the store did not open. `machine` and `log` are then blank, and only in memory.
  // NodeRepair takes it over.
  std::optional<Error> store_damage;
  std::optional<InterruptedWrite> interrupted;  // The log's last write before this start.
  std::string
      loss_reason;  // For that, or for the possible loss in the vote record. Names the file.
};

// Syncs the log and records its end in VOTE. Not concurrently with other writes to either.
Result<void> RecordLogEnd(const NodeParts& parts);

// Syncs everything for a clean shutdown; log writes must have stopped. Without this call, the next
// start treats the node as crashed.
Result<void> CloseNode(const NodeSetup& setup, NodeParts& parts);

}  // namespace firn
