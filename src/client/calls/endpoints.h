// SPDX-License-Identifier: Apache-2.0
//
// Picks the address for each attempt: the presumed leader, a clearly nearer member for a read, or
// the next in turn. An address that has never answered displaces none that has. It is probed in the
// background instead, while followers forward the writes.
//
// This class does no I/O. The caller must send the probes that a method returns, and report their
// ends. Not thread-safe: the client's mutex guards it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/calls/forwarding.h"
#include "client/calls/known_address.h"
#include "client/calls/routes.h"

namespace firn::client {

class Endpoints {
 public:
  using Time = std::chrono::nanoseconds;
  using Probes = std::vector<std::string>;

  // Requires at least one address. A client that cannot probe tries them in order, and follows
  // every redirect.
  Endpoints(const std::vector<std::string>& named, bool can_probe);

  const std::string& Next() const { return leader_.empty() ? addresses_[Turn()] : leader_; }
  const std::string& NextForRead() const { return nearest_.empty() ? Next() : nearest_; }
  // Whether a follower should forward a write, because its redirect would be of no use.
  bool ShouldForward(Time now) const;
  // Whether a call that has tried these addresses has another besides `current`.
  bool HasUntried(const std::string& current, const std::set<std::string>& tried) const;
  // Whether Next() is the leader's own address, by its last status.
  bool IsAtLeader() const;
  const KnownAddress* Find(const std::string& address) const;  // Null if unknown.
  const std::string& leader() const { return leader_; }        // Empty if unknown.
  const std::vector<std::string>& addresses() const { return addresses_; }

  void SetRoutes(const Routes& routes, Time now);
  void MoveToCluster(std::uint64_t cluster_id, const std::string& address);
  // Finds the leader and the nearest member, unless the last survey is recent.
  Probes Survey(Time now);
  // `routes` is empty if the probe got no status.
  Probes OnProbeEnded(const std::string& address, const Attempt& attempt,
                      const std::optional<Routes>& routes, Time now);

  // Must see every attempt, in the order in which they end.
  void OnAttempt(const std::string& address, const Attempt& attempt, Time now);
  // Sticks with a node that responded successfully, unless a leader is known.
  void OnSuccess(const std::string& address);
  // A client that only waits for changes gets no redirect, and its member may stop without a word
  // when it is removed. So it keeps asking for the members.
  Probes OnLongPoll(const std::string& address, Time now);
  // Advances only if the failed node is the current one, so that many calls failing together
  // advance by a single node.
  Probes OnFailure(const std::string& address, bool is_read, Time now);
  // With `needs_leader`, no follower would forward the call.
  Probes OnRedirect(const std::string& address, const std::string& leader, bool needs_leader,
                    Time now);
  // Call this repeatedly while an attempt is overdue. Returns nullopt if it should end now.
  // `is_shortcut` says that it went to NextForRead() instead of Next().
  std::optional<Probes> OnOverdue(const std::string& address, bool is_shortcut, Time sent_at,
                                  Time now);

  // Returns how long `address` has been unreachable, or all that may work if it is empty.
  Time UnreachableFor(const std::string& address, Time now) const;

 private:
  KnownAddress* Edit(const std::string& address);
  std::size_t Turn() const;
  bool MayPrefer(const KnownAddress& known) const;
  bool HasChoice() const;
  const KnownAddress* FindLeader() const;
  void SetAddresses(const std::vector<std::string>& addresses);
  void AddAddresses(const std::vector<std::string>& addresses);
  void SetCluster(std::uint64_t cluster_id);
  void OnStatus(const Routes& routes, bool lists_members, Time now);
  void ForgetFailures();
  void ChooseNearest(Time now, Probes& probes);
  // Adds a probe, unless one is in flight or was sent within `interval`.
  void AddProbe(KnownAddress& known, Time interval, Time now, Probes& probes) const;

  const bool can_probe_;
  std::vector<std::string> addresses_;
  std::vector<KnownAddress> known_;  // In the same order.
  std::size_t turn_ = 0;
  std::string leader_;   // It need not be among the addresses.
  std::string nearest_;  // Empty unless it is clearly nearer than Next().
  Forwarding forwarding_;
  std::uint64_t cluster_id_ = 0;  // 0 until the address in use has returned a status.
  bool is_direct_ = false;        // By that status.
  Leadership leadership_;
  std::set<std::string> unreachable_;  // Since any node was last reached.
  Time unreachable_since_{0};
};

}  // namespace firn::client
