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
// Together they limit how much of a sudden outage counts against a TTL.
constexpr std::chrono::milliseconds kProbeInterval{200};
constexpr std::chrono::milliseconds kRenewalLatencyMax{300};

CommandReply ReplyWith(const etcd::LeaseAnswer& answer) {
  CommandReply reply{.status = CommandStatus::kDone};
  reply.outcome.details = etcd::Encode(answer);
  return reply;
}

}  // namespace

void LeaseKeeper::BeginToLead(LogIndex term_start) {
  term_start_ = term_start;
  has_taken_over_ = false;
  unconfirmed_since_.reset();
}

void LeaseKeeper::Tick() {
  AdvanceClock();
  if (setup_.raft.role == RaftRole::kLeader && lessor().size() > 0) {
    ProbeIfDue();
  }
}

void LeaseKeeper::ProbeIfDue() {
  const std::chrono::nanoseconds now = setup_.clock.Now();
  if (now < probe_due_) {
    return;
  }
  unconfirmed_since_ = unconfirmed_since_.value_or(now);
  if (std::exchange(is_probing_, true)) {
    return;
  }
  probe_due_ = now + kProbeInterval;
  setup_.reads.Add([this](CommandStatus status) {
    if (status == CommandStatus::kStopped) {  // The keeper is destroyed before the queue.
      return;
    }
    is_probing_ = false;
    if (status == CommandStatus::kDone) {
      unconfirmed_since_.reset();
    }
  });
}

// An entry that is not applied yet may be a renewal.
bool LeaseKeeper::TakeOver() {
  if (!has_taken_over_ && setup_.applier.state().index.Next() >= term_start_) {
    has_taken_over_ = true;
    AdvanceClock();
    lessor().BeginToLead();
  }
  return has_taken_over_;
}

// A longer step means that the process was paused, and clients could not renew.
void LeaseKeeper::AdvanceClock() {
  constexpr std::chrono::nanoseconds kStepMax = std::chrono::milliseconds(kElapsedMax);
  const std::chrono::nanoseconds now = setup_.clock.Now();
  const std::chrono::nanoseconds passed = RenewableUntil(now) - counted_to_;
  counted_to_ = now;
  lessor().Pass(std::clamp(passed, {}, kStepMax));
}

// Voters that still fetch their data elect a leader long before it can commit.
std::chrono::nanoseconds LeaseKeeper::RenewableUntil(std::chrono::nanoseconds now) const {
  if (is_paused_ || has_refused_renewal_ || setup_.applier.state().index < term_start_) {
    return counted_to_;
  }
  std::chrono::nanoseconds waits_since = unconfirmed_since_.value_or(now);
  if (!pending_renewals_.empty()) {
    waits_since = std::min(waits_since, pending_renewals_.begin()->second);
  }
  return std::min(now, waits_since + kRenewalLatencyMax);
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

// A renewal that waits for the archive's store does not keep other leases from expiring.
void LeaseKeeper::LogRenewal(std::uint64_t lease, CommandWaiter& waiter) {
  if (is_disk_full_) {
    has_refused_renewal_ = true;
    return waiter.OnReply({.status = CommandStatus::kFull});
  }
  const std::uint64_t number = ++renewals_proposed_;
  pending_renewals_[number] = setup_.clock.Now();
  const auto on_reply = [this, lease, number, &waiter](const CommandReply& reply) {
    pending_renewals_.erase(number);
    waiter.OnReply(reply.status == CommandStatus::kDone
                       ? ReplyWith(lessor().Answer({.lease = lease, .renews = true}))
                       : reply);
  };
  Propose(etcd::Renew{lease}, on_reply, [this, number] { pending_renewals_.erase(number); });
}

void LeaseKeeper::Turn(bool is_disk_full) {
  has_refused_renewal_ = has_refused_renewal_ && is_disk_full;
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
// than one entry of revocations.
// Revocations that wait for the archive's store leave their batch, so other leases still expire.
void LeaseKeeper::RevokeExpired() {
  if (!batch_.empty()) {
    return;
  }
  for (const std::uint64_t lease : lessor().TakeExpired(kRevokedAtOnce)) {
    const std::uint64_t sequence = FirstRevisionAfter(setup_.applier.state()) - 1;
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
