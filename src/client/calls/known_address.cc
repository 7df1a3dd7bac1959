// SPDX-License-Identifier: Apache-2.0
#include "client/calls/known_address.h"

#include <algorithm>

namespace firn::client {

// The statuses that lack a reason here are those of a proxy or the transport when the node is gone.
bool IsMembersAnswer(const Attempt& attempt) {
  using enum rpc::RpcCode;
  const Reason reason = attempt.detail.reason;
  if (!attempt.was_sent || attempt.detail.foreign_cluster != 0 || reason == Reason::kDraining ||
      reason == Reason::kNodeStopped) {
    return false;
  }
  const rpc::RpcCode code = attempt.code;
  return reason != Reason::kUnspecified ||
         (code != kUnavailable && code != kDeadlineExceeded && code != kCancelled &&
          code != kInternal && code != kUnknown);
}

// An advertised address may lie in a private network that drops the client's packets, and each
// attempt there would cost a second. So it gets no call until a probe has had an answer. The user's
// own addresses need no such proof, but they too wait while another address works.
AddressRank RankOf(const KnownAddress& known) {
  if (known.works()) {
    return AddressRank::kWorks;
  }
  return known.is_named || known.has_answered ? AddressRank::kMayWork : AddressRank::kUnproven;
}

// A follower must ask the leader before it answers, which the leader would spare. That pays only if
// the leader is in another zone. Both margins keep the jitter of one machine or rack from deciding.
bool IsClearlyNearer(const KnownAddress& other, const KnownAddress& current) {
  constexpr int kFactor = 3;
  constexpr std::chrono::microseconds kGainMin{500};
  return other.samples > 0 && current.samples > 0 &&
         other.round_trip <= current.round_trip / kFactor &&
         current.round_trip - other.round_trip >= kGainMin;
}

// A busy moment can spoil a sample, so it takes more evidence to move the reads than to leave them.
int SamplesNeeded(const KnownAddress& other, const KnownAddress& current) {
  return IsClearlyNearer(other, current) ? 3 * kSamplesMin : kSamplesMin;
}

// The least is half the default election timeout. A healthy call takes up to three round trips.
// A tunnel accepts an upload at once and passes it on slowly, with the probe behind it, so that the
// member seems silent. Hence the time for the bytes, and twice as much after each timeout.
std::chrono::milliseconds PatienceWith(const KnownAddress& known, std::size_t request_bytes,
                                       int timeouts) {
  using std::chrono::milliseconds;
  constexpr milliseconds kPatienceMin{250};
  constexpr std::size_t kSlowBytesPerMillisecond = 100;
  constexpr int kGrowthStepsMax = 10;
  const milliseconds trips =
      known.samples == 0 ? milliseconds(0) : std::chrono::ceil<milliseconds>(4 * known.round_trip);
  const milliseconds upload(request_bytes / kSlowBytesPerMillisecond);
  return (std::max(kPatienceMin, trips) + upload) * (1 << std::min(timeouts, kGrowthStepsMax));
}

// Time alone cannot tell a slow member from a dead one, so an attempt ends early only if the call
// has something better to try:
//
// - Another member has been elected since the attempt began. The attempt is stuck at the old
//   leader, or at a follower that waits for it.
// - The target does not even answer a probe, while a much later probe elsewhere has found a cluster
//   that is led by another member. As long as the others name the target, no other can serve.
// - A read has gone to a nearer member only to save time, and the usual address has answered a
//   later probe. A member that is cut off from its peers answers probes too, but holds each read.
OverdueVerdict JudgeOverdue(const KnownAddress& target, const KnownAddress* bypassed,
                            std::chrono::nanoseconds sent_at, std::span<const KnownAddress> all,
                            const Leadership& leadership) {
  if (leadership.changed_at > sent_at && leadership.leader_id != target.node_id) {
    return OverdueVerdict::kLeaderChanged;
  }
  if (bypassed != nullptr && bypassed->works() && bypassed->leader_id != 0 &&
      bypassed->answered_probe_at > sent_at) {
    return OverdueVerdict::kShortcutFailed;
  }
  const auto has_overtaken = [&target](const KnownAddress& other) {
    return other.works() && other.leader_id != 0 && other.leader_id != target.node_id &&
           other.answered_probe_at >= *target.silent_since + kProbeInterval;
  };
  return target.silent_since && std::ranges::any_of(all, has_overtaken)
             ? OverdueVerdict::kOvertaken
             : OverdueVerdict::kKeepWaiting;
}

}  // namespace firn::client
