// SPDX-License-Identifier: Apache-2.0
//
// The wire between the nodes of a cluster: framed messages over TCP, with mutual TLS where it is
// configured (docs/protocol/peer.md). Each node dials every other member and sends on what it
// dialled; on what it accepted it only reads. A wire may lose messages, and this one does when a
// peer cannot be reached or does not keep up: what waits for a peer is bounded in bytes, and a peer
// that does not read delays nobody else.
//
// One thread of its own does all of it. Thread-safe. Send costs a copy of the message, a checksum
// and a short lock.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/identity.h"
#include "replica/peer/wire.h"
#include "replica/requests.h"

namespace firn {

// --- Peer statistics.
//
// What a peer transport has counted since it began, for metrics.

// Why a message was not sent. Raft and the rest ask again for what they need.
enum class DropCause : std::uint8_t {
  kUnknownPeer,  // No member has this id, or none has an address.
  kTooLarge,     // Above the limit of a frame.
  kUrgentFull,   // The peer takes less than there is to say.
  kBulkFull,
  kUnreachable,  // It waited for a connection that failed or was lost.
};
inline constexpr std::size_t kDropCauseCount = 5;
std::string_view Name(DropCause cause);

// Why a connection that was open is not any more.
enum class LossCause : std::uint8_t {
  kClosed,      // By the other side, or by the network.
  kSilent,      // Nothing came for too long.
  kStalled,     // The other side did not read for too long.
  kMalformed,   // What came is no frame.
  kReplaced,    // The peer dialled anew.
  kCrowdedOut,  // A stranger's, closed to make room for a member.
  kNotNeeded,   // The peer is no member any more, or is found elsewhere; or this node stops.
};
inline constexpr std::size_t kLossCauseCount = 7;
std::string_view Name(LossCause cause);

struct PeerTransportStatistics {
  // As of now.
  std::uint64_t outgoing_open = 0;
  std::uint64_t incoming_open = 0;
  std::uint64_t incoming_handshakes = 0;  // Accepted, but not yet shaken hands with.

  std::uint64_t dials = 0;
  std::uint64_t accepted = 0;
  std::uint64_t accept_failures = 0;  // For want of descriptors, for example.
  std::uint64_t frames_sent = 0;      // Without heartbeats.
  std::uint64_t bytes_sent = 0;       // Frames as on the wire, before TLS.
  std::uint64_t frames_received = 0;
  std::uint64_t bytes_received = 0;

  std::array<std::uint64_t, kDropCauseCount> drops{};
  std::array<std::uint64_t, kLossCauseCount> losses{};
  // Handshakes that failed, by HandshakeError less one.
  std::array<std::uint64_t, kRefusalCount> refused_incoming{};
  std::array<std::uint64_t, kRefusalCount> refused_outgoing{};

  std::uint64_t& Of(DropCause cause) { return drops.at(static_cast<std::size_t>(cause)); }
  std::uint64_t& Of(LossCause cause) { return losses.at(static_cast<std::size_t>(cause)); }
  std::uint64_t& Incoming(HandshakeError why) {
    return refused_incoming.at(static_cast<std::size_t>(why) - 1);
  }
  std::uint64_t& Outgoing(HandshakeError why) {
    return refused_outgoing.at(static_cast<std::size_t>(why) - 1);
  }
};

// --- Reach.
//
// Whether and where peers are found, as the transport sees it, for whoever asks. Thread-safe.

struct PeerReach {
  // It has dialled this node and proved who it is, and that connection is open.
  bool is_heard = false;
  std::string advertised;  // Where it is by what it said then.
  std::string address;     // Where this node has dialled it, while that is open; empty: nowhere.

  bool is_there() const { return is_heard || !address.empty(); }

  friend bool operator==(const PeerReach&, const PeerReach&) = default;
};

class ReachTable {
 public:
  PeerReach Of(NodeId peer) const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const auto found = peers_.find(peer);
    return found == peers_.end() ? PeerReach{} : found->second;
  }
  template <typename Change>
  void Update(NodeId peer, const Change& change) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    change(peers_[peer]);
    if (!peers_[peer].is_there()) {
      peers_.erase(peer);
    }
  }

 private:
  mutable Mutex mutex_;
  std::map<NodeId, PeerReach> peers_ FIRN_GUARDED_BY(mutex_);
};

