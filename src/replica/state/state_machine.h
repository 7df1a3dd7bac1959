// SPDX-License-Identifier: Apache-2.0
// Applies committed entries to the engine in order and deterministically, so every node has the
// same data and revisions. An operation's revision is (entry index << 16 | position in the entry),
// and is also its sequence number in the engine. Each entry is one memtable write; only reads of
// uncached rows wait for the disk. A wide group may use more than 65,536 revisions. Later
// entries then continue after its last one, until their index has caught up.
//
// Not thread-safe, but any thread may read the engine.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "db/engine.h"
#include "etcd/key_counts.h"
#include "etcd/lessor.h"
#include "etcd/store.h"
#include "firn/result.h"
#include "raft/membership.h"
#include "replica/state/change_blocks.h"
#include "replica/state/read_retry.h"
#include "replica/state/replica_state.h"
#include "replica/state/session_table.h"
#include "replica/types/command.h"
#include "replica/types/timings.h"

namespace firn {

class DatabaseWriter;
class RecentChanges;

class StateMachine {
 public:
  // Resumes from the engine's flushed state, or persists `initial` if there is none. The engine
  // must have its WAL off and no other writer.
  static Result<std::unique_ptr<StateMachine>> Open(std::shared_ptr<Engine> engine,
                                                    const ReplicaState& initial);
  ~StateMachine();

  struct Applied {
    std::uint64_t proposal = 0;                      // 0: the entry carries no group.
    std::vector<Outcome> outcomes;                   // One per command.
    std::vector<etcd::LeaseChange> lease_changes{};  // For lessor().
    bool has_read_disk = false;
  };
  // Applies the next entry, which must be kData. Errors are fatal: an entry cannot be skipped.
  Result<Applied> Apply(const LogEntry& entry, const ReadRetry& retry = {});
  // Applies the next entry, which holds `change`. kCorruption if the change is impossible.
  Result<void> ApplyChange(const LogEntry& entry, const MembershipChange& change);
  // Applies the next entry, of any kind, for a caller that needs no outcomes.
  Result<void> Replay(const LogEntry& entry);
  // After a failed Apply, makes the etcd state match the engine again. Reads remain possible, but
  // nothing may be applied any more.
  void AbandonEntry(const etcd::StoreState& before) { state_.etcd = before; }

  // Continues as a new cluster with this state, whose index is far ahead.
  Result<void> StartNewHistory(ReplicaState state);

  // False while the memtables are full. Entries then wait in the log for a flush.
  bool HasRoom() const { return engine_->for_replica().HasRoom(); }

  const ReplicaState& state() const { return state_; }
  // Persisted by the next flush.
  void SetMinLogSegment(WalNumber segment) { state_.min_log_segment = segment; }
  // Starts a flush of the state as it is now, and does not wait.
  Result<void> FlushSoon();
  // Persists it immediately, for a store fetched from another node. Blocks on the disk.
  Result<void> FlushWithMinLogSegment(WalNumber segment);
  // The state as of the last flush.
  Result<ReplicaState> Flushed() const { return DecodeReplicaState(engine_->Applied().state); }

  Engine& engine() const { return *engine_; }
  const std::shared_ptr<Engine>& shared_engine() const { return engine_; }
  const std::shared_ptr<etcd::KeyCounts>& key_counts() const { return key_counts_; }
  std::shared_ptr<const RecentChanges> recent_changes() const { return recent_changes_; }
  const SessionTable& sessions() const { return sessions_; }
  std::uint64_t cluster_level() const { return cluster_level_; }
  // The row of origin.h, or 0. It changes only together with the level.
  std::uint64_t recorded_origin() const { return recorded_origin_; }
  std::size_t keyspace_count() const;
  // Apply does not touch it, so another thread may use it meanwhile. Replay keeps it current.
  etcd::Lessor& lessor() { return lessor_; }
  // Where to count etcd commands, or null.
  void set_timings(ReplicaTimings* timings) { timings_ = timings; }

 private:
  struct Group;

  StateMachine(std::shared_ptr<Engine> engine, SessionTable sessions, ReplicaState state);

  void SetTime(const GroupHeader& header, Group& group);

  Result<Outcome> Run(const Command& command, Group& group);
  Result<Outcome> RunWrite(const Command& command, Group& group);
  bool IsPermittedNow(const Author& author) const;
  SessionTable::Use UseBy(const Author& author) const {
    return {.user = author.user, .now_ms = state_.clock_ms};
  }
  Result<Outcome> RunEtcd(const Command& command, Group& group);
  Result<void> Commit(Group& group);
  void KeepBuffers(Group& group);
  void Advance(const LogEntry& entry, const Applied& applied);
  // Hands the state to the engine without a write. The next flush persists it.
  Result<void> NoteApplied();

  std::shared_ptr<Engine> engine_;
  SessionTable sessions_;
  std::unique_ptr<DatabaseWriter> database_;
  etcd::Lessor lessor_;
  ReplicaTimings* timings_ = nullptr;
  ReplicaState state_;
  const std::shared_ptr<etcd::KeyCounts> key_counts_ =
      std::make_shared<etcd::KeyCounts>(state_.etcd);
  const std::shared_ptr<RecentChanges> recent_changes_;
  // These two are cached from their rows.
  std::uint64_t cluster_level_ = 0;
  std::uint64_t recorded_origin_ = 0;
  // Empty buffers that the next entry reuses.
  std::vector<Command> spare_commands_;
  std::string spare_operations_;
  ChangeBlockWriter spare_changes_;
};

}  // namespace firn
