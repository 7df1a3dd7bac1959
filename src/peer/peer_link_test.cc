// SPDX-License-Identifier: Apache-2.0
// Redialling and the control connection, against a peer that is played by hand. Every pause lasts
// an hour, so a test that ends has not waited for one.
#include <gtest/gtest.h>

#include <optional>

#include "base/wait_testing.h"
#include "env/deferral_scope.h"
#include "net/name_resolver_testing.h"
#include "peer/frame.h"
#include "peer/peer_testing.h"

namespace firn::peer_link_test {
namespace {

using enum RaftMessageKind;

constexpr std::chrono::hours kNever{1};

class PeerLinkTest : public testing::Test {
 protected:
  PeerLinkTest() {
    config.redial_min = config.redial_max = config.connect_interval = config.heartbeat = kNever;
    config.silence_max = config.stall_max = config.handshake_timeout = 2 * kNever;
    config.resolver = &names.resolver();
  }

  void Start() {
    const std::string address = listener->address();
    one.emplace(config).transport().SetMembers(
        {{kTwo,
          {.directory = {},
           .peer_address = "two" + address.substr(address.find(':')),
           .client_address = {}}}});
  }
  net::RawSocket AcceptData() { return AcceptAs(2, *listener); }
  net::RawSocket AcceptControl() {
    net::RawSocket control = AcceptAs(2, *listener, PeerChannel::kControl);
    WaitUntil([&] { return one->statistics().outgoing_control_open != 0; });
    return control;
  }
  // The control connection stays open, so that the next dial is that of the data connection.
  net::RawSocket AcceptBoth() {
    net::RawSocket data = AcceptData();
    kept_control.emplace(AcceptControl());
    return data;
  }
  // Returns the frame that is sent.
  std::string Send(RaftMessageKind kind, const std::string& bytes) {
    one->transport().Send(RaftMessage{.kind = kind, .to = kTwo, .bytes = bytes});
    return EncodeFrame(PeerMessageKind::kRaft, bytes);
  }
  void ExpectCarries(const net::RawSocket& socket, RaftMessageKind kind) {
    const std::string frame = Send(kind, "kind " + std::to_string(static_cast<int>(kind)));
    EXPECT_EQ(socket.Read(frame.size()), frame);
  }
  // The peer's own connection gives the transport time for any dial that is due, and a reason.
  std::uint64_t DialsOnceThePeerConnects() {
    const net::RawSocket incoming = ConnectAs(2, *one);
    EXPECT_TRUE(incoming.Write(EncodeFrame(PeerMessageKind::kRaft, "up")));
    one->Take();
    return one->statistics().dials;
  }

