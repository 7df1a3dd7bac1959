// SPDX-License-Identifier: Apache-2.0
//
// Decides when a client stops following redirects, and lets followers forward its requests: if the
// cluster keeps a leader that this client cannot reach. Not thread-safe.
#pragma once

#include <chrono>
#include <string>

namespace firn::client {

class Forwarding {
 public:
  bool IsOn(std::chrono::nanoseconds now) const { return is_forced_ || now < until_; }
  void Force(bool is_forced) { is_forced_ = is_forced; }

  void OnRedirect(const std::string& leader, std::chrono::nanoseconds now) {
    if (leader != leader_) {
      leader_ = leader;
      is_unreachable_ = false;
    } else if (is_unreachable_ && has_new_failure_ && now - unreachable_since_ >= kElectionMax) {
      until_ = now + kPeriod;
    }
    has_new_failure_ = false;
  }
  void OnAttempt(const std::string& address, bool was_sent, std::chrono::nanoseconds began) {
    if (address == leader_) {
      unreachable_since_ = is_unreachable_ ? unreachable_since_ : began;
      is_unreachable_ = has_new_failure_ = !was_sent;
    }
  }

 private:
  static constexpr std::chrono::seconds kElectionMax{3};  // A dead leader is replaced sooner.
  static constexpr std::chrono::seconds kPeriod{30};      // Then the leader gets one more attempt.

  bool is_forced_ = false;
  std::chrono::nanoseconds until_ = std::chrono::nanoseconds::min();
  std::string leader_;  // The target of the last redirect.
  bool is_unreachable_ = false;
  bool has_new_failure_ = false;
  std::chrono::nanoseconds unreachable_since_{0};
};

}  // namespace firn::client