// --- Peer transport.

// PEM files, read by Listen and by ReadCertificates. The certificate names
// the host of the node's address, and chains to the authority, as those of all other nodes do
// (rpc/tls/certificates.h).
struct PeerTls {
  std::string ca_file;
  std::string certificate_file;
  std::string key_file;
};

struct PeerTransportConfig {
  std::string listen = "127.0.0.1:0";  // "host:port", "[::1]:port"; port 0 takes a free one.
  std::string advertise;       // Where others reach it; empty: what it is bound to. See `Hello`.
  Identity identity;           // A member's directory is FormatId of its identity's.
  std::optional<PeerTls> tls;  // Without, everybody who reaches the port is believed.

  std::size_t frame_bytes_max = std::size_t{192} << 20;  // A batch may have 128 MiB.
  // Of what waits for one peer: messages of Raft, and after them all others.
  std::size_t urgent_bytes_max = std::size_t{16} << 20;
  std::size_t bulk_bytes_max = std::size_t{8} << 20;
  std::size_t connections_max = 64;  // Accepted and open.
  std::size_t handshakes_max = 32;   // Accepted, not open yet. The oldest gives way.

  std::chrono::milliseconds handshake_timeout{5'000};  // From the first packet to the answer.
  std::chrono::milliseconds heartbeat{1'000};          // How often an idle connection says so.
  std::chrono::milliseconds silence_max{4'000};        // After it, to twice it, a peer is dead.
  std::chrono::milliseconds stall_max{8'000};          // So long a peer may take nothing at all.
  std::chrono::milliseconds redial_min{20};            // Doubles with each failure, with jitter.
  std::chrono::milliseconds redial_max{1'000};
  std::chrono::milliseconds accept_pause{100};  // When accepting failed.

  std::uint64_t seed = 0;  // Of jitter; 0: from the system.
  // A line for the log. `is_refusal`: two nodes do not talk, which somebody has to mend. Called in
  // the transport's thread, or in that of Listen; must be short. Null: nobody listens.
  std::function<void(const std::string& line, bool is_refusal)> log;
};

// Called in the transport's thread; must be short.
struct PeerEvents {
  std::function<void(NodeId from, PeerMessageKind kind, std::string bytes)> receive;
  // What was sent to this peer lately may be lost.
  std::function<void(NodeId)> unreachable;
  // A member of another cluster has dialled this node, which it takes for a member of its own. The
  // text says who. May be null.
  std::function<void(const std::string&)> claimed = nullptr;
};

class PeerTransport final : public PeerSender {
 public:
  // Takes the port; others may connect, and wait. kInvalidArgument for an address or limits that
  // make no sense; kIo when the port is taken or a file of TLS cannot be used.
  static Result<std::unique_ptr<PeerTransport>> Listen(PeerTransportConfig config);
  // As Stop.
  ~PeerTransport() override;
  PeerTransport(const PeerTransport&) = delete;
  PeerTransport& operator=(const PeerTransport&) = delete;

  // What it is bound to, "host:port".
  std::string address() const;

  // From now on it accepts and dials. Once. What was sent before waits.
  void Start(PeerEvents events);
  // When it returns no event comes any more, and nothing is sent. Closes all connections. Blocks
  // for the event that is under way, and for the system's lookup of a host name. Not from an event.
  void Stop();

  void Send(const RaftMessage& message) override;
  void Send(const PeerMessage& message) override;
  // Nodes that are not among them, but are connected to this one and have said where they are, can
  // be sent to as well: a node that was away for long has to answer a leader it never heard of.
  void SetMembers(const std::map<NodeId, Member>& members) override;

  // Connections that are made from now on use what is in the files now. As Listen, and then nothing
  // has changed.
  Result<void> ReadCertificates();

  // Where a member may be as well, if it is not at its address. Whoever is there has to prove it.
  void Suggest(NodeId member, const std::string& address);

  PeerTransportStatistics Statistics() const;
  PeerReach ReachOf(NodeId peer) const;

 private:
  class Implementation;
  explicit PeerTransport(std::unique_ptr<Implementation> implementation);
  std::unique_ptr<Implementation> implementation_;
};

}  // namespace firn
