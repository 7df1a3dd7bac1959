// SPDX-License-Identifier: Apache-2.0
#include "server/firn/change_polls.h"

#include <algorithm>
#include <string>
#include <utility>

#include "replica/state/change_reader.h"

namespace firn::server {
namespace {

constexpr std::chrono::milliseconds kPollSweepInterval{40};

// A range delete without keys is a change too, for those who follow all keyspaces.
KeyIntervals PolledKeysOf(const std::optional<Span>& span) {
  constexpr std::uint64_t kNoKeyspace = UINT64_MAX - 1;
  const KeyIntervals keys = span ? IntervalsOf({&*span, 1}) : KeyIntervals();
  const KeyInterval others{.lower = {.keyspace = span ? kNoKeyspace : 0},
                           .upper = {.keyspace = kNoKeyspace + 1}};
  return keys.empty() ? KeyIntervals{others} : keys;
}

}  // namespace

RpcError ChangePolls::TooMany() const {
  constexpr std::uint64_t kPollRetryMs = 1'000;
  return Overloaded(CauseOf(Limit::kChangePolls),
                    "too many calls wait for changes: " + quota_.Describe(), kPollRetryMs);
}

void ChangePolls::Park(Poll poll) {
  const std::uint64_t after = poll.after;
  {
    const MutexLock lock(mutex_);
    arrivals_.push_back(std::move(poll));
  }
  RunAfterWrite(after);
}

void ChangePolls::Run() {
  AdmitArrivals();
  const bool ends_all = !ServeMatching() || !service_.availability.is_open();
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
    Parked& parked = parked_[++last_id_];
    parked.keys = PolledKeysOf(poll.span);
    index_.Insert(parked.keys, last_id_, poll.after);
    parked.poll = std::move(poll);
  }
}

bool ChangePolls::ServeMatching() {
  ChangePushes pushes;
  std::vector<ClaimIndex::ClaimId> matches;
  std::vector<ClaimIndex::ClaimId> receivers;
  const std::function<bool(ClaimIndex::ClaimId)> note_match = [&matches](ClaimIndex::ClaimId id) {
    matches.push_back(id);
    return false;
  };
  const auto match = [&](const FoundChange& change) {
    matches.clear();
    index_.FindOverlap(PolledKeysOf(change.mutation.span),
                       {.before_ticket = change.revision, .accepts = note_match});
    pushes.Begin(change);
    for (const ClaimIndex::ClaimId id : matches) {
      Parked& parked = parked_.at(id);
      if (!parked.poll.push) {
        Wake(id, change.revision - 1, true);
      } else if (change.revision > parked.poll.after) {
        const bool was_empty = parked.share.empty();
        pushes.AddTo(parked.share, parked.poll.span);
        if (was_empty && !parked.share.empty()) {
          receivers.push_back(id);
        }
      }
    }
  };
  // Turning the feed off is a gap, which wakes all polls. So one that accepts no recent changes
  // gets none.
  const ChangeQuery query{.after = read_up_to_,
                          .count_max = ChangePushes::ChangesPerPageMax(parked_.size()),
                          .accepts_recent = true};
  const Result<ChangePage> page = ReadChanges(service_.replica.OpenView(), query, match);
  if (!page || page->loss != ChangePage::Loss::kNone) {
    return false;
  }
  // The view is older than this, so a user whose role was revoked gets no later change.
  const std::uint64_t auth_revision = AuthRevision();
  const std::uint64_t revision = pushes.Finish(page->revision);
  for (const ClaimIndex::ClaimId id : receivers) {
    Push(id, pushes, revision, auth_revision);
  }
  read_up_to_ = revision;
  return true;
}

// A woken call reads the changes by itself, which covers all that is rare.
void ChangePolls::Push(ClaimIndex::ClaimId id, const ChangePushes& page, std::uint64_t revision,
                       std::uint64_t auth_revision) {
  Parked& parked = parked_.at(id);
  Poll& poll = parked.poll;
  ChangePushes::Share share = std::exchange(parked.share, {});
  if (poll.auth_revision != auth_revision || !page.Trim(share)) {
    return Wake(id, read_up_to_, true);
  }
  if (share.empty()) {
    return;
  }
  rpc::Rope response = page.ResponseWith(share, service_.replica.identity().cluster);
  if (poll.push(std::max(poll.after, read_up_to_), std::move(response))) {
    poll.after = revision;
  } else {
    Remove(id);
  }
}

std::uint64_t ChangePolls::AuthRevision() const {
  return service_.replica.is_auth_enabled() ? service_.replica.etcd().state.auth_revision : 0;
}

// A member without a leader may be cut off, which its woken calls then find out.
void ChangePolls::WakeEnded(bool ends_all) {
  const std::chrono::nanoseconds now = service_.clock.Now();
  sweep_due_ = now + kPollSweepInterval;
  const ReplicaStatus status = service_.replica.Status();
  ends_all = ends_all || status.failure || status.raft.leader == NodeId{};
  const std::uint64_t auth_revision = AuthRevision();
  for (auto next = parked_.begin(); next != parked_.end();) {
    const auto& [id, parked] = *next++;
    const Poll& poll = parked.poll;
    if (ends_all || now >= poll.deadline || poll.is_abandoned() ||
        poll.auth_revision != auth_revision) {
      Wake(id, read_up_to_, false);
    }
  }
}

ChangePolls::Poll ChangePolls::Remove(ClaimIndex::ClaimId id) {
  const auto node = parked_.extract(id);
  index_.Erase(node.mapped().keys, id);
  return std::move(node.mapped().poll);
}

// The call may end at once, with the keys that it owns, and its client may need the slot again.
void ChangePolls::Wake(ClaimIndex::ClaimId id, std::uint64_t revision, bool has_change) {
  Poll poll = Remove(id);
  poll.slot.reset();
  poll.wake(std::max(poll.after, revision), has_change);
}

}  // namespace firn::server
