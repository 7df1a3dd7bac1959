// SPDX-License-Identifier: Apache-2.0
#include "etcd/lessor.h"

#include <algorithm>

namespace firn::etcd {
namespace {

constexpr std::uint64_t kMsPerSecond = 1'000;
constexpr std::uint64_t kRevokeRetryMs = 3'000;
// A leader logs the ages whenever its term has grown by a quarter and by this much: about 45 times
// in an hour. So most of even a short term counts.
constexpr std::uint64_t kAgingIntervalMinMs = 50;

}  // namespace

std::optional<LeaseChange> LeaseChangeOf(const Command& command, TxnError error,
                                         std::uint64_t sequence) {
  using enum LeaseChange::Kind;
  const auto* revoke = std::get_if<Revoke>(&command);
  if (revoke != nullptr && error == TxnError::kTooManyKeys) {
    return LeaseChange{kPartialRevoke, revoke->lease};
  }
  if (error != TxnError::kNone) {
    return std::nullopt;
  }
  if (const auto* grant = std::get_if<Grant>(&command)) {
    return LeaseChange{kGrant, grant->lease, grant->seconds, sequence};
  }
  if (const auto* renew = std::get_if<Renew>(&command)) {
    return LeaseChange{.kind = kRenew, .lease = renew->lease, .sequence = sequence};
  }
  if (const auto* aging = std::get_if<AgeLeases>(&command)) {
    return LeaseChange{.kind = kAge, .ages = aging->ages};
  }
  return revoke != nullptr ? std::optional(LeaseChange{kRevoke, revoke->lease}) : std::nullopt;
}

std::uint64_t Lessor::NowMs() const {
  return static_cast<std::uint64_t>(std::chrono::floor<std::chrono::milliseconds>(now_).count());
}

std::uint64_t Lessor::DeadlineIn(std::uint64_t seconds) const {
  const auto start = std::chrono::ceil<std::chrono::milliseconds>(now_);
  return static_cast<std::uint64_t>(start.count()) + seconds * kMsPerSecond;
}

void Lessor::SetDue(Leases::value_type& lease, std::uint64_t due_ms) {
  by_due_.erase({lease.second.due_ms, lease.first});
  lease.second.due_ms = due_ms;
  by_due_.emplace(due_ms, lease.first);
}

void Lessor::NoteChanges(std::span<const LeaseChange> changes) {
  for (const LeaseChange& change : changes) {
    switch (change.kind) {
      case LeaseChange::Kind::kGrant: Grant(change.lease, change.seconds, change.sequence); break;
      case LeaseChange::Kind::kRenew: NoteRenewal(change.lease, change.sequence); break;
      case LeaseChange::Kind::kAge: SetAges(change.ages); break;
      case LeaseChange::Kind::kRevoke: Revoke(change.lease); break;
      case LeaseChange::Kind::kPartialRevoke: NotePartialRevoke(change.lease); break;
    }
  }
}

void Lessor::Grant(std::uint64_t lease, std::uint64_t seconds, std::uint64_t sequence) {
  Revoke(lease);
  const auto added = leases_.emplace(lease, Lease{.seconds = seconds, .sequence = sequence}).first;
  SetDue(*added, DeadlineIn(seconds));
}

void Lessor::NoteRenewal(std::uint64_t lease, std::uint64_t sequence) {
  const auto found = leases_.find(lease);
  if (found != leases_.end() && found->second.sequence < sequence) {
    Grant(lease, found->second.seconds, sequence);
  }
}

void Lessor::Revoke(std::uint64_t lease) {
  if (const auto found = leases_.find(lease); found != leases_.end()) {
    by_due_.erase({found->second.due_ms, lease});
    if (const auto cohort = cohorts_.lower_bound(found->second.sequence);
        found->second.is_inherited && --cohort->second.size == 0) {
      cohorts_.erase(cohort);
    }
    leases_.erase(found);
  }
}

void Lessor::BeginToLead() {
  by_due_.clear();
  cohorts_.clear();
  leads_since_ms_ = DeadlineIn(0);
  ages_due_ms_ = leads_since_ms_ + kAgingIntervalMinMs;
  LeaseAge youngest;
  for (const auto& [id, lease] : leases_) {
    youngest.sequence = std::max(youngest.sequence, lease.sequence);
  }
  for (Leases::value_type& each : leases_) {
    Lease& lease = each.second;
    const auto logged = std::ranges::lower_bound(ages_, lease.sequence, {}, &LeaseAge::sequence);
    const LeaseAge& age = logged != ages_.end() ? *logged : youngest;
    lease.has_expired = false;
    lease.is_inherited = true;
    SetDue(each, DeadlineIn(lease.seconds) - std::min(age.idle_ms, lease.seconds * kMsPerSecond));
    ++cohorts_.try_emplace(age.sequence, Cohort{.idle_ms = age.idle_ms}).first->second.size;
  }
}

bool Lessor::IsInherited(std::uint64_t lease) const {
  const auto found = leases_.find(lease);
  return found != leases_.end() && found->second.is_inherited;
}

std::optional<AgeLeases> Lessor::TakeAgesIfDue() {
  if (cohorts_.empty() || NowMs() < ages_due_ms_) {
    return std::nullopt;
  }
  const std::uint64_t led_ms = NowMs() - leads_since_ms_;
  ages_due_ms_ = NowMs() + std::max(led_ms / 4, kAgingIntervalMinMs);
  AgeLeases aging;
  for (const auto& [sequence, cohort] : cohorts_) {
    aging.ages.push_back({.sequence = sequence, .idle_ms = cohort.idle_ms + led_ms});
  }
  return aging;
}

std::vector<std::uint64_t> Lessor::TakeExpired(std::size_t count_max) {
  std::vector<std::uint64_t> expired;
  while (expired.size() < count_max && !by_due_.empty() && by_due_.begin()->first <= NowMs()) {
    const std::uint64_t lease = by_due_.begin()->second;
    expired.push_back(lease);
    Leases::value_type& found = *leases_.find(lease);
    found.second.has_expired = true;
    SetDue(found, NowMs() + kRevokeRetryMs);
  }
  return expired;
}

void Lessor::NotePartialRevoke(std::uint64_t lease) {
  if (const auto found = leases_.find(lease); found != leases_.end() && found->second.has_expired) {
    SetDue(*found, NowMs());
  }
}

LeaseAnswer Lessor::Answer(const AskLease& question) {
  const auto found = leases_.find(question.lease);
  if (found == leases_.end()) {
    return {};
  }
  const bool is_expired = found->second.has_expired || found->second.due_ms <= NowMs();
  if (question.renews && is_expired) {
    return {};
  }
  if (question.renews) {
    SetDue(*found, DeadlineIn(found->second.seconds));
  }
  return {.exists = true,
          .granted_seconds = found->second.seconds,
          .remaining_seconds = is_expired ? 0 : (found->second.due_ms - NowMs()) / kMsPerSecond};
}

}  // namespace firn::etcd
