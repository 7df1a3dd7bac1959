// SPDX-License-Identifier: Apache-2.0
//
// A caller and an owner on a wire that the test controls.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <vector>

#include "base/random.h"
#include "limits/limit_testing.h"
#include "server/relay/relay_caller.h"
#include "server/relay/relay_owner.h"

namespace firn::server::relay_test {
namespace {

constexpr NodeId kCaller{1};
constexpr NodeId kOwner{2};
constexpr RelayOptions kOptions{
    .calls_max = 20, .whole_bytes_max = 10, .part_bytes = 16, .window_bytes = 64};

struct Reply {
  std::optional<RelayEnding> ending{};
  std::string response{};
  bool is_abandoned = false;
  bool has_memory = true;
};

class RelayTest : public testing::Test {
 protected:
  RelayTest() { StartOwner(100); }

  RelayLink Link() {
    return {[this](const PeerMessage& message) { wire_.push_back(message); }, kOptions};
  }
  void StartOwner(std::uint64_t boot) {
    running_.clear();
    owner_.emplace(
        Link(), boot,
        RelayOwner::Host{.admit = [this](std::size_t) { return has_room_ ? memory_ : nullptr; },
                         .serve =
                             [this](const RelayOwner::Ticket& ticket, std::string request) {
                               running_.emplace_back(ticket, std::move(request));
                             },
                         .refusal = "full"});
  }
  Reply& Call(const std::string& request, NodeId owner = kOwner) {
    Reply& reply = replies_.emplace_back();
    caller_.Call(owner, request,
                 {.is_abandoned = [&reply] { return reply.is_abandoned; },
                  .reserve = [&reply](std::size_t) { return reply.has_memory; },
                  .done =
                      [&reply](RelayEnding ending, std::string response) {
                        EXPECT_FALSE(std::exchange(reply.ending, ending));
                        reply.response = std::move(response);
                      }});
    return reply;
  }
  void Deliver(const PeerMessage& sent) {
    const RelayMessage message = DecodeRelayMessage(sent.bytes).value();
    EXPECT_EQ(sent.is_urgent, message.part.empty());
    ++delivered_;
    sent.to == kOwner ? owner_->Receive(kCaller, message) : caller_.Receive(kOwner, message);
  }
  // Delivers what is on the wire now, and returns its bytes of data.
  std::size_t DeliverRound() {
    std::size_t bytes = 0;
    for (const PeerMessage& sent : std::exchange(wire_, {})) {
      bytes += DecodeRelayMessage(sent.bytes).value().part.size();
      Deliver(sent);
    }
    return bytes;
  }
  void DeliverAll() {
    while (!wire_.empty()) {
      DeliverRound();
    }
  }
  // Each response is its request, with the suffix.
  void Respond(const std::string& suffix = "") {
    for (const auto& [ticket, request] : std::exchange(running_, {})) {
      owner_->Respond(ticket, request + suffix, memory_);
    }
  }
  void Tick(std::uint64_t ticks, bool delivers) {
    for (std::uint64_t i = 0; i < ticks; ++i) {
      caller_.Tick();
      owner_->Tick();
      delivers ? DeliverAll() : wire_.clear();
    }
  }
  void ExpectIdle() {
    EXPECT_TRUE(caller_.is_idle());
    EXPECT_TRUE(owner_->is_idle());
    EXPECT_EQ(memory_.use_count(), 1);
  }

