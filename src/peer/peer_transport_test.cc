// SPDX-License-Identifier: Apache-2.0
// Transports over loopback, in normal operation and with a node down. For misbehaving peers, see
// peer_hostile_test.cc.
#include "peer/peer_transport.h"

#include <gtest/gtest.h>

#include <memory>
#include <thread>

#include "base/wait_testing.h"
#include "env/deferral_scope.h"
#include "limits/limit_testing.h"
#include "net/name_resolver_testing.h"
#include "peer/frame.h"
#include "peer/peer_testing.h"

namespace firn::peer_transport_test {
namespace {

TEST(PeerTransport, CarriesMessagesBothWays) {
  TestNode one(1);
  TestNode two(2);
  Introduce({&one, &two});
  one.Send(kTwo, PeerMessageKind::kForward, "put");
  EXPECT_EQ(two.Take(), (Received{kOne, PeerMessageKind::kForward, "put"}));
  two.Send(kOne, PeerMessageKind::kForwardReply, "done");
  EXPECT_EQ(one.Take(), (Received{kTwo, PeerMessageKind::kForwardReply, "done"}));

  RaftMessage vote;
  vote.to = kTwo;
  vote.bytes = "vote";
  one.transport().Send(vote);
  EXPECT_EQ(two.Take(), (Received{kOne, PeerMessageKind::kRaft, "vote"}));
}

TEST(PeerTransport, CarriesLinkProbesAndReports) {
  TestNode one(1);
  TestNode two(2);
  Introduce({&one, &two});
  for (const PeerMessageKind kind : {PeerMessageKind::kLinkProbe, PeerMessageKind::kLinkReport,
                                     PeerMessageKind::kClockProbe, PeerMessageKind::kClockReport}) {
    one.Send(kTwo, kind, "bytes");
    EXPECT_EQ(two.Take(), (Received{kOne, kind, "bytes"}));
  }
}

TEST(PeerTransport, PreservesOrderWithinAPriority) {
  TestNode one(1);
  TestNode two(2);
  Introduce({&one, &two});
  for (int i = 0; i < 5000; ++i) {
    one.Send(kTwo, PeerMessageKind::kRaft, std::to_string(i));
  }
  for (int i = 0; i < 5000; ++i) {
    ASSERT_EQ(two.Take().bytes, std::to_string(i));
  }
  WaitUntil([&] { return one.statistics().frames_sent >= 5000; });  // Counted after the write.
  EXPECT_EQ(one.statistics().frames_sent, 5000u);
  EXPECT_EQ(two.statistics().incoming_open, 1u);
}

TEST(PeerTransport, CarriesLargeMessagesAmongSmallOnes) {
  TestNode one(1);
  TestNode two(2);
  Introduce({&one, &two});
  std::string large(std::size_t{20} << 20, '\0');
  for (std::size_t i = 0; i < large.size(); i += 4096) {
    large[i] = static_cast<char>(i >> 12);
  }
  one.Send(kTwo, PeerMessageKind::kRaft, large);
  EXPECT_EQ(two.Take().bytes, large);
  EXPECT_GT(two.progress_reports(), 100);
  one.Send(kTwo, PeerMessageKind::kRaft, "small");
  EXPECT_EQ(two.Take().bytes, "small");
}

TEST(PeerTransport, QueuesMessagesUntilConnected) {
  auto config = TestNode::Config(2);
  TestNode two(config);
  auto late = PeerTransport::Listen(TestNode::Config(1)).value();
  late->SetMembers({{kTwo, two.member()}});
  late->Send(PeerMessage{.kind = PeerMessageKind::kChecksum, .to = kTwo, .bytes = "early"});
  late->Start({.receive = [](NodeId, PeerMessageKind, const std::string&) {},
               .unreachable = [](NodeId) {}});
  EXPECT_EQ(two.Take(), (Received{kOne, PeerMessageKind::kChecksum, "early"}));
}

TEST(PeerTransport, ReconnectsToARestartedPeer) {
  TestNode one(1);
  auto two = std::make_unique<TestNode>(2);
  const std::string address = two->transport().address();
  Introduce({&one, two.get()});
  one.Send(kTwo, PeerMessageKind::kRaft, "before");
  EXPECT_EQ(two->Take().bytes, "before");

  two = nullptr;
  one.AwaitUnreachable(kTwo);
  auto config = TestNode::Config(2);
  config.listen = address;
  two = std::make_unique<TestNode>(config);
  Introduce({&one, two.get()});
  two->Send(kOne, PeerMessageKind::kRaft, "I am back");
  EXPECT_EQ(one.Take().bytes, "I am back");
  // Messages queued while the peer is down are dropped, as Raft expects.
  WaitUntil([&] {
    one.Send(kTwo, PeerMessageKind::kRaft, "after");
    return two->has_received();
  });
  EXPECT_EQ(two->Take().bytes, "after");
}

TEST(PeerTransport, ReportsUnreachablePeers) {
  TestNode one(1);
  std::string nobody_there;
  {
    const net::RawSocket listener = net::RawSocket::Listen();
    nobody_there = listener.address();
  }
  one.transport().SetMembers(
      {{kTwo, {.directory = {}, .peer_address = nobody_there, .client_address = {}}},
       {kThree, {.directory = {}, .peer_address = "no port", .client_address = {}}}});
  one.Send(kTwo, PeerMessageKind::kRaft, "lost");
  one.AwaitUnreachable(kTwo);
  one.AwaitUnreachable(kThree);
  one.AwaitLog("peer 2 at " + nobody_there + ": connect: Connection refused");
  one.AwaitLog("peer 3 at no port: address 'no port' has no port");
}

TEST(PeerTransport, ResolvesHostNames) {
  TestNode one(1);
  TestNode two(2);
  Member member = two.member();
  member.peer_address.replace(0, member.peer_address.find(':'), "localhost");
  one.transport().SetMembers({{kTwo, member}});
  one.Send(kTwo, PeerMessageKind::kRaft, "by name");
  EXPECT_EQ(two.Take().bytes, "by name");
}

TEST(PeerTransport, AHangingNameDelaysNeitherOtherPeersNorStop) {
  net::TestResolver names;
  names.Hang("three");
  auto config = TestNode::Config(1);
  config.resolver = &names.resolver();
  TestNode one(config);
  TestNode two(2);
  const Member three{.directory = {}, .peer_address = "three:1", .client_address = {}};
  one.transport().SetMembers({{kThree, three}});
  names.AwaitLookups("three");
  Member member = two.member();
  member.peer_address.replace(0, member.peer_address.find(':'), "two");
  one.transport().SetMembers({{kTwo, member}, {kThree, three}});
  one.Send(kTwo, PeerMessageKind::kRaft, "by name");
  EXPECT_EQ(two.Take().bytes, "by name");
  one.transport().Stop();
}

TEST(PeerTransport, SendsOnlyToMembers) {
  TestNode one(1);
  TestNode two(2);
  TestNode three(3);
  Introduce({&one, &two});
  one.Send(kThree, PeerMessageKind::kRaft, "who?");
  one.Send(kOne, PeerMessageKind::kRaft, "myself?");
  EXPECT_EQ(one.statistics().Of(DropCause::kUnknownPeer), 2u);
  one.AwaitLog("peer 2 at " + two.transport().address() + ": connected");

  Introduce({&one, &three});
  one.Send(kThree, PeerMessageKind::kRaft, "you");
  EXPECT_EQ(three.Take().bytes, "you");
  two.transport().SetMembers({});  // It stays reachable while it is connected.
  while (one.statistics().Of(DropCause::kUnknownPeer) < 3) {
    one.Send(kTwo, PeerMessageKind::kRaft, "gone?");
  }
  two.AwaitLog("connection ended");
}

// The leader's last message tells a member that its removal is committed.
TEST(PeerTransport, DeliversWhatIsQueuedForARemovedMember) {
  TestNode two(2);
  const auto one = PeerTransport::Listen(TestNode::Config(1)).value();
  one->SetMembers({{kTwo, two.member()}});
  // The transport's thread runs this, so it cannot send the message before the removal.
  const auto remove = [&](NodeId, PeerMessageKind, const std::string&) {
    one->Send(PeerMessage{.kind = PeerMessageKind::kRaft, .to = kTwo, .bytes = "committed"});
    one->SetMembers({});
  };
  one->Start({.receive = remove, .unreachable = [](NodeId) {}});
  two.transport().SetMembers({{kOne,
                               {.directory = FormatId(TestIdentity(1).directory),
                                .peer_address = one->address(),
                                .client_address = {}}}});
  two.Send(kOne, PeerMessageKind::kRaft, "appended");
  EXPECT_EQ(two.Take().bytes, "committed");
  one->Stop();
}

TEST(PeerTransport, RunsDeferredWorkAfterAllMessagesOfARead) {
  struct Turn final : DeferredWork, std::enable_shared_from_this<Turn> {
    void RunDeferred() override { handled = received; }
    int received = 0;
    std::atomic<int> handled = 0;
  };
  const auto turn = std::make_shared<Turn>();
  const auto receive = [&](NodeId, PeerMessageKind, const std::string&) {
    ++turn->received;
    EXPECT_EQ(turn->handled, 0);
    EXPECT_TRUE(DeferralScope::Defer(*turn));
  };
  const auto one = PeerTransport::Listen(TestNode::Config(1)).value();
  one->Start({.receive = receive, .unreachable = [](NodeId) {}});
  const net::RawSocket socket = net::RawSocket::Connect(one->address());
  const std::string frame = EncodeFrame(PeerMessageKind::kRaft, "append");
  EXPECT_TRUE(socket.Write(Encode(TestHello(2, 1)) + frame + frame));
  WaitUntil([&] { return turn->handled == 2; });
}

TEST(PeerTransport, FollowsAMemberToItsNewAddress) {
  TestNode one(1);
  TestNode before(2);
  Introduce({&one, &before});
  one.Send(kTwo, PeerMessageKind::kRaft, "here");
  EXPECT_EQ(before.Take().bytes, "here");
  // A connection from the old address during the move would make it a candidate again.
  before.Send(kOne, PeerMessageKind::kRaft, "connected");
  EXPECT_EQ(one.Take().bytes, "connected");
  TestNode after(2);
  one.transport().SetMembers({{kTwo, after.member()}});
  // The first messages may still go to the old address.
  WaitUntil([&] {
    one.Send(kTwo, PeerMessageKind::kRaft, "there");
    return after.has_received();
  });
  EXPECT_EQ(after.Take().bytes, "there");
  EXPECT_EQ(one.statistics().Of(LossCause::kNotNeeded), 1u);
}

TEST(PeerTransport, AcceptsUnknownNodes) {
  TestNode one(1);
  TestNode two(2);
  two.transport().SetMembers({{kOne, one.member()}});
  two.Send(kOne, PeerMessageKind::kRaft, "let me in");
  EXPECT_EQ(one.Take(), (Received{kTwo, PeerMessageKind::kRaft, "let me in"}));
}

// A node that was down must be able to answer a leader it does not know.
TEST(PeerTransport, CanReplyToUnknownNodes) {
  TestNode one(1);
  auto two = std::make_unique<TestNode>(2);
  two->transport().SetMembers({{kOne, one.member()}});
  two->Send(kOne, PeerMessageKind::kRaft, "append");
  EXPECT_EQ(one.Take(), (Received{kTwo, PeerMessageKind::kRaft, "append"}));
  one.AwaitLog("peer 2 at " + two->transport().address() + ": connected");
  one.transport().SetMembers({{kThree, {}}});
  one.Send(kTwo, PeerMessageKind::kRaft, "appended");
  EXPECT_EQ(two->Take(), (Received{kOne, PeerMessageKind::kRaft, "appended"}));

  two = nullptr;
  while (one.statistics().Of(DropCause::kUnknownPeer) == 0) {
    one.Send(kTwo, PeerMessageKind::kRaft, "gone");
  }
}

TEST(PeerTransport, DropsOversizedMessages) {
  const ExpectedLimit limit(Limit::kPeerMessageSize);
  auto config = TestNode::Config(1);
  config.frame_bytes_max = 100;
  TestNode one(config);
  TestNode two(2);
  Introduce({&one, &two});
  one.Send(kTwo, PeerMessageKind::kRaft, std::string(101, 'x'));
  one.Send(kTwo, PeerMessageKind::kRaft, std::string(100, 'x'));
  EXPECT_EQ(two.Take().bytes.size(), 100u);
  EXPECT_EQ(one.statistics().Of(DropCause::kTooLarge), 1u);
  one.AwaitLog("peer 2: a message of 101 bytes exceeds the frame limit of 100");
}

TEST(PeerTransport, RejectsInvalidConfigurations) {
  const auto code = [](const auto& change) {
    PeerTransportConfig config = TestNode::Config(1);
    change(config);
    return PeerTransport::Listen(config).error().code;
  };
  using Config = PeerTransportConfig;
  const std::chrono::milliseconds none{0};
  for (const auto& change : std::vector<std::function<void(Config&)>>{
           [](Config& config) { config.listen = "nowhere"; },
           [](Config& config) { config.identity = {}; },
           [](Config& config) { config.frame_bytes_max = std::size_t{1} << 40; },
           [](Config& config) { config.connections_max = 0; },
           [](Config& config) { config.handshakes_max = 0; },
           [&](Config& config) { config.heartbeat = none; },
           [&](Config& config) { config.redial_min = none; },
           [](Config& config) { config.silence_max = config.heartbeat; },
           [](Config& config) { config.redial_max = config.redial_min / 2; }}) {
    EXPECT_EQ(code(change), ErrorCode::kInvalidArgument);
  }
  TestNode one(1);
  EXPECT_EQ(code([&](Config& config) { config.listen = one.transport().address(); }),
            ErrorCode::kIo);
}

TEST(PeerTransport, StopsWhileOthersSend) {
  TestNode one(1);
  TestNode two(2);
  Introduce({&one, &two});
  std::atomic<bool> is_done{false};
  std::thread sender([&] {
    while (!is_done) {
      one.Send(kTwo, PeerMessageKind::kRaft, "x");
      one.transport().SetMembers({{kTwo, two.member()}});
    }
  });
  EXPECT_EQ(two.Take().bytes, "x");
  one.transport().Stop();
  one.transport().Stop();
  is_done = true;
  sender.join();
  EXPECT_EQ(one.statistics().outgoing_open, 0u);
  EXPECT_EQ(one.statistics().incoming_open, 0u);
}

TEST(PeerTransport, NeedNotBeStarted) {
  auto transport = PeerTransport::Listen(TestNode::Config(1)).value();
  transport->SetMembers({{kTwo, {}}});
  EXPECT_NE(transport->address(), "127.0.0.1:0");
}

TEST(PeerTransport, AnswersCallsAndDropsMalformedOnes) {
  const auto transport = PeerTransport::Listen(TestNode::Config(1)).value();
  transport->Start({.receive = nullptr, .unreachable = nullptr, .call = [](const PeerCall& call) {
                      if (call.request != "ignore") {
                        call.reply(std::string(call.request) + "!");
                      }
                      return call.request != "malformed";
                    }});
  const auto ask = [&](const std::string& request) {
    return CallPeer(transport->address(), {}, request, {std::chrono::minutes(1)});
  };
  EXPECT_FALSE(ask("malformed"));
  EXPECT_FALSE(ask(std::string(std::size_t{1} << 20, 'x')));
  EXPECT_FALSE(CallPeer(transport->address(), {}, "ignore", {std::chrono::milliseconds(1)}));
  const std::atomic<bool> is_cancelled = true;
  EXPECT_FALSE(
      CallPeer(transport->address(), {}, "ignore", {std::chrono::hours(1), &is_cancelled}));
  EXPECT_EQ(ask("hello").value(), "hello!");
}

TEST(PeerTransport, AnswersALeaderThatItKnowsOnlyAsAnnounced) {
  TestNode one(1);
  TestNode two(2);
  const std::string address = two.member().peer_address;
  one.transport().SetMembers({{kTwo, {"", address, "", "http://" + address}}});
  two.transport().SetMembers({{kOne, one.member()}});
  one.AwaitLog("connected");
  one.Send(kTwo, PeerMessageKind::kRaft, "reply");
  EXPECT_EQ(two.Take().bytes, "reply");
}

}  // namespace
}  // namespace firn::peer_transport_test
