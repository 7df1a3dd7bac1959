// SPDX-License-Identifier: Apache-2.0
#include "replica/lease_keeper.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "replica/state/replica_state.h"
#include "replica/types/command.h"

namespace firn {
namespace {

// Expired leases per log entry: few enough to apply in a millisecond or two.
constexpr std::size_t kRevokedAtOnce = 100;

CommandReply ReplyWith(const etcd::LeaseAnswer& answer) {
  CommandReply reply{.status = CommandStatus::kDone};
  reply.outcome.details = etcd::Encode(answer);
  return reply;
}

}  // namespace

// An entry that is not applied yet may be a renewal.
bool LeaseKeeper::TakeOver() {
  if (awaited_ && setup_.applier.state().index >= *awaited_) {
    awaited_.reset();
    AdvanceClock();
    lessor().BeginToLead(setup_.applier.cluster_level() >= kLevelOfLeaseAges);
  }
  return !awaited_;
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
    if (setup_.raft.role != RaftRole::kLeader || setup_.raft.hard.term != term || !TakeOver()) {
      return waiter.OnReply({.status = CommandStatus::kUnknown});
    }
    AdvanceClock();
    const etcd::LeaseAnswer found = lessor().Answer(question);
    if (question.renews && found.exists && lessor().IsInherited(question.lease)) {
      return LogRenewal(question.lease, waiter);
    }
    waiter.OnReply(ReplyWith(found));
  };
  setup_.reads.Add(answer);
}

void LeaseKeeper::LogRenewal(std::uint64_t lease, CommandWaiter& waiter) {
  if (is_disk_full_) {
    return waiter.OnReply({.status = CommandStatus::kFull});
  }
  Propose(etcd::Renew{lease}, [this, lease, &waiter](const CommandReply& reply) {
    waiter.OnReply(reply.status == CommandStatus::kDone
                       ? ReplyWith(lessor().Answer({.lease = lease, .renews = true}))
                       : reply);
  });
}

void LeaseKeeper::Turn(bool is_disk_full) {
  is_disk_full_ = is_disk_full;
  if (!TakeOver() || is_disk_full) {
    return;
  }
  RevokeExpired();
  if (const std::optional<etcd::AgeLeases> aging = lessor().TakeAgesIfDue()) {
    Propose(*aging, [](const CommandReply&) {});
  }
}

// The next batch is proposed when the last one is applied, so a writer never queues behind more
// than one entry of revocations. Without wide groups each revocation needs an entry of its own.
// Revocations that wait for the archive's store leave their batch, so other leases still expire.
void LeaseKeeper::RevokeExpired() {
  if (!batch_.empty()) {
    return;
  }
  const bool is_wide = setup_.applier.allows_wide_groups();
  for (const std::uint64_t lease : lessor().TakeExpired(is_wide ? kRevokedAtOnce : 1)) {
    const std::uint64_t sequence = is_wide ? FirstRevisionAfter(setup_.applier.state()) - 1 : 0;
    if (!revoking_.insert(lease).second) {
      continue;
    }
    batch_.insert(lease);
    Propose(
        etcd::Revoke{.lease = lease, .has_expired = true, .expired_at = sequence},
        [this, lease](const CommandReply&) {
          revoking_.erase(lease);
          batch_.erase(lease);
        },
        [this, lease] { batch_.erase(lease); });
  }
}

void LeaseKeeper::Propose(const etcd::Command& command, CommandCallback then,
                          const std::function<void()>& on_overdue) {
  const auto bytes = std::make_shared<const std::string>(etcd::Encode(command));
  setup_.gate.Add(
      {.kind = Command::Kind::kEtcd, .operations = *bytes},
      NewWaiter([bytes, then = std::move(then)](const CommandReply& reply) { then(reply); }),
      on_overdue);
}

}  // namespace firn
