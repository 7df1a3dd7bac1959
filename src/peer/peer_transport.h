// SPDX-License-Identifier: Apache-2.0
//
// The transport between cluster nodes: framed messages over TCP or Unix sockets, with optional
// mutual TLS (docs/internals/protocol/peer.md). Each node dials every other member, once for data
// and once for control messages. It sends on the connections it dialled, and reads from those it
// accepted. Messages to an unreachable or slow peer are dropped. Each peer's queue is bounded in
// bytes, so a stalled peer delays no other.
//
// Thread-safe. Send writes to the socket on the calling thread and never blocks: at the end of the
// caller's DeferralScope, which may outlive the transport, or at once without a scope. Large
// amounts and all other I/O run on one dedicated thread, and TLS handshakes on another.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "env/owned_lane.h"
#include "env/thread_scheduler.h"
#include "firn/result.h"
#include "net/local_callers.h"
#include "net/name_resolver.h"
#include "net/tls_credentials.h"
#include "peer/peer_call.h"
#include "peer/peer_statistics.h"
#include "raft/types.h"
#include "replica/types/identity.h"
#include "replica/types/member_claim.h"
#include "replica/types/member_reach.h"
#include "replica/types/peer_message.h"

namespace firn {

struct PeerTransportConfig {
  std::string listen = "127.0.0.1:0";  // A list for BoundEndpoints. A URL's scheme decides on TLS.
  std::string advertise;  // The address peers dial; defaults to the bound one. See `Hello`.
  bool advertises_membership = false;  // Its address in SetMembers replaces `advertise`.
  Identity identity;                   // Member::directory is FormatId(identity.directory).
  // Every node's certificate must name the host of its address and chain to the CA. The caller
  // refreshes the credentials.
  net::TlsCredentials tls;
  // Decides on diallers without a verified certificate. If null, all of them are trusted.
  std::shared_ptr<const net::LocalCallers> local_callers;
  // The advertised address accepts no TLS, and only peers that require TLS are dialled with it.
  bool listens_in_plaintext = false;
  net::NameResolver* resolver = &net::NameResolver::System();
  std::shared_ptr<Scheduler> scheduler = MakeThreadScheduler(1);  // Must have real threads.

  std::size_t frame_bytes_max = std::size_t{192} << 20;  // A batch may have 128 MiB.
  // Queue limits per peer, for Raft messages and for all others.
  std::size_t urgent_bytes_max = std::size_t{16} << 20;
  std::size_t bulk_bytes_max = std::size_t{8} << 20;
  std::size_t connections_max = 64;  // Accepted and open.
  std::size_t handshakes_max = 32;   // Accepted, not open yet. The oldest is evicted.

  std::chrono::milliseconds handshake_timeout{5'000};  // From the first packet to the answer.
  std::chrono::milliseconds heartbeat{1'000};          // Interval on an idle connection.
  std::chrono::milliseconds silence_max{4'000};        // Idle timeout; may take twice as long.
  std::chrono::milliseconds stall_max{8'000};          // Timeout for a peer that stops reading.
  std::chrono::milliseconds redial_min{20};            // Doubles with each failure, with jitter.
  std::chrono::milliseconds redial_max{1'000};
  // The longest pause between attempts to reach a peer that is down. A node that has lost its disk
  // relies on it to notice its cluster (docs/internals/decisions/0027-cluster-bootstrap.md). A
  // connection that lasts this long resets the backoff.
  std::chrono::milliseconds connect_interval{60};
  std::chrono::milliseconds accept_pause{100};  // After a failed accept.

  std::uint64_t seed = 0;  // For jitter; 0 picks a random seed.
  // Optional logger. `is_refusal` marks a failed handshake that an operator must fix. Called on the
  // transport's thread or from Listen; must be quick.
  std::function<void(const std::string& line, bool is_refusal)> log;
};

// Called on the transport's thread; must be quick.
struct PeerEvents {
  // The messages of one read share a DeferralScope. Its work may call anything but Stop.
  std::function<void(NodeId from, PeerMessageKind kind, std::string bytes)> receive;
  // The peer is probably down: a dial failed, or it stopped reading. Messages to it were dropped.
  std::function<void(NodeId)> unreachable;
  // Recent messages to this peer may have been lost, to a reset or a full queue.
  std::function<void(NodeId)> lost = [](NodeId) {};
  // Another kLinkProgressBytes have arrived from this peer, perhaps within one message.
  std::function<void(NodeId)> progressed = [](NodeId) {};
  std::function<void(const MemberClaim&)> claimed = nullptr;  // May be null.
  // A node has dialled from an address that the member list does not have for it. It is refused
  // until Approve, unless this is null.
  std::function<void(NodeId, const std::string& address)> unregistered = nullptr;
  // TLS failed before a dialler could say who it is. The text has its address and the cause.
  std::function<void(const std::string&)> tls_failed = [](const std::string&) {};
  // Returns false if the request is malformed. If null, calls are refused.
  std::function<bool(const PeerCall&)> call = nullptr;
};

// Declared only, to keep Asio out of this header.
struct TransportCore;
class PeerAcceptor;
class PeerLink;

class PeerTransport final : public PeerSender {
 public:
  // Binds the port; connections queue until Start. kInvalidArgument for an invalid address or
  // limit; kIo if the port is in use or a TLS file is unusable.
  static Result<std::unique_ptr<PeerTransport>> Listen(PeerTransportConfig config);
  // Calls Stop.
  ~PeerTransport() override;
  PeerTransport(const PeerTransport&) = delete;
  PeerTransport& operator=(const PeerTransport&) = delete;

  // See BoundEndpoints::address.
  std::string address() const;
  bool has_tls() const;  // Whether the port requires it.

  // Starts accepting and dialling. Call once. Messages sent earlier are queued.
  void Start(PeerEvents events);
  // Closes all connections. Once it returns, no events fire and nothing is sent. Waits for a
  // running handler, so it must not be called from a handler.
  void Stop();

  void Send(const RaftMessage& message) override;
  void Send(const PeerMessage& message) override;
  // Connected non-members that advertised an address are reachable too: a node that was down for a
  // long time must be able to answer a leader it does not know.
  void SetMembers(const std::map<NodeId, Member>& members) override;

  // Sets a fallback address for a member. The handshake still verifies its identity. One that
  // is not listed is dialled until the next SetMembers, so that it learns this node's address.
  void Suggest(NodeId member, const std::string& address);

  // See PeerEvents::unregistered. Holds until that node connects from its registered address.
  void Approve(NodeId node, const std::string& address);

  // Measures the round-trip time to each connected peer.
  void Ping();

  PeerTransportStatistics Statistics() const;
  PeerReach ReachOf(NodeId peer) const;

 private:
  explicit PeerTransport(PeerTransportConfig config);

  void Send(NodeId to, PeerMessageKind kind, SendClass send_class, std::string_view bytes);
  void OnPing(NodeId from, std::string payload);
  void Drop(DropCause cause);
  void ReportLosses();
  bool IsPeer(NodeId id, const Member& member) const;
  void OnPeer(NodeId peer);
  // Keeps exactly one link to each peer that can be dialled.
  void ReconcileLinks();

  const std::unique_ptr<TransportCore> core_;
  const std::unique_ptr<PeerAcceptor> acceptor_;
  std::map<NodeId, std::shared_ptr<PeerLink>> links_;
  std::map<NodeId, std::string> suggested_;  // Addresses of members that are not listed.
  std::atomic<bool> has_stopped_ = false;
  std::unique_ptr<OwnedLane> lane_;  // Runs `core_->io`. Null unless started.
};

}  // namespace firn
