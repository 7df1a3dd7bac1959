// SPDX-License-Identifier: Apache-2.0
//
// What a client has seen of one address, and the pure rules that compare addresses. A probe is a
// GetStatus for which no call waits.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "client/calls/transport.h"

namespace firn::client {

// Probes of one address are at least this far apart, unless they measure its distance.
inline constexpr std::chrono::milliseconds kProbeInterval{100};
// A name moves to its next address only after failing for longer than an election, which a healthy
// member fails too. With servers of 0.5.0, the move loses that member's snapshots.
inline constexpr std::chrono::seconds kFailingTimeMax{2};

struct KnownAddress {
  using Time = std::chrono::nanoseconds;

  bool works() const { return has_answered && !is_down; }
  bool leads() const { return leader_id != 0 && leader_id == node_id; }

  std::string address;
  bool is_named = false;  // By the user. Otherwise a member has advertised it.
  bool has_answered = false;
  bool is_down = false;          // The last request got no answer from the client's cluster.
  bool is_avoided = false;       // It has failed a call, although its status may look well.
  bool has_failed_read = false;  // A write may have failed only because of the leader.
  bool is_shared = false;        // Different members have answered here, as behind a load balancer.
  std::optional<Time> failing_since{};  // Its first failure since it last served or moved.
  Time failed_at = Time::min();         // When it had last failed for kFailingTimeMax.

  // From its last status; see Routes.
  bool is_direct = false;
  std::uint64_t cluster_id = 0;
  std::uint64_t node_id = 0;
  std::uint64_t leader_id = 0;
  std::uint64_t term = 0;

  bool has_probe_in_flight = false;
  std::optional<Time> probed_at{};          // When the last probe was sent.
  std::optional<Time> answered_probe_at{};  // When the last probe that got a status was sent.
  std::optional<Time> silent_since{};       // When the first probe after that one was sent.
  Time round_trip = Time::max();            // The shortest of the samples.
  int samples = 0;
};

// Whether the attempt shows that a running member of the client's cluster is at its address.
bool IsMembersAnswer(const Attempt& attempt);

// The order in which a call tries addresses when it knows no leader.
enum class AddressRank : std::uint8_t { kWorks, kMayWork, kUnproven };
AddressRank RankOf(const KnownAddress& known);

// The first sample of a round trip includes the handshakes.
inline constexpr int kSamplesMin = 2;
// Returns how many samples of both round trips decide whether reads go to `other`.
int SamplesNeeded(const KnownAddress& other, const KnownAddress& current);
bool IsClearlyNearer(const KnownAddress& other, const KnownAddress& current);

// Returns how long an attempt may go unanswered before the client starts to probe.
// `timeouts` counts the call's earlier attempts that have timed out.
std::chrono::milliseconds PatienceWith(const KnownAddress& known, std::size_t request_bytes,
                                       int timeouts);

struct Leadership {
  std::uint64_t leader_id = 0;
  std::uint64_t term = 0;
  // When the client saw that this term had replaced another.
  std::chrono::nanoseconds changed_at = std::chrono::nanoseconds::min();
};

enum class OverdueVerdict : std::uint8_t {
  kKeepWaiting,
  kLeaderChanged,
  kOvertaken,
  kShortcutFailed
};

// Decides whether to give up an unanswered attempt that was sent to `target`, which is among `all`.
// `bypassed` is null unless the attempt is a read that has avoided that address for a nearer one.
OverdueVerdict JudgeOverdue(const KnownAddress& target, const KnownAddress* bypassed,
                            std::chrono::nanoseconds sent_at, std::span<const KnownAddress> all,
                            const Leadership& leadership);

}  // namespace firn::client
