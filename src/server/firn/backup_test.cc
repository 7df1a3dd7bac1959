// SPDX-License-Identifier: Apache-2.0
#include <algorithm>

#include "base/random.h"
#include "base/wait_testing.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "replica/backup/backup_reader.h"
#include "replica/backup/backup_source.h"
#include "replica/backup/restoration.h"
#include "replica/node/node_directory.h"
#include "server/server_testing.h"

namespace firn::server::backup_test {
namespace {

using grpc::StatusCode;
using Stream = std::unique_ptr<grpc::ClientReader<v1::BackupResponse>>;

class BackupCallTest : public ServerTest {
 protected:
  // Writes more data than a connection's flow control windows hold.
  void FillWithMuch() {
    for (int i = 0; i < 20; ++i) {
      std::string value(500'000, '\0');
      std::generate(value.begin(), value.end(),
                    [this] { return static_cast<char>(random_.Next()); });
      Put("k" + std::to_string(i), value);
    }
  }
  static std::string ReadOn(grpc::ClientReader<v1::BackupResponse>& stream) {
    std::string all;
    v1::BackupResponse response;
    while (stream.Read(&response)) {
      all += response.part();
    }
    return all;
  }
  std::size_t Checkpoints() const {
    const std::vector<std::string> names = PosixFileSystem()->List(config_.data).value();
    return static_cast<std::size_t>(std::ranges::count_if(
        names, [](const std::string& name) { return name.starts_with("checkpoint-"); }));
  }
  // Takes a backup and returns the failure reason, or "" on success.
  std::string RefusalReason() {
    grpc::ClientContext context;
    const Stream stream = storage_->Backup(&context, {});
    ReadOn(*stream);
    return stream->Finish().ok() ? "" : ReasonOf(context);
  }

  Random random_{1};
};

TEST_F(BackupCallTest, RestoresAllAcknowledgedWritesIntoNewCluster) {
  Start();
  std::vector<std::uint64_t> revisions;
  revisions.reserve(100);
  for (int i = 0; i < 100; ++i) {
    revisions.push_back(Put("key" + std::to_string(i), "value" + std::to_string(i)).revision());
  }
  grpc::ClientContext context;
  const Stream stream = storage_->Backup(&context, {});
  v1::BackupResponse response;
  ASSERT_TRUE(stream->Read(&response));
  EXPECT_EQ(response.part(), "") << "it is known at once that the node is at work";
  const std::string backup = ReadOn(*stream);
  EXPECT_TRUE(stream->Finish().ok());
  WaitUntil([this] { return Checkpoints() == 0; });
  const Identity former = server_->identity();
  server_.reset();

  config_.data = directory_ / "restored";
  NodeSetup setup;
  setup.environment.files = PosixFileSystem();
  setup.environment.scheduler = MakeThreadScheduler();
  setup.directory = config_.data;
  setup.engine = config_.engine;
  Restoration restoration(setup, "it");
  restoration.Take(backup).value();
  EXPECT_EQ(restoration.reader().head()->cluster, former.cluster);
  const Identity identity = restoration.Finish().value();
  Start();
  EXPECT_EQ(server_->identity(), identity);
  const std::uint64_t next = Put("next", "1").revision();
  EXPECT_GT(next, restoration.reader().head()->revision);
  for (int i = 0; i < 100; ++i) {
    const v1::GetResponse got = Get("key" + std::to_string(i));
    EXPECT_EQ(got.value(), "value" + std::to_string(i));
    EXPECT_EQ(got.revision(), revisions[static_cast<std::size_t>(i)]);
  }
}

TEST_F(BackupCallTest, CancelledBackupLeavesNoCheckpoint) {
  config_.limits.backups_max = 1;
  Start();
  FillWithMuch();
  {
    grpc::ClientContext context;
    const Stream stream = storage_->Backup(&context, {});
    v1::BackupResponse response;
    ASSERT_TRUE(stream->Read(&response) && stream->Read(&response));
    EXPECT_EQ(Checkpoints(), 1u);
    EXPECT_EQ(RefusalReason(), "OVERLOADED") << "there is one at a time here";
    Put("meanwhile", "1");
    context.TryCancel();
    EXPECT_EQ(stream->Finish().error_code(), StatusCode::CANCELLED);
  }
  WaitUntil([this] { return Checkpoints() == 0; });
  EXPECT_EQ(RefusalReason(), "");
}

TEST_F(BackupCallTest, AbortsBackupWhenReaderStalls) {
  config_.limits.backup_idle_max = std::chrono::milliseconds(1);
  Start(&manual_clock_);
  FillWithMuch();
  grpc::ClientContext context;
  const Stream stream = storage_->Backup(&context, {});
  v1::BackupResponse response;
  ASSERT_TRUE(stream->Read(&response) && stream->Read(&response));
  EXPECT_EQ(Checkpoints(), 1u);
  WaitUntil([this] {
    // Each part that still fits into the buffers renews the limit.
    manual_clock_.Advance(config_.limits.backup_idle_max);
    return Checkpoints() == 0;
  });
  BackupReader::Visitor nobody;
  BackupReader reader("it", nobody);
  ASSERT_TRUE(reader.Take(response.part() + ReadOn(*stream)));
  EXPECT_FALSE(reader.End()) << "it is cut, and is seen to be";
  EXPECT_EQ(stream->Finish().error_code(), StatusCode::CANCELLED);
}

}  // namespace
}  // namespace firn::server::backup_test
