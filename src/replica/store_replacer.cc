// SPDX-License-Identifier: Apache-2.0
#include "replica/store_replacer.h"

#include "base/check.h"
#include "replica/state_machine.h"

namespace firn {
namespace {

// Twice what the driver applies to the current store in a turn, so that the fetched one gains on
// it.
constexpr std::uint64_t kReplayedBytesPerTurn = 2 * kAppliedBytesPerTurn;

}  // namespace

// Writing the vote record is the commit point: before it, a restart uses the old store and log;
// after it, the new store, discarding a log that does not continue from it. The fetched state
// refers to the sender's log segments, so it is first updated to refer to ours.
Result<LogPlace> StoreReplacer::WriteInstall(VoteRecord record,
                                             const StateSnapshot& snapshot) const {
  FIRN_TRY_ASSIGN(const WalNumber segment, node_.log->BeginSegment());
  FIRN_TRY(fetched_->machine->FlushWithMinLogSegment(segment));
  record.store = fetched_->store;
  FIRN_TRY(node_.vote_file->Write(record));
  return node_.log->WriteStart({snapshot.index, snapshot.term});
}

void StoreReplacer::CatchUp() {
  is_catching_up_ = true;
  context_.host.Wake();
}

// The log is applied to the fetched store until it has caught up with the damaged one, which serves
// meanwhile. One write to VOTE then switches them (I-R9, I-R34).
Result<bool> StoreReplacer::Turn(LogIndex appliable) {
  if (std::optional<CheckpointFetcher::Fetched> fetched = fetcher_.Turn()) {
    fetched_ = std::move(fetched);
  }
  if (const std::optional<Result<bool>> switched = switch_.Take()) {
    FIRN_TRY(*switched);
    if (!**switched) {
      Drop();
    }
    return **switched;
  }
  if (is_catching_up_ && !is_switching() && ReplayLog() &&
      fetched_->machine->state().index <= appliable) {
    StartSwitch();
  }
  return false;
}

bool StoreReplacer::ReplayLog() {
  StateMachine& next = *fetched_->machine;
  for (std::uint64_t bytes = 0; next.state().index < node_.machine->state().index;) {
    if (bytes >= kReplayedBytesPerTurn || !next.HasRoom()) {
      return false;
    }
    const Result<LogEntry> entry = node_.log->Read(next.state().index.Next());
    if (!entry || !next.Replay(*entry)) {
      scrubber_.Hurry();
      Drop();
      return false;
    }
    bytes += entry->data.size();
  }
  return true;
}

void StoreReplacer::StartSwitch() {
  switch_.Start([this, &next = *fetched_->machine, store = fetched_->store,
                 segment = node_.log->min_live_segment()]() -> Result<bool> {
    if (!next.FlushWithMinLogSegment(segment)) {
      return false;
    }
    VoteRecord record = node_.vote_file->record();
    record.store = store;
    FIRN_TRY(node_.vote_file->Write(record));
    return true;
  });
}

void StoreReplacer::Switch() {
  retired_.push_back({std::exchange(store_, fetched_->store), node_.machine->shared_engine()});
  is_catching_up_ = false;
  node_.store_damage.reset();
  node_.machine = std::move(fetched_->machine);
  context_.host.OnStoreChanged(*node_.machine);
  context_.peers.SetMembers(node_.machine->state().members);
  fetcher_.Report(fetched_->from, fetched_->checkpoint, true);
  fetched_.reset();
}

void StoreReplacer::Drop() {
  is_catching_up_ = false;
  if (const auto fetched = std::exchange(fetched_, std::nullopt)) {
    fetcher_.Report(fetched->from, fetched->checkpoint, false);
    retired_.push_back({fetched->store, fetched->machine->shared_engine()});
  }
}

void StoreReplacer::FreeDiskSpace() {
  if (!is_switching()) {
    fetcher_.FreeDiskSpace();
    Drop();
  }
}

// Closing waits for compactions, so it uses a lane.
void StoreReplacer::SweepRetired() {
  for (RetiredStore& store : std::exchange(retired_, {})) {
    if (store.to_close != nullptr) {
      context_.scheduler.Submit(kTransferLane, [engine = std::move(store.to_close)] {
        static_cast<void>(engine->Close());
      });
    }
    if (store.engine.expired()) {
      context_.RemoveInBackground(StorePath(context_.node, store.number));
    } else {
      retired_.push_back(std::move(store));
    }
  }
}

}  // namespace firn
