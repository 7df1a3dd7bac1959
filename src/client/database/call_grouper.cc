// SPDX-License-Identifier: Apache-2.0
#include "client/database/call_grouper.h"

#include <utility>

#include "base/check.h"
#include "client/database/errors.h"
#include "env/one_shot_event.h"

namespace firn::client {

struct CallGrouper::Group {
  // The grouper's mutex guards these two while the group is open.
  std::string parts;
  std::size_t size = 0;

  OneShotEvent due;  // Wakes the sender.
  GroupTicket ticket;

  bool has_probe = false;  // Only the sender uses it.
  std::atomic<Time> probe_ended_at{Time::max()};

  std::atomic<bool> is_settled{false};
  GroupReply reply;
  Waiter sender;
  OneShotEvent replied;
};

CallGrouper::Caller::Caller(CallGrouper& grouper,
                            const std::function<void(std::string&)>& append_part)
    : grouper_(grouper) {
  if (++grouper_.callers_ <= kUngroupedCallersMax) {
    return;
  }
  began_at_ = grouper_.Now();
  if (*began_at_ < grouper_.paused_until_.load()) {
    return;
  }
  bool is_full = false;
  {
    const MutexLock lock(grouper_.mutex_);
    if (grouper_.open_ == nullptr) {
      grouper_.open_ = std::make_shared<Group>();
    }
    group_ = grouper_.open_;
    append_part(group_->parts);
    index_ = group_->size++;
    grouper_.open_size_ = group_->size;
    is_full = group_->size == kGroupCallersMax || group_->parts.size() >= kGroupBytesMax;
    if (is_full) {
      grouper_.Seal(*group_);
    }
  }
  if (is_full || grouper_.IsLargeEnough(index_ + 1)) {
    group_->due.Set();
  }
}

CallGrouper::Caller::~Caller() {
  if (time_spent() >= kSlowTime) {
    grouper_.Pause();
  }
  grouper_.OnCallerLeft();
}

std::size_t CallGrouper::Caller::group_size() const { return group_->size; }

Result<const GroupReply*> CallGrouper::Caller::Await() {
  constexpr const GroupReply* kNoReply = nullptr;
  if (group_ == nullptr) {
    return kNoReply;
  }
  if (index_ == 0) {
    grouper_.SealWhenDue(*group_, *began_at_ + kDelayMax);
    if (group_->size == 1) {
      return kNoReply;
    }
  }
  if ((index_ == 0 && !SendGroup()) || !SleepUntilReply()) {
    return Leave();
  }
  const GroupReply& reply = group_->reply;
  if (!reply.outcome) {
    return kNoReply;
  }
  FIRN_TRY(Result<void>(*reply.outcome));
  return &reply;
}

// A forked child must not take the parent's locks, and the write is the parent's to settle.
Error CallGrouper::Caller::Leave() {
  const Setup& setup = grouper_.setup_;
  Failure failure{FailureKind::kUnavailable, kInterrupted};
  if (setup.is_write && grouper_.mark_.is_inherited()) {
    failure.kind = FailureKind::kUnknownOutcome;
  } else if (const auto id = setup.is_write ? group_->ticket.Withdraw() : std::nullopt) {
    setup.unknown_writes.Add(*id, "");
    failure = {FailureKind::kUnknownOutcome, WithWriteId(kInterrupted, *id)};
  }
  return CallErrors(setup.is_write).ErrorOf(failure);
}

// An interrupt check may run a signal handler for any length of time. The sender leaves the
// transport for it, so that another thread does the group's I/O meanwhile.
bool CallGrouper::Caller::SendGroup() {
  const Setup& setup = grouper_.setup_;
  std::function<void()> start = [this, &setup] {
    setup.start(std::move(group_->parts), {group_, &group_->ticket},
                [&grouper = grouper_, group = group_](GroupReply reply) {
                  grouper.Settle(*group, std::move(reply));
                });
  };
  while (!setup.dependencies.transport->Await(group_->sender, start, [] { return true; })) {
    start = [] {};
    const bool is_interrupted = grouper_.IsInterrupted();
    if (!setup.is_write && (is_interrupted || IsDelayedByKey()) && !grouper_.mark_.is_inherited()) {
      grouper_.Settle(*group_, {});
    }
    if (is_interrupted) {
      return false;
    }
  }
  return true;
}

// The probe is a read without keys, so a slow link or member delays it as much as the group. The
// margin covers a member that answers both at once after a stall.
bool CallGrouper::Caller::IsDelayedByKey() {
  if (time_spent() >= kSlowTime && !std::exchange(group_->has_probe, true)) {
    grouper_.setup_.start("", nullptr, [&grouper = grouper_, group = group_](const GroupReply&) {
      group->probe_ended_at = grouper.Now();
    });
  }
  return group_->probe_ended_at.load() <= grouper_.Now() - kSlowTime / 2;
}

bool CallGrouper::Caller::SleepUntilReply() const {
  const bool has_check = grouper_.setup_.is_interrupted != nullptr;
  while (!group_->replied.Wait(has_check ? std::optional(kInterruptCheckInterval) : std::nullopt)) {
    if (grouper_.IsInterrupted()) {
      return false;
    }
  }
  return true;
}

// If the check forks, no thread of the child serves the group.
bool CallGrouper::IsInterrupted() const {
  return (setup_.is_interrupted != nullptr && setup_.is_interrupted()) || mark_.is_inherited();
}

// With half of the callers, one group can gather while the other half waits for its reply.
bool CallGrouper::IsLargeEnough(std::size_t size) const { return size > 0 && size >= callers_ / 2; }

void CallGrouper::SealWhenDue(Group& group, Time latest) {
  for (Time now = Now(); now < latest && !group.due.Wait(latest - now);) {
    now = Now();
  }
  const MutexLock lock(mutex_);
  Seal(group);
}

void CallGrouper::Seal(const Group& group) {
  if (open_.get() == &group) {
    open_.reset();
    open_size_ = 0;
  }
}

void CallGrouper::Settle(Group& group, GroupReply reply) {
  if (group.is_settled.exchange(true)) {
    return;
  }
  if (!reply.outcome) {
    Pause();
  }
  group.reply = std::move(reply);
  group.replied.Set();
  setup_.dependencies.transport->Notify(group.sender);
}

void CallGrouper::OnCallerLeft() {
  --callers_;
  if (!IsLargeEnough(open_size_) || mark_.is_inherited()) {
    return;
  }
  std::shared_ptr<Group> open;
  {
    const MutexLock lock(mutex_);
    open = open_;
  }
  if (open != nullptr) {
    open->due.Set();
  }
}

}  // namespace firn::client
