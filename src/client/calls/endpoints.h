// SPDX-License-Identifier: Apache-2.0
//
// Picks the next node to try: the presumed leader, or round robin if there is none. The leader need
// not be one of the configured addresses. Not thread-safe: the client's mutex guards it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace firn::client {

class Endpoints {
 public:
  // Requires at least one address. They are tried in order.
  explicit Endpoints(std::vector<std::string> addresses) : addresses_(std::move(addresses)) {}

  const std::string& Next() const { return leader_.empty() ? addresses_[turn_] : leader_; }
  const std::string& leader() const { return leader_; }  // Empty if unknown.
  const std::vector<std::string>& addresses() const { return addresses_; }

  void SetAddresses(std::vector<std::string> addresses) {
    addresses_ = std::move(addresses);
    turn_ %= addresses_.size();
  }
  void SetLeader(std::string address) { leader_ = std::move(address); }
  // Sticks with a node that responded successfully, unless a leader is known.
  void OnSuccess(const std::string& address) {
    if (leader_.empty()) {
      leader_ = address;
    }
  }
  // Advances only if the failed node is the current one, so that many calls failing together
  // advance by a single node.
  void OnFailure(const std::string& address) {
    if (address == leader_) {
      leader_.clear();
      if (addresses_[turn_] != address) {
        return;
      }
    }
    if (addresses_[turn_] == address) {
      turn_ = (turn_ + 1) % addresses_.size();
    }
  }

  // Record whether a node was reachable, in the order the results arrive.
  void MarkReachable() { unreachable_.clear(); }
  void MarkUnreachable(const std::string& address, std::chrono::nanoseconds now) {
    unreachable_since_ = unreachable_.empty() ? now : unreachable_since_;
    unreachable_.insert(address);
  }
  // Returns how long `address` has been unreachable, or all endpoints if it is empty.
  std::chrono::nanoseconds UnreachableFor(const std::string& address,
                                          std::chrono::nanoseconds now) const {
    const auto is_unreachable = [this](const std::string& known) {
      return unreachable_.contains(known);
    };
    const bool all_down = address.empty()
                              ? std::all_of(addresses_.begin(), addresses_.end(), is_unreachable)
                              : is_unreachable(address);
    return all_down ? now - unreachable_since_ : std::chrono::nanoseconds(0);
  }

 private:
  std::vector<std::string> addresses_;
  std::size_t turn_ = 0;
  std::string leader_;
  std::set<std::string> unreachable_;
  std::chrono::nanoseconds unreachable_since_{0};
};

}  // namespace firn::client
