// SPDX-License-Identifier: Apache-2.0
//
// What the peer transport counts, for metrics.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

#include "peer/handshake.h"
#include "raft/types.h"
#include "replica/types/timings.h"

namespace firn {

// Why a message was dropped. Raft and other senders retry as needed.
enum class DropCause : std::uint8_t {
  kUnknownPeer,  // No member has this id and an address.
  kTooLarge,     // Exceeds the frame size limit.
  kUrgentFull,   // The peer is not keeping up.
  kBulkFull,
  kUnreachable,  // Queued for a connection that failed.
};
inline constexpr std::size_t kDropCauseCount = 5;
std::string_view Name(DropCause cause);

// Why an open connection ended.
enum class LossCause : std::uint8_t {
  kClosed,      // By the other side, or by the network.
  kSilent,      // Nothing was received for too long.
  kStalled,     // The other side did not read for too long.
  kMalformed,   // An invalid frame arrived.
  kReplaced,    // The peer reconnected.
  kCrowdedOut,  // A non-member was evicted to make room for a member.
  kNotNeeded,   // The peer was removed or has moved, or this node is stopping.
};
inline constexpr std::size_t kLossCauseCount = 7;
std::string_view Name(LossCause cause);

struct PeerTraffic {
  std::uint64_t bytes_sent = 0;
  std::uint64_t bytes_received = 0;
  std::uint64_t send_failures = 0;     // Failed dials, lost connections and queue overflows.
  std::uint64_t receive_failures = 0;  // Lost connections.
  Histogram::Values round_trips{.bounds = kRoundTripBuckets};
};

struct PeerTransportStatistics {
  // Gauges.
  std::uint64_t outgoing_open = 0;  // Data connections, like `losses`.
  std::uint64_t incoming_open = 0;
  std::uint64_t outgoing_control_open = 0;
  std::uint64_t incoming_control_open = 0;
  std::uint64_t incoming_handshakes = 0;  // Accepted, handshake pending.

  std::uint64_t dials = 0;
  std::uint64_t accepted = 0;
  std::uint64_t accept_failures = 0;  // For example, out of file descriptors.
  std::uint64_t frames_sent = 0;      // Excludes heartbeats.
  std::uint64_t bytes_sent = 0;       // Frames as on the wire, before TLS.
  std::uint64_t frames_received = 0;
  std::uint64_t bytes_received = 0;

  std::array<std::uint64_t, kDropCauseCount> drops{};
  std::array<std::uint64_t, kLossCauseCount> losses{};
  // Failed handshakes, indexed by HandshakeError minus one.
  std::array<std::uint64_t, kHandshakeErrorCount> refused_incoming{};
  std::array<std::uint64_t, kHandshakeErrorCount> refused_outgoing{};
  std::map<NodeId, PeerTraffic> by_peer{};

  std::uint64_t& OutgoingOpen(PeerChannel channel) {
    return channel == PeerChannel::kData ? outgoing_open : outgoing_control_open;
  }
  std::uint64_t& IncomingOpen(PeerChannel channel) {
    return channel == PeerChannel::kData ? incoming_open : incoming_control_open;
  }
  std::uint64_t& Of(DropCause cause) { return drops.at(static_cast<std::size_t>(cause)); }
  std::uint64_t& Of(LossCause cause) { return losses.at(static_cast<std::size_t>(cause)); }
  std::uint64_t& Incoming(HandshakeError why) {
    return refused_incoming.at(static_cast<std::size_t>(why) - 1);
  }
  std::uint64_t& Outgoing(HandshakeError why) {
    return refused_outgoing.at(static_cast<std::size_t>(why) - 1);
  }
};

}  // namespace firn
