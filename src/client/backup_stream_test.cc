// SPDX-License-Identifier: Apache-2.0
//
// Tests how backup streams start and fail, using scripted nodes and virtual time.
#include "client/backup_stream.h"

#include <gtest/gtest.h>

#include "client/calls/transport_testing.h"
#include "client/client.h"
#include "firn/v1/storage.pb.h"

namespace firn::client::backup_stream_test {
namespace {

using std::chrono::milliseconds;

Attempt Part(const std::string& bytes) {
  v1::BackupResponse response;
  response.set_part(bytes);
  return Answer(response);
}

class BackupStreamTest : public ::testing::Test {
 protected:
  void Script(std::vector<Attempt> attempts) {
    transport_->script.assign(attempts.begin(), attempts.end());
  }
  // Returns the chunks, followed by the final status.
  static std::string Drain(BackupStream& backup) {
    std::string text;
    while (true) {
      const Reply<std::optional<std::string>> part = backup.Next();
      if (!part) {
        return text + "| " + part.error().Describe();
      }
      if (!*part) {
        return text + "|";
      }
      text += **part + " ";
    }
  }

  std::shared_ptr<ScriptedTransport> transport_ = std::make_shared<ScriptedTransport>();
  std::shared_ptr<ManualClock> clock_ = std::make_shared<ManualClock>();
  std::unique_ptr<Client> client_ = Client::Make({.endpoints = {"a:1", "b:2"}},
                                                 {.transport = transport_,
                                                  .alarms = std::make_shared<InstantAlarms>(clock_),
                                                  .clock = clock_,
                                                  .seed = 1})
                                        .value();
};

TEST_F(BackupStreamTest, ReturnsChunksWithALongTimeoutOnceStarted) {
  Script({Part(""), Part("x"), Part("y"), EndOfStream()});
  BackupStream backup = client_->Backup();
  EXPECT_TRUE(transport_->sent.empty());
  EXPECT_EQ(Drain(backup), "x y |");
  EXPECT_EQ(Drain(backup), "|") << "the end stays the end";
  EXPECT_EQ(transport_->sent.size(), 1U);
  EXPECT_EQ(transport_->readings, (std::vector{milliseconds(2'000), milliseconds(120'000),
                                               milliseconds(120'000), milliseconds(120'000)}));
}

TEST_F(BackupStreamTest, RetriesUntilANodeStartsTheBackup) {
  Script({FailsBecause(Reason::kNoLeader), FailsWith(rpc::RpcCode::kDeadlineExceeded), Part(""),
          Part("x"), EndOfStream()});
  BackupStream backup = client_->Backup();
  EXPECT_EQ(Drain(backup), "x |");
  EXPECT_EQ(transport_->sent.size(), 3U);
}

TEST_F(BackupStreamTest, DoesNotRestartABrokenStream) {
  for (const Attempt& failure :
       {FailsWith(rpc::RpcCode::kUnavailable), FailsBecause(Reason::kDraining)}) {
    Script({Part(""), Part("x"), failure, Part("y")});
    BackupStream backup = client_->Backup({.endpoint = "b:2"});
    const std::string end = "| unavailable: b:2: the backup was interrupted: as scripted";
    EXPECT_EQ(Drain(backup), "x " + end);
    EXPECT_EQ(Drain(backup), end);
    EXPECT_EQ(backup.endpoint(), "b:2");
  }
  Script({Part(""), FailsWith(rpc::RpcCode::kDataLoss)});
  BackupStream damaged = client_->Backup();
  EXPECT_EQ(damaged.Next().error().kind, FailureKind::kServer);
}

TEST_F(BackupStreamTest, FailsAfterTheClientIsClosed) {
  Script({Part(""), Part("x")});
  BackupStream backup = client_->Backup();
  EXPECT_TRUE(backup.Next());
  client_.reset();
  EXPECT_EQ(backup.Next().error().kind, FailureKind::kClosed);
}

TEST_F(BackupStreamTest, SuggestsUpgradingAnOlderNode) {
  Script({FailsWith(rpc::RpcCode::kUnimplemented)});
  BackupStream backup = client_->Backup();
  EXPECT_EQ(backup.Next().error().context,
            "a:1: this node's version does not support backups; upgrade it");
}

}  // namespace
}  // namespace firn::client::backup_stream_test
