// SPDX-License-Identifier: Apache-2.0
//
// Nodes that record their transport's events, and handshakes by hand for violating the protocol.
// Waits have no timeout of their own.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "net/socket_testing.h"
#include "peer/peer_transport.h"

namespace firn {

inline constexpr NodeId kOne{1};
inline constexpr NodeId kTwo{2};
inline constexpr NodeId kThree{3};

inline constexpr std::uint64_t kTestCluster = 0xC0FFEE;
// Bounds the memory of a test that keeps sending while it waits for an event that never comes.
inline constexpr std::size_t kReceivedMax = 1'000'000;

inline Identity TestIdentity(std::uint64_t node) {
  return {.cluster = kTestCluster, .node = {node}, .directory = 0xD0 + node};
}

struct Received {
  NodeId from;
  PeerMessageKind kind{};
  std::string bytes;

  friend bool operator==(const Received&, const Received&) = default;
};

// A transport and the events it has reported.
class TestNode {
 public:
  // Short backoffs keep the tests fast.
  static PeerTransportConfig Config(std::uint64_t node) {
    PeerTransportConfig config;
    config.identity = TestIdentity(node);
    config.redial_min = std::chrono::milliseconds(1);
    config.redial_max = std::chrono::milliseconds(4);
    return config;
  }

  explicit TestNode(PeerTransportConfig config) : identity_(config.identity) {
    config.log = [this](const std::string& line, bool is_refusal) {
      Note([&] { log_ += (is_refusal ? "refusal: " : "") + line + "\n"; });
    };
    transport_ = PeerTransport::Listen(std::move(config)).value();
    transport_->Start({.receive =
                           [this](NodeId from, PeerMessageKind kind, std::string bytes) {
                             Note([&] {
                               received_.push_back({from, kind, std::move(bytes)});
                               FIRN_CHECK(received_.size() < kReceivedMax, received_.size());
                             });
                           },
                       .unreachable = [this](NodeId peer) { Note([&] { ++unreachable_[peer]; }); },
                       .lost = [this](NodeId peer) { Note([&] { ++lost_[peer]; }); },
                       .progressed = [this](NodeId) { Note([&] { ++progress_reports_; }); },
                       .claimed =
                           [this](const MemberClaim& claim) {
                             Note([&] { log_ += "claimed by " + claim.Describe() + "\n"; });
                           }});
  }
  explicit TestNode(std::uint64_t node) : TestNode(Config(node)) {}
  ~TestNode() { transport_ = nullptr; }

  PeerTransport& transport() { return *transport_; }
  NodeId id() const { return identity_.node; }
  Member member() const {
    return {.directory = FormatId(identity_.directory),
            .peer_address = transport_->address(),
            .client_address = {}};
  }
  PeerTransportStatistics statistics() const { return transport_->Statistics(); }

  void Send(NodeId to, PeerMessageKind kind, std::string bytes) {
    transport_->Send(PeerMessage{.kind = kind, .to = to, .bytes = std::move(bytes)});
  }

  // Waits for the next message.
  Received Take() {
    Await([&]() FIRN_REQUIRES(mutex_) { return !received_.empty(); });
    MutexLock lock(mutex_);
    Received taken = std::move(received_.front());
    received_.pop_front();
    return taken;
  }
  bool has_received() {
    MutexLock lock(mutex_);
    return !received_.empty();
  }
  void AwaitLog(const std::string& part) {
    Await([&]() FIRN_REQUIRES(mutex_) { return log_.contains(part); });
  }
  void AwaitUnreachable(NodeId peer) {
    Await([&]() FIRN_REQUIRES(mutex_) { return unreachable_[peer] > 0; });
  }
  bool was_unreachable(NodeId peer) {
    MutexLock lock(mutex_);
    return unreachable_[peer] > 0;
  }
  int progress_reports() {
    MutexLock lock(mutex_);
    return progress_reports_;
  }
  void AwaitLosses(NodeId peer, int count) {
    Await([&]() FIRN_REQUIRES(mutex_) { return lost_[peer] >= count; });
  }

 private:
  template <typename Change>
  void Note(const Change& change) {
    MutexLock lock(mutex_);
    change();
    changed_.NotifyAll();
  }
  template <typename Predicate>
  void Await(const Predicate& predicate) {
    MutexLock lock(mutex_);
    while (!predicate()) {
      changed_.Wait(mutex_);
    }
  }

  const Identity identity_;
  Mutex mutex_;
  ConditionVariable changed_;
  std::deque<Received> received_;
  std::string log_;
  std::map<NodeId, int> unreachable_;
  std::map<NodeId, int> lost_;
  int progress_reports_ = 0;
  std::unique_ptr<PeerTransport> transport_;
};

// Gives every node the full membership.
inline void Introduce(const std::vector<TestNode*>& nodes) {
  std::map<NodeId, Member> members;
  for (const TestNode* node : nodes) {
    members[node->id()] = node->member();
  }
  for (TestNode* node : nodes) {
    node->transport().SetMembers(members);
  }
}

// The hello that `node` sends to `to`.
inline Hello TestHello(std::uint64_t node, std::uint64_t to) {
  return {.cluster = kTestCluster,
          .from = {node},
          .directory = FormatId(TestIdentity(node).directory),
          .address = {},
          .to = {to},
          .to_directory = {},
          .to_member = true};
}

// Returns nothing if the connection closes without an answer.
inline std::optional<Answer> ReadAnswer(const net::RawSocket& socket) {
  const Result<Preamble> preamble = DecodePreamble(socket.Read(kPreambleBytes));
  if (!preamble) {
    return std::nullopt;
  }
  return DecodeAnswer(socket.Read(preamble->body_bytes)).value();
}

// Connects to `node` and completes the handshake as node `from`.
inline net::RawSocket ConnectAs(std::uint64_t from, TestNode& node,
                                PeerChannel channel = PeerChannel::kData) {
  net::RawSocket socket = net::RawSocket::Connect(node.transport().address());
  Hello hello = TestHello(from, node.id().value);
  hello.channel = channel;
  EXPECT_TRUE(socket.Write(Encode(hello)));
  const std::optional<Answer> answer = ReadAnswer(socket);
  EXPECT_TRUE(answer && !answer->refused);
  return socket;
}

// Accepts the next connection of this channel, and answers its hello as node `as`.
inline net::RawSocket AcceptAs(std::uint64_t as, const net::RawSocket& listener,
                               PeerChannel channel = PeerChannel::kData,
                               const std::optional<Refused>& refused = std::nullopt) {
  for (;;) {
    net::RawSocket socket = listener.Accept();
    const Result<Preamble> preamble = DecodePreamble(socket.Read(kPreambleBytes));
    if (!preamble) {
      continue;  // The dialler gave up on it.
    }
    const Hello hello = DecodeHello(socket.Read(preamble->body_bytes)).value();
    if (hello.channel == channel) {
      EXPECT_TRUE(socket.Write(Encode(refused ? RejectHello(TestIdentity(as), *refused)
                                              : CheckHello(hello, TestIdentity(as), ""))));
      return socket;
    }
  }
}

}  // namespace firn
