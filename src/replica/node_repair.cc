// SPDX-License-Identifier: Apache-2.0
#include "replica/node_repair.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "db/engine.h"
#include "replica/archive/member_archive.h"
#include "replica/node/node_opener.h"

namespace firn {
namespace {

// Election timeouts for which a leader tries to hand over before it reopens its log.
constexpr std::uint64_t kReopenTimeout = 2;
// Election timeouts between attempts on a full disk. Each one reads the whole log.
constexpr std::uint64_t kReopenInterval = 10;

// While a store is fetched, the log may grow by a multiple of log_bytes_kept, or by a fraction of
// the store's size.
constexpr std::uint64_t kKeptDuringRepair = 4;
constexpr std::uint64_t kStoreToLogRatio = 4;

}  // namespace

NodeRepair::NodeRepair(const Setup& setup) : setup_(setup) {
  if (setup.node.store_damage) {
    Degrade(store_, RepairState::kBlank, *std::exchange(setup.node.store_damage, std::nullopt));
  }
}

void NodeRepair::Degrade(Part& part, RepairState state, const Error& damage) const {
  if (state >= part.state) {
    part = {state, damage, part.state == RepairState::kIntact ? ticks_ : part.damaged_at};
  }
}

// An entry that needs the object keeps waiting until another store is here and verified. So members
// that all lack their objects resume once those are back.
void NodeRepair::WatchColdTables(const Raft& raft) {
  const bool is_being_replaced = lost_table_ && setup_.replacer.is_fetching();
  if (ticks_ % setup_.context.config.election_ticks == 0 && !is_being_replaced) {
    lost_table_ = raft.peers().size() > 1
                      ? MemberArchive::FindLostTable(engine(), kLostObjectPatience)
                      : std::nullopt;
  }
  setup_.applier.set_gives_up(lost_table_ && setup_.replacer.has_fetched());
}

Result<void> NodeRepair::Tick(const Raft& raft) {
  ++ticks_;
  offers_.Tick();
  FIRN_TRY(CheckStore(engine().for_replica().CheckWritable(), raft));
  WatchColdTables(raft);
  if (const std::optional<Error> damage = lost_table_ ? lost_table_ : engine().damage()) {
    Degrade(store_, RepairState::kDamaged, *damage);
  } else if (store_.state == RepairState::kDamaged) {
    store_ = {};
  }
  if (store_.damage && !setup_.replacer.is_fetching()) {
    log_bytes_max_ = setup_.node.log->bytes() +
                     std::max(kKeptDuringRepair * setup_.context.config.log_bytes_kept,
                              engine().for_replica().store_size().in_use / kStoreToLogRatio);
    offers_.Ask(raft.membership(),
                log_.damage ? raft.applied() : Previous(setup_.node.log->FirstIndex()));
  }
  if (const LogIndex last = setup_.reader.last_unreadable();
      std::exchange(unreadable_seen_, last) < last) {
    setup_.scrubber.Hurry();
  }
  return {};
}

// An entry cannot be skipped, so one that needs a damaged file waits for another member's store.
Result<void> NodeRepair::CheckStore(const Result<void>& result, const Raft& raft) {
  if (!result && result.error().code == ErrorCode::kUnavailable && raft.peers().size() > 1) {
    Degrade(store_, RepairState::kBroken, lost_table_.value_or(result.error()));
    return {};
  }
  const std::optional<Error> damage = result ? std::nullopt : engine().damage();
  if (!damage) {
    return result;
  }
  Degrade(store_, RepairState::kBroken, *damage);
  if (raft.peers().size() == 1) {  // A node that joins has none, and gets a snapshot.
    return Error{
        ErrorCode::kCorruption,
        damage->context +
            "; this node has no other member to repair it from: restore an archive or a backup, or "
            "salvage the store with `firn repair`"};
  }
  return {};
}

Result<void> NodeRepair::OnEntryUnreadable(const Error& error) {
  if (error.code != ErrorCode::kCorruption && error.code != ErrorCode::kNotFound) {
    return error;
  }
  Degrade(log_, RepairState::kBroken,
          {ErrorCode::kCorruption, LogPath(setup_.context.node) + ": " + error.context});
  return {};
}

void NodeRepair::OnSpareStore(const Raft& raft) {
  const ReplicaState& state = setup_.replacer.undecided()->machine->state();
  const bool is_replacement = store_.damage && state.index <= raft.commit() &&
                              raft.log().Contains({state.term, state.index});
  is_replacement ? setup_.replacer.CatchUp() : setup_.replacer.Drop();
}

void NodeRepair::OnStoreReplaced() {
  lost_table_.reset();
  setup_.applier.set_gives_up(false);
  if (const Part old = std::exchange(store_, {}); old.damage) {
    store_repairs_ = {.count = store_repairs_.count + 1, .last_damage = old.damage->context};
  }
}

bool NodeRepair::ReceiveRequest(NodeId from, const FetchRequest& request, const Raft& raft,
                                LogIndex newest_change) {
  const std::optional<LogIndex> index_min = offers_.Receive(from, request);
  if (index_min && !store_.damage && raft.applied() >= *index_min) {
    if (const auto snapshot = setup_.source.Get(setup_.node.machine->shared_engine(),
                                                std::max(*index_min, newest_change))) {
      setup_.source.NoteSent(from);
      offers_.Offer(from, raft.term(), *snapshot);
    }
  }
  return index_min.has_value();
}

// With state from a later term, the node would acknowledge entries of a deposed leader.
bool NodeRepair::ReceiveOffer(NodeId from, const Chunk& chunk, Term durable_term) {
  const std::optional<RaftMessage> offer = offers_.OfferIn(from, chunk);
  if (offer && store_.damage && !setup_.replacer.is_fetching() && offer->term <= durable_term) {
    setup_.replacer.Fetch(from, offer->term, chunk.bytes, SnapshotOf(*offer));
  }
  return offer.has_value();
}

Result<void> NodeRepair::ScrubLog(WalNumber min_live) {
  if (const std::optional<Error> damage = setup_.scrubber.TakeDamage()) {
    Degrade(log_, RepairState::kDamaged, *damage);
  }
  return setup_.scrubber.Tick(min_live, log_.state == RepairState::kIntact);
}

// Reopening needs a flush, so a store that cannot be written is replaced first.
bool NodeRepair::IsLogReopenDue(const Raft& raft) const {
  const bool may_hand_over =
      raft.is_leader() && !raft.membership().IsSoleVoter(raft.id()) &&
      ticks_ - log_.damaged_at < kReopenTimeout * setup_.context.config.election_ticks;
  return log_.damage && ticks_ >= next_reopen_ && !may_hand_over &&
         !setup_.replacer.has_fetched() && !setup_.scrubber.is_busy() && !setup_.reader.is_busy() &&
         engine().for_replica().HasRoom() && engine().for_replica().CheckWritable();
}

// The last trim must be flushed too. If all segments are lost, the new log would otherwise begin
// below the segment that a later flush declares as the first.
Result<bool> NodeRepair::ReopenLog(const Raft& raft) {
  next_reopen_ = ticks_ + kReopenInterval * setup_.context.config.election_ticks;
  StateMachine& machine = *setup_.node.machine;
  if (const Result<void> flushed = machine.FlushWithMinLogSegment(machine.state().min_log_segment);
      !flushed) {
    if (flushed.error().code != ErrorCode::kNoSpace) {
      FIRN_TRY(CheckStore(flushed, raft));
    }
    return false;
  }
  setup_.context.node.warn(log_.damage->context + "; reopening the log");
  FIRN_TRY_ASSIGN(const bool has_space, firn::ReopenLog(setup_.context.node, setup_.node));
  if (!has_space) {
    setup_.context.node.warn(LogPath(setup_.context.node) +
                             ": cannot reopen the log on a full disk: free some space");
    return false;
  }
  next_reopen_ = 0;
  setup_.reader.Reset();
  log_ = {};
  return true;
}

// A log that cannot be trimmed stops growing instead. Starting the fetch again might never end.
bool NodeRepair::MayAppend() const {
  return !log_.damage && (!NeedsAllEntries() || (setup_.node.log->bytes() <= log_bytes_max_ &&
                                                 !engine().for_replica().is_low_on_space()));
}

bool NodeRepair::NeedsAllEntries() const {
  return setup_.replacer.is_catching_up() || (store_.damage && setup_.replacer.is_fetching());
}

}  // namespace firn
