// SPDX-License-Identifier: Apache-2.0
// How a transport handles foreign, wiped and broken nodes, and clients that are not nodes.
#include <gtest/gtest.h>

#include <thread>

#include "base/coding.h"
#include "base/crc.h"
#include "base/wait_testing.h"
#include "limits/limit_testing.h"
#include "peer/frame.h"
#include "peer/peer_testing.h"

namespace firn::peer_hostile_test {
namespace {

constexpr std::chrono::milliseconds kMoment{1};

std::optional<HandshakeError> WhyRefused(TestNode& node, const Hello& hello) {
  const net::RawSocket socket = net::RawSocket::Connect(node.transport().address());
  EXPECT_TRUE(socket.Write(Encode(hello)));
  const std::optional<Answer> answer = ReadAnswer(socket);
  return answer && answer->refused ? std::optional(answer->refused->why) : std::nullopt;
}

TEST(PeerHandshake, KeepsClustersApart) {
  TestNode one(1);
  auto config = TestNode::Config(2);
  config.identity.cluster = 0xBAD;
  TestNode two(config);
  two.transport().SetMembers({{kOne, one.member()}});
  two.AwaitLog(": node 2 belongs to cluster 0000000000000bad, this node to 0000000000c0ffee");
  one.AwaitLog("refused: node 2 belongs to cluster");
  EXPECT_GE(one.statistics().Incoming(HandshakeError::kOtherCluster), 1u);
  EXPECT_GE(two.statistics().Outgoing(HandshakeError::kOtherCluster), 1u);
  EXPECT_EQ(one.statistics().incoming_open, 0u);
}

TEST(PeerHandshake, NoticesAnotherNodeAtTheAddress) {
  TestNode one(1);
  TestNode three(3);
  one.transport().SetMembers({{kTwo, three.member()}});
  one.AwaitLog(": node 2 was expected, but this is node 3");
}

TEST(PeerHandshake, RefusesAWipedNodeUnderItsOldId) {
  TestNode one(1);
  TestNode two(2);
  auto config = TestNode::Config(2);
  config.identity.directory = 0x1234;
  TestNode wiped(config);
  Introduce({&one, &two});
  // The wiped node is rejected both as dialler and as acceptor.
  one.Send(kTwo, PeerMessageKind::kRaft, "x");
  EXPECT_EQ(two.Take().bytes, "x");
  wiped.transport().SetMembers({{kOne, one.member()}});
  wiped.AwaitLog("node 2 is registered with directory 00000000000000d2, not 0000000000001234");

  TestNode three(3);
  Member member = two.member();
  member.peer_address = wiped.transport().address();
  three.transport().SetMembers({{kTwo, member}});
  three.AwaitLog(
      "node 2 was expected to have directory 00000000000000d2, but has 0000000000001234");
}

TEST(PeerHandshake, ClosesWhenTheMembershipLearnsOfAnotherDirectory) {
  TestNode one(1);
  const net::RawSocket socket = ConnectAs(2, one);
  one.transport().SetMembers(
      {{kTwo, {.directory = FormatId(7), .peer_address = {}, .client_address = {}}}});
  socket.AwaitEnd();
  EXPECT_EQ(WhyRefused(one, TestHello(2, 1)), HandshakeError::kSenderDirectory);
}

TEST(PeerHandshake, RejectsADiallerWithItsOwnId) {
  TestNode one(1);
  EXPECT_EQ(WhyRefused(one, TestHello(1, 1)), HandshakeError::kSenderIsSelf);
  EXPECT_EQ(WhyRefused(one, TestHello(0, 1)), HandshakeError::kSenderIsSelf);
}

TEST(PeerHandshake, ReportsAVersionMismatch) {
  TestNode one(1);
  std::string hello = Encode(TestHello(2, 1));
  StoreLittle(hello.data() + 8, std::uint32_t{9});
  const net::RawSocket socket = net::RawSocket::Connect(one.transport().address());
  EXPECT_TRUE(socket.Write(hello));
  const Refused refused = ReadAnswer(socket)->refused.value();
  EXPECT_EQ(refused.why, HandshakeError::kVersion);
  EXPECT_EQ(refused.text, "it speaks version 1, the dialler 9");

  const net::RawSocket listener = net::RawSocket::Listen();
  one.transport().SetMembers(
      {{kTwo, {.directory = {}, .peer_address = listener.address(), .client_address = {}}}});
  const net::RawSocket accepted = listener.Accept();
  EXPECT_TRUE(accepted.Write(hello));
  one.AwaitLog("it speaks version 9, this node 1");
}

TEST(PeerHandshake, ClosesOnGarbage) {
  TestNode one(1);
  std::string damaged = Encode(TestHello(2, 1));
  damaged.back() = static_cast<char>(damaged.back() ^ 1);
  std::string huge = Encode(TestHello(2, 1)).substr(0, kPreambleBytes);
  StoreLittle(huge.data() + 12, UINT32_MAX);
  std::uint64_t refused = 0;
  for (const std::string& words :
       {std::string("GET /metrics HTTP/1.1\r\n\r\n"), std::string(100, '\0'), damaged, huge}) {
    const net::RawSocket socket = net::RawSocket::Connect(one.transport().address());
    EXPECT_TRUE(socket.Write(words));
    EXPECT_EQ(ReadAnswer(socket), std::nullopt);
    EXPECT_EQ(one.statistics().Incoming(HandshakeError::kNotAPeer), ++refused);
  }
}

TEST(PeerHandshake, ClosesOnATruncatedHello) {
  TestNode one(1);
  const std::string hello = Encode(TestHello(2, 1));
  for (const std::size_t length :
       {std::size_t{0}, std::size_t{1}, kPreambleBytes, kPreambleBytes + 1, hello.size() - 1}) {
    const net::RawSocket socket = net::RawSocket::Connect(one.transport().address());
    EXPECT_TRUE(socket.Write(hello.substr(0, length)));
    socket.EndWriting();
    EXPECT_EQ(ReadAnswer(socket), std::nullopt);
  }
  WaitUntil([&] { return one.statistics().Incoming(HandshakeError::kUnreachable) == 5; });
  EXPECT_EQ(one.statistics().incoming_handshakes, 0u);
}

TEST(PeerHandshake, TimesOutOnSilence) {
  auto config = TestNode::Config(1);
  config.handshake_timeout = kMoment;
  TestNode one(config);
  const net::RawSocket silent = net::RawSocket::Connect(one.transport().address());
  silent.AwaitEnd();
  const net::RawSocket half = net::RawSocket::Connect(one.transport().address());
  half.Write("FIRNPEER");
  half.AwaitEnd();
  EXPECT_GE(one.statistics().Incoming(HandshakeError::kTimeout), 1u);

  const net::RawSocket listener = net::RawSocket::Listen();
  one.transport().SetMembers(
      {{kTwo, {.directory = {}, .peer_address = listener.address(), .client_address = {}}}});
  one.AwaitLog(listener.address() + ": no answer in 1 ms");
}

TEST(PeerHandshake, AdmitsPeersDuringAFloodOfIdleConnections) {
  auto config = TestNode::Config(1);
  config.handshakes_max = 4;
  TestNode one(config);
  std::vector<net::RawSocket> flood;
  flood.reserve(60);
  for (int i = 0; i < 60; ++i) {
    flood.push_back(net::RawSocket::Connect(one.transport().address()));
  }
  TestNode two(2);
  two.transport().SetMembers({{kOne, one.member()}});
  two.AwaitLog("connected");
  flood.front().AwaitEnd();
  EXPECT_LE(one.statistics().incoming_handshakes, 4u);
  EXPECT_GE(one.statistics().Incoming(HandshakeError::kTooMany), 56u);
}

TEST(PeerHandshake, PrefersMembersAtTheConnectionLimit) {
  auto config = TestNode::Config(1);
  config.connections_max = 2;
  TestNode one(config);
  one.transport().SetMembers({{kTwo, {}}});
  const net::RawSocket non_member = ConnectAs(7, one);
  const net::RawSocket another = ConnectAs(8, one);
  EXPECT_EQ(WhyRefused(one, TestHello(9, 1)), HandshakeError::kTooMany);
  const net::RawSocket member = ConnectAs(2, one);
  non_member.AwaitEnd();
  EXPECT_EQ(one.statistics().Of(LossCause::kCrowdedOut), 1u);
  EXPECT_EQ(one.statistics().incoming_open, 2u);
}

TEST(PeerHandshake, EvictsByTheCurrentMembership) {
  auto config = TestNode::Config(1);
  config.connections_max = 2;
  TestNode one(config);
  one.transport().SetMembers({{NodeId{8}, {}}});
  const net::RawSocket added = ConnectAs(7, one);
  const net::RawSocket removed = ConnectAs(8, one);
  one.transport().SetMembers({{kTwo, {}}, {NodeId{7}, {}}});
  const net::RawSocket member = ConnectAs(2, one);
  removed.AwaitEnd();
  EXPECT_TRUE(one.transport().ReachOf(NodeId{7}).has_incoming);
}

TEST(PeerHandshake, ReconnectReplacesTheOldConnection) {
  TestNode one(1);
  const net::RawSocket older = ConnectAs(2, one);
  const net::RawSocket newer = ConnectAs(2, one);
  older.AwaitEnd();
  EXPECT_TRUE(newer.Write(EncodeFrame(PeerMessageKind::kRaft, "still here")));
  EXPECT_EQ(one.Take().bytes, "still here");
  EXPECT_EQ(one.statistics().Of(LossCause::kReplaced), 1u);
  EXPECT_EQ(one.statistics().incoming_open, 1u);
}

TEST(PeerHandshake, ControlConnectionLivesOnlyBesideItsDataConnection) {
  TestNode one(1);
  Hello hello = TestHello(2, 1);
  hello.channel = PeerChannel::kControl;
  EXPECT_EQ(WhyRefused(one, hello), HandshakeError::kTooMany);
  const net::RawSocket data = ConnectAs(2, one);
  const net::RawSocket older = ConnectAs(2, one, PeerChannel::kControl);
  const net::RawSocket control = ConnectAs(2, one, PeerChannel::kControl);
  older.AwaitEnd();
  hello.address = "copy:7201";
  EXPECT_EQ(WhyRefused(one, hello), HandshakeError::kTooMany);
  for (const net::RawSocket* socket : {&data, &control}) {
    EXPECT_TRUE(socket->Write(EncodeFrame(PeerMessageKind::kRaft, "open")));
    EXPECT_EQ(one.Take(), (Received{kTwo, PeerMessageKind::kRaft, "open"}));
  }
  data.EndWriting();
  control.AwaitEnd();
  EXPECT_EQ(one.statistics().incoming_control_open, 0u);
}

TEST(PeerHandshake, ControlConnectionsNeverKeepAMemberOut) {
  auto config = TestNode::Config(1);
  config.connections_max = 2;
  TestNode one(config);
  one.transport().SetMembers({{kTwo, {}}, {kThree, {}}});
  const net::RawSocket data = ConnectAs(2, one);
  const net::RawSocket control = ConnectAs(2, one, PeerChannel::kControl);
  const net::RawSocket member = ConnectAs(3, one);
  control.AwaitEnd();
  Hello hello = TestHello(2, 1);
  hello.channel = PeerChannel::kControl;
  EXPECT_EQ(WhyRefused(one, hello), HandshakeError::kTooMany);
  EXPECT_EQ(one.statistics().incoming_open, 2u);
}

TEST(PeerFrames, MalformedFrameClosesTheConnection) {
  const auto crafted = [](std::uint32_t length, std::uint8_t kind) {
    std::string frame;
    PutLittle(frame, length);
    PutLittle(frame, kind);
    PutLittle(frame, Crc32c(frame));
    return frame;
  };
  std::string damaged = EncodeFrame(PeerMessageKind::kRaft, "vote");
  damaged.back() = 'E';
  TestNode one(1);
  for (const auto& [bytes, reason] : std::vector<std::pair<std::string, std::string>>{
           {crafted(UINT32_MAX, 1), "frame of kind 1 with 4294967295 bytes, at most"},
           {crafted(0, 99), "frame of kind 99, but this release supports kinds up to"},
           {damaged, "its checksum does not match"},
           {std::string(64, '\xff'), "frame of kind 255"}}) {
    const net::RawSocket socket = ConnectAs(2, one);
    EXPECT_TRUE(socket.Write(EncodeFrame(PeerMessageKind::kChecksum, "good") + bytes));
    EXPECT_EQ(one.Take().bytes, "good");
    socket.AwaitEnd();
    one.AwaitLog(reason);
  }
  EXPECT_EQ(one.statistics().Of(LossCause::kMalformed), 4u);
  EXPECT_FALSE(one.has_received());
}

TEST(PeerFrames, TruncatedFrameIsNotDelivered) {
  TestNode one(1);
  const net::RawSocket socket = ConnectAs(2, one);
  const std::string frame = EncodeFrame(PeerMessageKind::kRaft, "vote");
  EXPECT_TRUE(socket.Write(frame.substr(0, frame.size() - 1)));
  socket.EndWriting();
  one.AwaitLog("in the middle of a frame");
  EXPECT_FALSE(one.has_received());
}

TEST(PeerFrames, AnEndThatArrivesWithTheLastFrameIsNoticed) {
  auto config = TestNode::Config(1);
  config.silence_max = std::chrono::hours(1);
  const auto one = PeerTransport::Listen(config).value();
  const net::RawSocket socket = net::RawSocket::Connect(one->address());
  EXPECT_TRUE(socket.Write(Encode(TestHello(2, 1)) + EncodeHeartbeat()));
  socket.EndWriting();
  one->Start({.receive = nullptr, .unreachable = nullptr});
  EXPECT_TRUE(ReadAnswer(socket));
  socket.AwaitEnd();
  EXPECT_EQ(one->Statistics().Of(LossCause::kClosed), 1u);
}

TEST(PeerFrames, FrameFromTheAcceptorClosesTheConnection) {
  TestNode one(1);
  const net::RawSocket listener = net::RawSocket::Listen();
  one.transport().SetMembers(
      {{kTwo, {.directory = {}, .peer_address = listener.address(), .client_address = {}}}});
  const net::RawSocket socket = AcceptAs(2, listener);
  EXPECT_TRUE(socket.Write(EncodeHeartbeat()));
  one.AwaitLog("unexpected data after the handshake");
}

TEST(PeerFrames, IdleConnectionSendsHeartbeats) {
  auto config = TestNode::Config(1);
  config.heartbeat = kMoment;
  TestNode one(config);
  const net::RawSocket listener = net::RawSocket::Listen();
  one.transport().SetMembers(
      {{kTwo, {.directory = {}, .peer_address = listener.address(), .client_address = {}}}});
  const net::RawSocket socket = AcceptAs(2, listener);
  EXPECT_EQ(socket.Read(2 * kFrameHeaderBytes), EncodeHeartbeat() + EncodeHeartbeat());
  EXPECT_EQ(one.statistics().frames_sent, 0u);
}

TEST(PeerFrames, SilentConnectionTimesOut) {
  auto config = TestNode::Config(1);
  config.heartbeat = kMoment;
  config.silence_max = 2 * kMoment;
  TestNode one(config);
  const net::RawSocket socket = ConnectAs(2, one);
  socket.AwaitEnd();
  EXPECT_EQ(one.statistics().Of(LossCause::kSilent), 1u);
}

// The stalled peer's queue stays bounded, other peers are served, and the connection eventually
// times out.
TEST(PeerFrames, AreDroppedForAStalledPeer) {
  const ExpectedLimit limit(Limit::kPeerSendQueue);
  auto config = TestNode::Config(1);
  config.urgent_bytes_max = std::size_t{4} << 20;
  config.bulk_bytes_max = std::size_t{1} << 20;
  config.heartbeat = 5 * kMoment;
  config.stall_max = 50 * kMoment;
  TestNode one(config);
  TestNode three(3);
  const net::RawSocket listener = net::RawSocket::Listen();
  one.transport().SetMembers(
      {{kTwo, {.directory = {}, .peer_address = listener.address(), .client_address = {}}},
       {three.id(), three.member()}});
  const net::RawSocket socket = AcceptAs(2, listener);
  const std::string megabyte(std::size_t{1} << 20, 'x');
  WaitUntil([&] {
    one.Send(kTwo, PeerMessageKind::kRaft, megabyte);
    one.Send(kTwo, PeerMessageKind::kChunk, megabyte);
    return one.statistics().Of(DropCause::kUrgentFull) > 0 &&
           one.statistics().Of(DropCause::kBulkFull) > 0;
  });
  one.Send(three.id(), PeerMessageKind::kRaft, "not for you");
  EXPECT_EQ(three.Take().bytes, "not for you");
  one.AwaitLosses(kTwo, 1);
  one.AwaitUnreachable(kTwo);
  one.AwaitLog("connection lost: the peer read nothing for 50 ms");
  EXPECT_GE(one.statistics().Of(LossCause::kStalled), 1u);
}

}  // namespace
}  // namespace firn::peer_hostile_test
