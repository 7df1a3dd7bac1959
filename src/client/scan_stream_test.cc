// SPDX-License-Identifier: Apache-2.0
//
// Tests how scan streams start, resume and fail, using scripted nodes and virtual time.
#include "client/scan_stream.h"

#include <gtest/gtest.h>

#include "client/calls/transport_testing.h"
#include "client/client.h"

namespace firn::client::scan_stream_test {
namespace {

using std::chrono::milliseconds;

Attempt Page(const std::vector<std::string>& keys) {
  v1::ScanResponse page;
  for (const std::string& key : keys) {
    page.add_entries()->set_key(key);
  }
  return Answer(page);
}

class ScanStreamTest : public ::testing::Test {
 protected:
  void Script(std::vector<Attempt> attempts) {
    transport_->script.assign(attempts.begin(), attempts.end());
  }
  ScanStream Open(const StreamOptions& options = {}) { return client_->ScanStream(scan_, options); }
  // Returns the keys, followed by the final status.
  static std::string Drain(ScanStream& stream) {
    std::string text;
    while (true) {
      const Reply<std::optional<v1::KeyValue>> entry = stream.Next();
      if (!entry) {
        return text + "| " + entry.error().Describe();
      }
      if (!*entry) {
        return text + "|";
      }
      text += (*entry)->key() + " ";
    }
  }
  v1::ScanRequest Sent(std::size_t outgoing) const {
    v1::ScanRequest request;
    EXPECT_TRUE(request.ParseFromString(transport_->sent.at(outgoing).request));
    return request;
  }

