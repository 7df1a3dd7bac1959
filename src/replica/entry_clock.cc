// SPDX-License-Identifier: Apache-2.0
#include "replica/entry_clock.h"

#include <algorithm>

#include "etcd/store.h"

namespace firn {
namespace {

constexpr std::chrono::seconds kConfirmInterval{1};
constexpr std::chrono::seconds kMarkRetryDelay{5};

}  // namespace

LeaderTime EntryClock::ReadForGroup() {
  const Stamp now = stamper_.Next();
  read_era_ = now.era;
  return LeaderTime{.time = now.time, .has_stepped = read_era_ != appended_era_};
}

bool EntryClock::IsCurrent() const {
  return current_at_ && clock_.Now() - *current_at_ <= 2 * kConfirmInterval;
}

bool EntryClock::LacksStampSinceStart() const {
  const Stamp& last = setup_.applier.state().stamp;
  return last.era == 0 || last == stamp_at_start_;
}

std::chrono::milliseconds EntryClock::BehindFor() const {
  if (!has_archive()) {
    return {};
  }
  if (IsCurrent()) {
    return std::chrono::milliseconds(LacksStampSinceStart() ? 1 : 0);
  }
  const auto unconfirmed = std::chrono::ceil<std::chrono::milliseconds>(
      clock_.Now() - current_at_.value_or(started_at_));
  // A restart must not hide how long the member has been away.
  const Stamp& last = setup_.applier.state().stamp;
  return current_at_ || last.era == 0
             ? unconfirmed
             : std::max(unconfirmed, clock_.UnixNow() -
                                         std::chrono::floor<std::chrono::milliseconds>(last.time));
}

void EntryClock::Tick(SequenceNumber latest) {
  if (!has_archive()) {
    return;
  }
  const std::chrono::nanoseconds now = clock_.Now();
  if (std::exchange(latest_, latest) != latest) {
    written_at_ = now;
  }
  if (!is_confirming_ && (!current_at_ || now - *current_at_ >= kConfirmInterval)) {
    Confirm();
  }
  if ((LacksStampSinceStart() || now - written_at_ >= setup_.context.config.mark_interval) &&
      now >= may_mark_at_ && IsCurrent()) {
    may_mark_at_ = now + kMarkRetryDelay;
    Mark([](const CommandReply&) {});
  }
}

// A new leader answers no read before its first entry, and a lost round would delay other reads.
void EntryClock::Confirm() {
  if (setup_.raft.leader == NodeId{} || setup_.applier.state().term != setup_.raft.hard.term) {
    return;
  }
  is_confirming_ = true;
  setup_.read([this, began = clock_.Now()](CommandStatus status) {
    is_confirming_ = false;
    if (status == CommandStatus::kDone) {
      current_at_ = began;
      stamp_at_start_ = stamp_at_start_.value_or(setup_.applier.state().stamp);
    }
  });
}

void EntryClock::Mark(CommandCallback reply) {
  const etcd::StoreState& etcd = setup_.applier.state().etcd;
  setup_.submit({.operations = mark_,
                 .author = {.auth_revision = etcd.auth_enabled ? etcd.auth_revision : 0}},
                NewWaiter(std::move(reply)));
}

}  // namespace firn
