// SPDX-License-Identifier: Apache-2.0
//
// What the parts of the membership machine share. A part emits an action together with its next
// step, which runs when the outcome arrives as an event.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/membership/actions.h"
#include "cluster/membership/events.h"
#include "cluster/membership/membership_settings.h"

namespace firn::cluster {

// How often a part looks at the replica's status while the startup or a caller waits for it.
inline constexpr std::chrono::milliseconds kStatusInterval{10};
// The delay between attempts that nobody waits for.
inline constexpr std::chrono::milliseconds kRetryInterval{200};

using NextStep = std::function<void()>;
using OnChange = std::function<void(const MembershipReply&)>;

class MachineContext {
 public:
  MachineContext(MembershipSettings with, StoredMembership found)
      : settings(std::move(with)), stored(std::move(found)) {}

  void Emit(Action::What what);
  template <typename Value>
  void Await(Action::What what, const std::function<void(const Value&)>& next) {
    Expect(std::move(what),
           [next](const ActionOutcome& outcome) { next(std::get<Value>(outcome)); });
  }
  // For an action without which the node cannot start.
  void Require(Action::What what, const NextStep& next);
  // For a file without which the node goes on all the same. A failure is logged.
  void Record(const action::StoreFile& file, const NextStep& next);
  void After(std::chrono::nanoseconds delay, NextStep next);

  // Makes the calls one by one, for as long as `goes_on` returns true.
  struct Round {
    std::vector<Call> calls;
    std::function<bool(std::size_t call, const Result<PeerReply>&)> goes_on;
    NextStep next;
  };
  void CallInTurn(const Round& round, std::size_t first = 0);

  // Both report the progress, unless its phase is final.
  void Enter(Phase phase, const std::string& why = "");
  void Fail(const Error& error);
  // Stops the node for good: it fails now and at every later start.
  void Fence(const std::string& why);
  void Log(net::LogLevel level, std::string_view event,
           std::initializer_list<net::LogField> fields = {});
  // Logs why a change is retried, unless the answer is empty or the same as before.
  void LogRetry(net::LogLevel level, const std::string& answer);
  // Call while the node waits. Logs the reason after five seconds, and repeats it once a minute.
  void WarnOfWait(std::string_view event, const net::LogField& reason);

  const Identity& self() const { return progress.identity; }
  const MemberStatus* own() const;  // Null while the node has no data, and after its removal.
  bool knows_leader() const { return seen.status.raft.leader != NodeId{}; }
  bool is_caught_up() const;
  bool is_sole_voter() const;
  bool has_ended() const { return progress.phase >= Phase::kRemoved; }
  // The client addresses of --join, or of an earlier start that has not finished joining.
  std::vector<std::string> JoinList() const;

  // For MembershipMachine.
  void Complete(const event::Completed& completed);
  void RunDueSteps();
  std::chrono::nanoseconds deadline() const;
  std::vector<Action> TakeActions() { return std::exchange(actions_, {}); }

  MembershipSettings settings;
  StoredMembership stored;
  Observation seen;
  Progress progress;

 private:
  using OnOutcome = std::function<void(const ActionOutcome&)>;
  void Expect(Action::What what, OnOutcome next);

  std::vector<Action> actions_;
  std::uint64_t last_action_ = 0;
  std::map<std::uint64_t, OnOutcome> awaited_;
  std::multimap<std::chrono::nanoseconds, NextStep> timers_;
  std::string last_answer_;
  std::string warning_;
  std::chrono::nanoseconds warned_at_{0};  // Or when the phase began.
};

}  // namespace firn::cluster