  v1::ScanRequest scan_;
  std::shared_ptr<ScriptedTransport> transport_ = std::make_shared<ScriptedTransport>();
  std::shared_ptr<ManualClock> clock_ = std::make_shared<ManualClock>();
  std::shared_ptr<InstantAlarms> alarms_ = std::make_shared<InstantAlarms>(clock_);
  std::unique_ptr<Client> client_ =
      Client::Make({.endpoints = {"a:1", "b:2", "c:3"}},
                   {.transport = transport_, .alarms = alarms_, .clock = clock_, .seed = 1})
          .value();
};

TEST_F(ScanStreamTest, YieldsAllPagesOfOneStream) {
  Script({Page({"a", "b"}), Page({"c"}), EndOfStream()});
  ScanStream stream = Open();
  EXPECT_TRUE(transport_->sent.empty()) << "nothing is asked before the first entry is";
  EXPECT_EQ(Drain(stream), "a b c |");
  EXPECT_EQ(transport_->sent.size(), 1U);
  EXPECT_EQ(Drain(stream), "|") << "the end stays the end";
  EXPECT_EQ(transport_->readings.size(), 3U);
}

TEST_F(ScanStreamTest, EmptyScanEndsImmediately) {
  Script({EndOfStream()});
  ScanStream stream = Open();
  EXPECT_EQ(Drain(stream), "|");
}

TEST_F(ScanStreamTest, RetriesUntilTheFirstPageArrives) {
  Script({FailsBecause(Reason::kNoLeader), FailsWith(rpc::RpcCode::kUnavailable), Page({"a"}),
          EndOfStream()});
  ScanStream stream = Open();
  EXPECT_EQ(Drain(stream), "a |");
  ASSERT_EQ(transport_->sent.size(), 3U);
  EXPECT_EQ(transport_->sent[2].endpoint, "c:3");
  EXPECT_EQ(stream.state_changes(), 0U);
}

TEST_F(ScanStreamTest, ReportsScanExpiredWhenTheStreamBreaks) {
  Script({Page({"a", "b"}), FailsWith(rpc::RpcCode::kUnavailable)});
  ScanStream stream = Open();
  const std::string end =
      "| scan expired: a:1: the scan was interrupted: as scripted; restart the scan";
  EXPECT_EQ(Drain(stream), "a b " + end);
  EXPECT_EQ(stream.Next().error().kind, FailureKind::kScanExpired) << "it is not begun again";
  EXPECT_EQ(transport_->sent.size(), 1U);
}

TEST_F(ScanStreamTest, ResumesAfterTheLastEntryIfAllowed) {
  scan_.set_start("a");
  scan_.set_end("x");
  Script({Page({"a", "b"}), FailsWith(rpc::RpcCode::kUnavailable), FailsBecause(Reason::kDraining),
          Page({"c"}), EndOfStream()});
  ScanStream stream = Open({.may_change_state = true});
  EXPECT_EQ(Drain(stream), "a b c |");
  EXPECT_EQ(stream.state_changes(), 1U) << "the node that did not answer had none";
  ASSERT_EQ(transport_->sent.size(), 3U);
  EXPECT_NE(transport_->sent[1].endpoint, "a:1");
  EXPECT_EQ(Sent(1).start(), std::string("b\0", 2));
  EXPECT_EQ(Sent(1).end(), "x");
}

TEST_F(ScanStreamTest, ResumesAReverseScan) {
  scan_.set_reverse(true);
  Script({Page({"d", "c"}), FailsWith(rpc::RpcCode::kCancelled), Page({"b"}), EndOfStream()});
  ScanStream stream = Open({.may_change_state = true});
  EXPECT_EQ(Drain(stream), "d c b |");
  EXPECT_EQ(Sent(1).start(), "");
  EXPECT_EQ(Sent(1).end(), "c");
}

TEST_F(ScanStreamTest, ReportsPermanentErrorsUnchanged) {
  Script({FailsWith(rpc::RpcCode::kInvalidArgument)});
  ScanStream refused = Open();
  EXPECT_EQ(refused.Next().error().kind, FailureKind::kInvalid);
  Script({Page({"a"}), FailsWith(rpc::RpcCode::kDataLoss)});
  ScanStream damaged = Open({.may_change_state = true});
  EXPECT_EQ(Drain(damaged), "a | server failure: a:1: as scripted");
}

TEST_F(ScanStreamTest, FailsOnAMalformedPage) {
  Script({{.response = "\xff\xff\xff"}});
  ScanStream stream = Open();
  EXPECT_EQ(stream.Next().error().kind, FailureKind::kServer);
}

TEST_F(ScanStreamTest, GivesUpWhenNoNodeAnswersInTime) {
  std::vector<Attempt> script(200, FailsWith(rpc::RpcCode::kUnavailable));
  Script(script);
  ScanStream stream = Open({.timeout = milliseconds(1'000)});
  EXPECT_EQ(stream.Next().error().kind, FailureKind::kUnavailable);
  Script({Page({"a"}), EndOfStream()});
  EXPECT_EQ(Drain(stream), "a |") << "nothing was yielded yet, so it may begin";
}

// A read from a stream that cannot be reopened gets the full page timeout.
TEST_F(ScanStreamTest, OnlyRetryableReadsUseTheAttemptTimeout) {
  Script({Page({"a"}), EndOfStream()});
  ScanStream stays = Open({.timeout = milliseconds(60'000)});
  EXPECT_EQ(Drain(stays), "a |");
  EXPECT_EQ(transport_->readings, (std::vector{milliseconds(2'000), milliseconds(60'000)}));
  transport_->readings.clear();
  Script({Page({"a"}), EndOfStream()});
  ScanStream moves = Open({.timeout = milliseconds(60'000), .may_change_state = true});
  EXPECT_EQ(Drain(moves), "a |");
  EXPECT_EQ(transport_->readings, (std::vector{milliseconds(2'000), milliseconds(2'000)}));
}

TEST_F(ScanStreamTest, UsesOnlyThePinnedEndpoint) {
  Script({FailsWith(rpc::RpcCode::kUnavailable), Page({"a"}), EndOfStream()});
  ScanStream stream = Open({.endpoint = "b:2"});
  EXPECT_EQ(Drain(stream), "a |");
  EXPECT_EQ(transport_->sent[0].endpoint, "b:2");
  EXPECT_EQ(transport_->sent[1].endpoint, "b:2");
  EXPECT_EQ(client_->leader(), "");
}

TEST_F(ScanStreamTest, OutlivesItsClientButYieldsNoMore) {
  Script({Page({"a"})});
  ScanStream stream = Open();
  EXPECT_TRUE(stream.Next());
  client_.reset();
  EXPECT_EQ(stream.Next().error().kind, FailureKind::kClosed);
}

}  // namespace
}  // namespace firn::client::scan_stream_test
