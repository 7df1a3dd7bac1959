// SPDX-License-Identifier: Apache-2.0
#include "server/firn/change_polls.h"

#include <algorithm>
#include <string>
#include <utility>

#include "replica/state/change_reader.h"

namespace firn::server {
namespace {

constexpr std::chrono::milliseconds kPollSweepInterval{40};

// Unlike in the store, the default keyspace has a prefix too, so each span is one range.
StoredRange PolledRangeOf(const std::optional<Span>& span) {
  if (!span) {
    return {"", std::string(kKeyspacesEnd)};
  }
  const std::string lower = KeyspacePrefix(span->keyspace).append(span->start);
  return {lower, !span->is_range ? lower + '\0'
                 : span->end     ? KeyspacePrefix(span->keyspace).append(*span->end)
                                 : KeyspacePrefix(span->keyspace + 1)};
}

// Frees the slot first, because the client may call again at once.
void WakePoll(ChangePolls::Poll& poll, std::uint64_t revision, bool has_change) {
  poll.slot.reset();
  poll.wake(std::max(poll.after, revision), has_change);
}

}  // namespace

std::optional<RpcError> ChangePolls::Park(Poll poll) {
  constexpr std::uint64_t kRetryMs = 1'000;
  poll.slot = quota_.Acquire({poll.call->access().user(), poll.call->GetCredentials().address});
  if (poll.slot == nullptr) {
    return Overloaded("too many calls wait for changes: " + quota_.Describe(), kRetryMs);
  }
  const std::uint64_t after = poll.after;
  {
    const MutexLock lock(mutex_);
    arrivals_.push_back(std::move(poll));
  }
  RunAfterWrite(after);
  return std::nullopt;
}

void ChangePolls::Run() {
  AdmitArrivals();
  const bool ends_all = !WakeMatching() || !service_.availability.is_open();
  if (ends_all || service_.clock.Now() >= sweep_due_) {
    WakeEnded(ends_all);
  }
  std::uint64_t revision = parked_.empty() ? kNever : read_up_to_;
  {
    const MutexLock lock(mutex_);
    is_running_ = false;
    for (const Poll& poll : arrivals_) {
      revision = std::min(revision, poll.after);
    }
  }
  RunAfterWrite(revision);
}

// The replica also calls back at its next tick. An arrival may lag behind the parked polls, and
// then asks for an earlier run.
void ChangePolls::RunAfterWrite(std::uint64_t revision) {
  {
    const MutexLock lock(mutex_);
    if (is_running_ || revision >= awaited_) {
      return;
    }
    awaited_ = revision;
  }
  service_.replica.AwaitWrite(revision, [this] {
    const MutexLock lock(mutex_);
    awaited_ = kNever;
    if (!std::exchange(is_running_, true)) {
      service_.workers.Submit([this] { Run(); });
    }
  });
}

void ChangePolls::AdmitArrivals() {
  std::vector<Poll> arrivals;
  {
    const MutexLock lock(mutex_);
    arrivals.swap(arrivals_);
  }
  for (Poll& poll : arrivals) {
    read_up_to_ = parked_.empty() ? poll.after : std::min(read_up_to_, poll.after);
    StoredRange range = PolledRangeOf(poll.span);
    parked_.Insert(std::move(range), std::move(poll));
  }
}

bool ChangePolls::WakeMatching() {
  const auto match = [this](const FoundChange& change) {
    parked_.EraseIf(PolledRangeOf(change.mutation.span), [&change](Poll& poll) {
      const bool is_new = change.revision > poll.after;
      if (is_new) {
        WakePoll(poll, change.revision - 1, true);
      }
      return is_new;
    });
  };
  const Result<ChangePage> page =
      ReadChanges(service_.replica.OpenView(), {.after = read_up_to_}, match);
  if (!page || page->loss != ChangePage::Loss::kNone) {
    return false;
  }
  read_up_to_ = page->revision;
  return true;
}

// A member without a leader may be cut off, which its woken calls then find out.
void ChangePolls::WakeEnded(bool ends_all) {
  const std::chrono::nanoseconds now = service_.clock.Now();
  sweep_due_ = now + kPollSweepInterval;
  const ReplicaStatus status = service_.replica.Status();
  ends_all = ends_all || status.failure || status.raft.leader == NodeId{};
  const std::uint64_t auth_revision =
      service_.replica.is_auth_enabled() ? service_.replica.etcd().state.auth_revision : 0;
  parked_.EraseIf(PolledRangeOf(std::nullopt), [&](Poll& poll) {
    const bool has_ended = ends_all || now >= poll.deadline || poll.call->IsAbandoned() ||
                           poll.call->access().revision() != auth_revision;
    if (has_ended) {
      WakePoll(poll, read_up_to_, false);
    }
    return has_ended;
  });
}

}  // namespace firn::server
