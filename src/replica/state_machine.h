// SPDX-License-Identifier: Apache-2.0
//
// Applies committed entries to the engine, one after another: the same entries give the same store
// on every node, with the same revisions. The revision of an operation is its entry's index << 16 |
// its place in the entry, and is the sequence number that the engine stores it under. An entry is
// one write to the memtable; nothing waits for a disk but a condition whose key is not cached.
// A wide group may use more than 65,536 revisions. Later entries then continue after its last one,
// until their index has caught up.
//
// What the node must know at a flushed index besides the store itself, the ReplicaState, goes with
// every write and so into every flush (I-R4). One thread; reads of the engine from any.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/planted_defect.h"
#include "db/engine.h"
#include "etcd/lessor.h"
#include "etcd/store.h"
#include "firn/result.h"
#include "raft/membership.h"
#include "replica/command.h"
#include "replica/requests.h"
#include "replica/session_table.h"

namespace firn {

// All that a node remembers of its log's past, as of one index.
struct ReplicaState {
  LogIndex index;
  Term term;
  Membership membership;
  std::map<NodeId, Member> members;  // Of the membership.
  NodeId largest_node;               // That was ever a member: ids are never used again (I-R8).
  std::uint64_t clock_ms = 0;        // Replicated: the sum of what leaders saw pass.
  std::uint64_t checksum = 0;        // Of every entry applied and what became of it.
  WalNumber min_log_segment{1};      // This node's own: see RaftLogSetup::min_live.
  etcd::StoreState etcd{};           // Of what clients of etcd's API see.
  // The first unused revision while revisions run ahead of the index; otherwise 0.
  std::uint64_t revision_floor = 0;

  friend bool operator==(const ReplicaState&, const ReplicaState&) = default;
};
std::string Encode(const ReplicaState& state);
// kCorruption, kUnsupported.
Result<ReplicaState> DecodeReplicaState(std::string_view bytes);

// What is kept of the past of the rows of etcd's API.
Retention RetentionOf(const ReplicaState& state);

inline constexpr int kOrdinalBits = 16;

// The revision of the first operation of the entry that follows this state.
std::uint64_t FirstRevisionAfter(const ReplicaState& state);

class StateMachine {
 public:
  // Takes up where the engine's tables stand. An engine without a state is given `initial`,
  // durably. The engine has its WAL off and no other writer.
  static Result<std::unique_ptr<StateMachine>> Open(std::shared_ptr<Engine> engine,
                                                    const ReplicaState& initial);

  struct Applied {
    std::uint64_t proposal = 0;     // 0: the entry carries no group.
    std::vector<Outcome> outcomes;  // Of its commands.
  };
  // The next entry, a kData one. An error ends the node: it can neither skip the entry nor go on.
  Result<Applied> Apply(const LogEntry& entry);
  // The next entry, which holds this change. kCorruption if the change is impossible.
  Result<void> ApplyChange(const LogEntry& entry, const MembershipChange& change);

  void Plant(PlantedDefect defect);
  void ForgetSessions();  // For a planted defect.

  // False while memtables are full: applying waits, in the log, until a flush has made room.
  bool HasRoom() const { return engine_->HasRoom(); }

  const ReplicaState& state() const { return state_; }
  // Goes with the next flush.
  void SetMinLogSegment(WalNumber segment) { state_.min_log_segment = segment; }
  // Makes it durable at once, in a store that has come from another node. Blocks on the disk.
  Result<void> FlushWithMinLogSegment(WalNumber segment);
  // As of the tables.
  Result<ReplicaState> Flushed() const { return DecodeReplicaState(engine_->Applied().state); }

  Engine& engine() const { return *engine_; }
  const std::shared_ptr<Engine>& shared_engine() const { return engine_; }
  const SessionTable& sessions() const { return sessions_; }
  std::uint64_t cluster_level() const { return cluster_level_; }
  etcd::Lessor& lessor() { return lessor_; }

 private:
  struct Group;

  StateMachine(std::shared_ptr<Engine> engine, SessionTable sessions, ReplicaState state,
               std::uint64_t cluster_level)
      : engine_(std::move(engine)),
        sessions_(std::move(sessions)),
        state_(std::move(state)),
        cluster_level_(cluster_level) {}

  Result<void> LoadLeases();

  Result<Outcome> Run(const Command& command, Group& group);
  Result<Outcome> RunWrite(const Command& command, Group& group);
  bool IsPermittedNow(const Author& author) const;
  bool MayUse(std::uint64_t session, const Author& author) const;
  SessionTable::Use UseBy(const Author& author) const {
    return {.user = author.user, .now_ms = state_.clock_ms};
  }
  Result<bool> Holds(const Condition& condition, const Group& group) const;
  Outcome Write(const Command& command, Group& group);
  Result<Outcome> RunEtcd(const Command& command, Group& group);
  void TellLessor(const etcd::Command& command);
  void Advance(const LogEntry& entry, const Applied& applied);
  // What is to be remembered with the writes up to now.
  std::string EncodeState() const;

  std::shared_ptr<Engine> engine_;
  SessionTable sessions_;
  etcd::Lessor lessor_;
  ReplicaState state_;
  std::uint64_t cluster_level_;  // As its row says.

  PlantedDefect defect_ = PlantedDefect::kNone;
  // For planted defects alone.
  std::uint64_t applied_in_this_life_ = 0;  // Entries.
  Membership membership_at_start_;
};

}  // namespace firn
