// SPDX-License-Identifier: Apache-2.0
//
// Turns a database of etcd into the commands that rebuild it in an empty store: keys with their
// history, leases, users and roles. It holds one batch in memory at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "cluster/takeover/bolt_file.h"
#include "etcd/command.h"
#include "firn/result.h"
#include "replica/state/state_machine.h"

namespace firn::cluster {

struct ImportSummary {
  std::uint64_t changes = 0;
  std::uint64_t revision = 0;
};

struct ImportTarget {
  std::function<Result<void>(const etcd::Command&)> apply;
  std::string advice_on_size;  // What to do about a revision that is too large for one command.
  bool is_offline = false;     // The commands enter no log, so no other release applies them.
};

// Opens a snapshot or a copy of a database, and checks all of it. kCorruption, with advice.
Result<BoltFile> OpenSnapshot(const std::string& path);

// A `revision_bump` skips that many revisions, and marks the history as compacted.
Result<ImportSummary> ImportSnapshot(const BoltFile& snapshot, const ImportTarget& target,
                                     std::uint64_t revision_bump);

// Fails with advice if a store cannot hold a key or a name of the command.
Result<void> CheckKeyLengths(const etcd::Command& command);

// Imports into a store that no replica is using, and does not flush it at the end. Returns kClosed
// once `is_stopping`.
Result<ImportSummary> LoadSnapshot(const BoltFile& snapshot, StateMachine& store,
                                   const std::function<bool()>& is_stopping);

}  // namespace firn::cluster