  net::TestResolver names;
  PeerTransportConfig config = TestNode::Config(1);
  std::optional<net::RawSocket> listener = net::RawSocket::Listen();
  std::optional<TestNode> one;
  std::optional<net::RawSocket> kept_control;
};

TEST_F(PeerLinkTest, RedialsAResetAtOnceWithoutTheNameServerOrAnAlarm) {
  Start();
  {
    const net::RawSocket data = AcceptData();
    ExpectCarries(data, kAppend);
    names.Hang("two");
  }
  const net::RawSocket data = AcceptData();
  one->AwaitLosses(kTwo, 1);
  ExpectCarries(data, kAppend);
  EXPECT_FALSE(one->was_unreachable(kTwo));
}

TEST_F(PeerLinkTest, ReportsThePeerUnreachableWhenTheRedialIsRefused) {
  Start();
  {
    const net::RawSocket data = AcceptBoth();
    listener.reset();
  }
  one->AwaitUnreachable(kTwo);
}

// A proxy does that for a peer that is down.
TEST_F(PeerLinkTest, ReportsThePeerUnreachableWhenTheRedialIsClosedWithoutAnAnswer) {
  Start();
  AcceptBoth();
  listener->Accept();
  one->AwaitUnreachable(kTwo);
}

TEST_F(PeerLinkTest, BacksOffFromAPeerThatAnswersAndCloses) {
  Start();
  AcceptBoth();
  AcceptBoth();
  one->AwaitLosses(kTwo, 2);
  EXPECT_EQ(DialsOnceThePeerConnects(), 4u);
}

TEST_F(PeerLinkTest, RedialsAtOnceAfterEveryConnectionThatLasted) {
  config.connect_interval = std::chrono::milliseconds(1);
  config.heartbeat = std::chrono::milliseconds(5);
  Start();
  for (int reset = 0; reset < 4; ++reset) {
    EXPECT_EQ(AcceptData().Read(kFrameHeaderBytes), EncodeHeartbeat());
  }
  EXPECT_FALSE(one->was_unreachable(kTwo));
}

TEST_F(PeerLinkTest, WritesOnTheCallingThreadAtOnceOrAtTheEndOfItsScope) {
  Start();
  const net::RawSocket data = AcceptData();
  const net::RawSocket control = AcceptControl();
  DialsOnceThePeerConnects();  // The transport's thread has finished opening the connections.
  std::string frames = Send(kAppend, "at once");
  EXPECT_EQ(one->statistics().frames_sent, 1u);
  {
    const DeferralScope scope;
    frames += Send(kAppend, "first");
    frames += Send(kAppend, "second");
    Send(kHeartbeat, "control");
    EXPECT_EQ(one->statistics().frames_sent, 1u);
  }
  EXPECT_EQ(one->statistics().frames_sent, 4u);
  EXPECT_EQ(data.Read(frames.size()), frames);
}

TEST_F(PeerLinkTest, WritesDeferredMessagesBeforeItDropsARemovedMember) {
  Start();
  const net::RawSocket data = AcceptData();
  const net::RawSocket control = AcceptControl();
  const DeferralScope scope;
  const std::string frame = Send(kAppend, "committed");
  one->transport().SetMembers({});
  EXPECT_EQ(data.Read(frame.size()), frame);
}

TEST_F(PeerLinkTest, AScopeMayOutliveTheTransport) {
  Start();
  const net::RawSocket data = AcceptData();
  const net::RawSocket control = AcceptControl();
  const DeferralScope scope;
  const std::string frame = Send(kAppend, "last");
  one.reset();
  EXPECT_EQ(data.Read(frame.size()), frame);
}

TEST_F(PeerLinkTest, ControlMessagesPassDataThatIsStuck) {
  Start();
  const net::RawSocket data = AcceptData();
  const net::RawSocket control = AcceptControl();
  const std::string large(std::size_t{15} << 20, 'x');
  std::string stuck = Send(kAppend, large);
  stuck += Send(kAppend, "empty");
  stuck += Send(kSnapshot, "snapshot");
  for (const PeerMessageKind kind : {PeerMessageKind::kForward, PeerMessageKind::kChunk}) {
    const std::string_view bytes =
        kind == PeerMessageKind::kForward ? large : std::string_view("chunk");
    one->Send(kTwo, kind, std::string(bytes));
    stuck += EncodeFrame(kind, bytes);
  }
  for (const RaftMessageKind kind :
       {kHeartbeat, kHeartbeatReply, kAppendReply, kVote, kVoteReply, kPreVote, kPreVoteReply,
        kTimeoutNow, kReadIndex, kReadIndexReply}) {
    ExpectCarries(control, kind);
  }
  EXPECT_TRUE(data.Read(stuck.size()) == stuck);
}

TEST_F(PeerLinkTest, DataConnectionStandsInWhileTheControlConnectionIsRedialled) {
  Start();
  const net::RawSocket data = AcceptData();
  AcceptControl();
  WaitUntil([&] { return one->statistics().dials >= 3; });
  ExpectCarries(data, kHeartbeat);
  ExpectCarries(AcceptControl(), kHeartbeat);
  EXPECT_FALSE(one->was_unreachable(kTwo));
}

}  // namespace
}  // namespace firn::peer_link_test
