// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/machine_context.h"

#include <algorithm>

#include "base/check.h"
#include "cluster/member/status_queries.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

void MachineContext::Emit(Action::What what) { actions_.push_back({std::move(what)}); }

void MachineContext::Expect(Action::What what, OnOutcome next) {
  actions_.push_back({std::move(what), ++last_action_});
  awaited_[last_action_] = std::move(next);
}

void MachineContext::Require(Action::What what, const NextStep& next) {
  Await<Result<void>>(std::move(what), [this, next](const Result<void>& done) {
    done ? next() : Fail(done.error());
  });
}

void MachineContext::Record(const action::StoreFile& file, const NextStep& next) {
  Await<Result<void>>(file, [this, name = file.name, next](const Result<void>& done) {
    if (!done) {
      Log(net::LogLevel::kWarning, "cannot write a file for the next startup",
          {{"file", std::string(name)}, {"why", done.error().context}});
    }
    next();
  });
}

void MachineContext::After(std::chrono::nanoseconds delay, NextStep next) {
  timers_.emplace(seen.now + delay, std::move(next));
}

void MachineContext::CallInTurn(const Round& round, std::size_t first) {
  if (first == round.calls.size()) {
    return round.next();
  }
  Await<Result<PeerReply>>(round.calls[first], [this, round, first](const auto& reply) {
    round.goes_on(first, reply) ? CallInTurn(round, first + 1) : round.next();
  });
}

void MachineContext::Enter(Phase phase, const std::string& why) {
  if (has_ended() || (phase == progress.phase && why == progress.why)) {
    return;
  }
  if (std::exchange(progress.phase, phase) != phase) {
    warned_at_ = seen.now;
  }
  progress.why = why;
  Emit(progress);
}

void MachineContext::Fail(const Error& error) {
  progress.failure = error;
  Enter(Phase::kFailed, error.context);
}

void MachineContext::Fence(const std::string& why) {
  if (!has_ended() && !std::exchange(stored.fence, why)) {
    Record({kFenceFileName, why},
           [this, why] { Fail(FenceError(why, settings.data, settings.uses_peer_urls)); });
  }
}

void MachineContext::Log(net::LogLevel level, std::string_view event,
                         std::initializer_list<net::LogField> fields) {
  Emit(action::Log{level, net::FormatEvent(event, fields)});
}

void MachineContext::LogRetry(net::LogLevel level, const std::string& answer) {
  if (!answer.empty() && std::exchange(last_answer_, answer) != answer) {
    Log(level, "retrying membership change", {{"answer", answer}});
  }
}

void MachineContext::WarnOfWait(std::string_view event, const net::LogField& reason) {
  if (seen.now - warned_at_ >= std::chrono::seconds(reason.second == warning_ ? 60 : 5)) {
    warned_at_ = seen.now;
    warning_ = reason.second;
    Log(net::LogLevel::kWarning, event, {reason});
  }
}

const MemberStatus* MachineContext::own() const { return FindMember(seen.status, self().node); }

bool MachineContext::is_caught_up() const {
  return own() != nullptr && knows_leader() && !seen.status.is_catching_up;
}

bool MachineContext::is_sole_voter() const {
  return IsVoter(seen.status, self().node) &&
         std::ranges::count(seen.status.members, false, &MemberStatus::is_learner) == 1;
}

std::vector<std::string> MachineContext::JoinList() const {
  const bool resumes = settings.join.empty() && stored.join && !stored.join->has_peer_urls();
  return SplitAddresses(resumes ? stored.join->join_list : settings.join);
}

void MachineContext::Complete(const event::Completed& completed) {
  const auto awaited = awaited_.extract(completed.action);
  FIRN_CHECK(!awaited.empty());
  awaited.mapped()(completed.outcome);
}

void MachineContext::RunDueSteps() {
  while (deadline() <= seen.now) {
    timers_.extract(timers_.begin()).mapped()();
  }
}

std::chrono::nanoseconds MachineContext::deadline() const {
  return timers_.empty() ? std::chrono::nanoseconds::max() : timers_.begin()->first;
}

}  // namespace firn::cluster
