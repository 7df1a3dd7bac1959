// SPDX-License-Identifier: Apache-2.0
#include "replica/lease_keeper.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "replica/state/replica_state.h"
#include "replica/types/command.h"

namespace firn {
namespace {

// Expired leases per log entry: few enough to apply in a millisecond or two.
constexpr std::size_t kRevokedAtOnce = 100;

}  // namespace

void LeaseKeeper::BeginToLead() {
  AdvanceClock();
  lessor().BeginToLead();
}

// A longer step means that the process was paused, and clients could not renew.
void LeaseKeeper::AdvanceClock() {
  constexpr std::chrono::nanoseconds kStepMax = std::chrono::milliseconds(kElapsedMax);
  const std::chrono::nanoseconds now = setup_.clock.Now();
  const std::chrono::nanoseconds passed = now - std::exchange(counted_to_, now);
  if (!is_paused_) {
    lessor().Pass(std::min(passed, kStepMax));
  }
}

void LeaseKeeper::NoteApplied(std::span<const etcd::LeaseChange> changes) {
  if (!changes.empty()) {
    AdvanceClock();
    lessor().NoteChanges(changes);
  }
}

// Confirms leadership first, because a newer leader would not know about the renewal.
void LeaseKeeper::Answer(const etcd::AskLease& question, CommandWaiter& waiter) {
  const auto answer = [this, question, term = setup_.raft.hard.term,
                       &waiter](CommandStatus status) {
    if (status != CommandStatus::kDone) {
      return waiter.OnReply({.status = status});
    }
    if (setup_.raft.role != RaftRole::kLeader || setup_.raft.hard.term != term) {
      return waiter.OnReply({.status = CommandStatus::kUnknown});
    }
    AdvanceClock();
    Outcome outcome;
    outcome.details = etcd::Encode(lessor().Answer(question));
    waiter.OnReply({.status = status, .outcome = outcome});
  };
  setup_.reads.Add(answer);
}

// The next batch is proposed when the last one is applied, so a writer never queues behind more
// than one entry of revocations. Without wide groups each revocation needs an entry of its own.
void LeaseKeeper::RevokeExpired() {
  if (revocations_in_flight_ > 0) {
    return;
  }
  const bool is_wide = setup_.applier.allows_wide_groups();
  for (const std::uint64_t lease : lessor().TakeExpired(is_wide ? kRevokedAtOnce : 1)) {
    const std::uint64_t sequence = is_wide ? FirstRevisionAfter(setup_.applier.state()) - 1 : 0;
    const auto command = std::make_shared<const std::string>(
        etcd::Encode(etcd::Revoke{.lease = lease, .has_expired = true, .expired_at = sequence}));
    ++revocations_in_flight_;
    setup_.proposals.Add(
        {.kind = Command::Kind::kEtcd, .operations = *command},
        NewWaiter([this, command](const CommandReply&) { --revocations_in_flight_; }));
  }
}

}  // namespace firn