  const RelayOwner::Memory memory_ = std::make_shared<int>();
  bool has_room_ = true;
  std::deque<PeerMessage> wire_;
  int delivered_ = 0;
  std::deque<Reply> replies_;
  std::vector<std::pair<RelayOwner::Ticket, std::string>> running_;
  RelayCaller caller_{Link(), 7};
  std::optional<RelayOwner> owner_;
};

TEST_F(RelayTest, ShortCallTakesTwoMessages) {
  const Reply& reply = Call("ask");
  DeliverAll();
  Respond("ed");
  DeliverAll();
  EXPECT_EQ(reply.response, "asked");
  EXPECT_EQ(delivered_, 2);
  ExpectIdle();
}

TEST_F(RelayTest, LongCallsKeepOneWindowOnTheLink) {
  for (char letter = 'a'; letter < 'k'; ++letter) {
    Call(std::string(500, letter));
  }
  for (int direction = 0; direction < 2; ++direction) {
    while (!wire_.empty()) {
      EXPECT_LE(DeliverRound(), kOptions.window_bytes);
    }
    Respond();
  }
  char letter = 'a';
  for (const Reply& reply : replies_) {
    EXPECT_EQ(reply.response, std::string(500, letter++));
  }
  ExpectIdle();
}

TEST_F(RelayTest, SlowCallRunsOnceAndOutlastsTheSilenceLimit) {
  const Reply& reply = Call("ask");
  Tick(10 * kOptions.silence_ticks, true);
  ASSERT_EQ(running_.size(), 1U);
  Respond();
  DeliverAll();
  EXPECT_EQ(reply.response, "ask");
}

TEST_F(RelayTest, SilenceEndsTheCallOnBothMembers) {
  const Reply& reply = Call("ask");
  DeliverAll();
  Respond(std::string(100, 'x'));
  Tick(kOptions.silence_ticks, false);
  EXPECT_FALSE(reply.ending);
  Tick(1, false);
  EXPECT_EQ(reply.ending, RelayEnding::kOwnerLost);
  ExpectIdle();
}

TEST_F(RelayTest, UnreachableOwnerEndsOnlyItsOwnCalls) {
  const Reply& lost = Call("ask");
  const Reply& other = Call("ask", NodeId{3});
  caller_.NoteUnreachable(kOwner);
  EXPECT_EQ(lost.ending, RelayEnding::kOwnerLost);
  EXPECT_FALSE(other.ending);
}

TEST_F(RelayTest, CancellationReachesTheOwner) {
  Reply& reply = Call("ask");
  DeliverAll();
  reply.is_abandoned = true;
  Tick(1, true);
  EXPECT_EQ(reply.ending, RelayEnding::kAbandoned);
  EXPECT_TRUE(*running_.at(0).first.is_abandoned);
  Respond();
  EXPECT_TRUE(wire_.empty());
  ExpectIdle();
}

TEST_F(RelayTest, NoByteMovesWithoutMemoryOnItsReceiver) {
  Reply& reply = Call("ask");
  reply.has_memory = false;
  DeliverAll();
  Respond(std::string(100, 'x'));
  EXPECT_EQ(DeliverRound() + DeliverRound(), 0U);
  EXPECT_EQ(reply.ending, RelayEnding::kNoMemory);
  has_room_ = false;
  const Reply& refused = Call(std::string(100, 'x'));
  EXPECT_EQ(DeliverRound(), 0U);
  DeliverAll();
  EXPECT_EQ(refused.response, "full");
  ExpectIdle();
}

TEST_F(RelayTest, PartsOfTwoRunsAreNotJoined) {
  const Reply& reply = Call("ask");
  DeliverAll();
  Respond(std::string(100, '1'));
  EXPECT_GT(DeliverRound() + DeliverRound() + DeliverRound(), 0U);
  StartOwner(200);
  Tick(kOptions.poll_ticks, true);
  Respond(std::string(100, '2'));
  DeliverAll();
  EXPECT_EQ(reply.response, "ask" + std::string(100, '2'));
}

TEST_F(RelayTest, BothMembersLimitTheCalls) {
  const ExpectedLimit limit(Limit::kRelayedCalls);
  for (int round = 0; round < 2; ++round) {
    for (std::size_t i = 0; i < kOptions.calls_max; ++i) {
      Call("ask").is_abandoned = true;
    }
    EXPECT_EQ(Call("ask").ending, RelayEnding::kTooManyCalls);
    Tick(1, true);
  }
  const Reply& refused = Call("ask");
  DeliverAll();
  EXPECT_EQ(refused.response, "full");
  Respond();
  ExpectIdle();
}

TEST_F(RelayTest, EachCallGetsItsOwnResponseAmongLossesDuplicatesAndReordering) {
  Random random(1);
  std::vector<std::string> requests(200);
  for (std::size_t step = 0; step < 100'000; ++step) {
    if (step % 400 == 0 && replies_.size() < requests.size()) {
      std::string& request = requests[replies_.size()];
      request.resize(1 + random.Below(random.OneIn(2) ? 10 : 200));
      std::ranges::generate(request, [&] { return static_cast<char>(random.Next()); });
      Call(request);
    }
    if (step % 20 == 0) {
      Respond();
      caller_.Tick();
      owner_->Tick();
    }
    if (wire_.size() > 1 && random.OneIn(10)) {
      std::swap(wire_.front(), wire_.back());
    }
    if (!wire_.empty() && !random.OneIn(20)) {
      Deliver(PeerMessage(wire_.front()));
    }
    if (!wire_.empty() && !random.OneIn(10)) {
      wire_.pop_front();
    }
  }
  for (std::size_t i = 0; i < requests.size(); ++i) {
    EXPECT_EQ(replies_.at(i).response, requests[i]) << i;
  }
  ExpectIdle();
}

TEST(RelayMessage, IgnoresLaterFieldsAndRejectsUnknownTypes) {
  std::string bytes = Encode(RelayMessage{
      .type = RelayMessage::Type::kResponse, .id = {1, 2}, .run = 3, .size = 9, .part = "abc"});
  EXPECT_EQ(bytes, std::string("\1\1\0\0\0\0\0\0\0\2\3\x09\0\3abc", 17));
  EXPECT_EQ(Encode(DecodeRelayMessage(bytes + "later").value()), bytes);
  EXPECT_FALSE(DecodeRelayMessage(bytes.substr(0, bytes.size() - 1)));
  bytes[0] = 5;
  EXPECT_FALSE(DecodeRelayMessage(bytes));
}

}  // namespace
}  // namespace firn::server::relay_test
