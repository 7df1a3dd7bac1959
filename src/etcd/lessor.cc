// SPDX-License-Identifier: Apache-2.0
#include "etcd/lessor.h"

#include <algorithm>

namespace firn::etcd {
namespace {

constexpr std::uint64_t kMsPerSecond = 1'000;
constexpr std::uint64_t kRevokeRetryMs = 3'000;

}  // namespace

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
      case LeaseChange::Kind::kGrant: Grant(change.lease, change.seconds); break;
      case LeaseChange::Kind::kRevoke: Revoke(change.lease); break;
      case LeaseChange::Kind::kPartialRevoke: NotePartialRevoke(change.lease); break;
    }
  }
}

void Lessor::Grant(std::uint64_t lease, std::uint64_t seconds) {
  Revoke(lease);
  const auto added = leases_.emplace(lease, Lease{.seconds = seconds}).first;
  SetDue(*added, DeadlineIn(seconds));
}

void Lessor::Revoke(std::uint64_t lease) {
  if (const auto found = leases_.find(lease); found != leases_.end()) {
    by_due_.erase({found->second.due_ms, lease});
    leases_.erase(found);
  }
}

void Lessor::BeginToLead() {
  by_due_.clear();
  for (Leases::value_type& lease : leases_) {
    lease.second.has_expired = false;
    SetDue(lease, DeadlineIn(lease.second.seconds));
  }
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
