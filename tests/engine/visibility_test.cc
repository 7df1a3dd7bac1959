// SPDX-License-Identifier: Apache-2.0
//
// A synced write becomes visible once it is durable, regardless of concurrent flushes and
// compactions. It never becomes visible if its sync fails.
#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/wait_testing.h"
#include "db/write/write_path.h"
#include "engine/engine_testing.h"

namespace firn::visibility_test {
namespace {

constexpr WriteOptions kToDisk = {.durability = Durability::kDisk, .applied_index = {}};

class Visibility : public testing::TestWithParam<WalAppend> {
 protected:
  void SetUp() override {
    Options options = SmallOptions();
    options.wal_append = GetParam();
    engine_.Open(options).value();
    engine_.Put("k", "old", kToDisk).value();
  }

  // Runs `action` once, when the log is about to be synced.
  void AtTheNextSync(std::function<void()> action) {
    engine_.files().SetHook([this, action = std::move(action)](const Operation& operation) {
      if (operation.kind == OperationKind::kSync &&
          operation.path.find(".wal") != std::string::npos && !was_called_.exchange(true)) {
        action();
      }
    });
  }

  std::string See(const ReadOptions& options = {}) {
    return engine_.Get("k", options).value().value_or("(nothing)");
  }
  std::string SeeByIterator() {
    Iterator iterator = engine_.engine().NewIterator({});
    iterator.Seek("k");
    return std::string(iterator.value());
  }

  TestEngine engine_;
  std::atomic<bool> was_called_{false};
};

TEST_P(Visibility, ASyncedWriteIsVisibleOnlyOnceDurable) {
  AtTheNextSync([this] {
    EXPECT_EQ(See(), "old");
    EXPECT_EQ(SeeByIterator(), "old");
  });
  engine_.Put("k", "new", kToDisk).value();
  EXPECT_TRUE(was_called_);
  EXPECT_EQ(See(), "new");
}

TEST_P(Visibility, AWriteWhoseSyncFailedIsNeverSeen) {
  engine_.files().Plant({.kind = OperationKind::kSync, .name_part = ".wal"});
  const Result<void> failed = engine_.Put("k", "new", kToDisk);
  EXPECT_EQ(failed.error().code, ErrorCode::kIo);
  EXPECT_EQ(See(), "old");
  EXPECT_EQ(SeeByIterator(), "old");
  EXPECT_EQ(engine_.Put("k", "newer").error().code, ErrorCode::kReadOnly);
  EXPECT_EQ(See(), "old");
}

// The visible version is not the newest, so it must be kept as if a snapshot pinned it.
TEST_P(Visibility, FlushesAndCompactionsKeepTheVisibleVersion) {
  AtTheNextSync([this] {
    engine_.engine().Flush().value();
    engine_.engine().CompactRange({}).value();
    EXPECT_EQ(See(), "old");
    const Snapshot snapshot = engine_.engine().TakeSnapshot();
    EXPECT_EQ(See({.snapshot = &snapshot}), "old");
  });
  engine_.Delete("k", kToDisk).value();
  EXPECT_TRUE(was_called_);
  EXPECT_EQ(See(), "(nothing)");
}

// Sequences become visible in order, and a writer reads its own write.
TEST_P(Visibility, AWriteQueuedBehindASyncIsVisibleToItsWriter) {
  std::atomic<bool> is_syncing{false};
  std::atomic<bool> may_end{false};
  AtTheNextSync([&] {
    is_syncing = true;
    WaitUntil([&] { return may_end.load(); });
  });
  std::thread to_disk([this] { engine_.Put("k", "new", kToDisk).value(); });
  WaitUntil([&] { return is_syncing.load(); });
  const std::uint64_t writes = engine_.engine().GetStatistics().writes;
  std::thread behind([this] {
    engine_.Put("k", "newest").value();
    EXPECT_EQ(See(), "newest");
  });
  WaitUntil([&] { return engine_.engine().GetStatistics().writes != writes; });
  EXPECT_EQ(See(), "old");
  may_end = true;
  to_disk.join();
  behind.join();
  EXPECT_EQ(See(), "newest");
}

TEST_P(Visibility, WritesThatArriveDuringASyncShareOneRecordAndOneSync) {
  constexpr std::size_t kWriters = 8;
  std::vector<std::jthread> writers;
  std::uint64_t records = 0;
  AtTheNextSync([&] {
    records = engine_.files().Count(OperationKind::kCommit);
    for (std::size_t i = 0; i < kWriters; ++i) {
      writers.emplace_back([this, i] { engine_.Put(std::to_string(i), "", kToDisk).value(); });
    }
    WaitUntil(
        [&] { return engine_.engine().core().writes->waiting_durable_writers() == kWriters; });
  });
  const std::uint64_t syncs = engine_.files().Count(OperationKind::kSync);
  engine_.Put("k", "new", kToDisk).value();
  writers.clear();
  EXPECT_EQ(engine_.files().Count(OperationKind::kCommit), records + 1);
  EXPECT_EQ(engine_.files().Count(OperationKind::kSync), syncs + 2);
}

INSTANTIATE_TEST_SUITE_P(BothWays, Visibility,
                         testing::Values(WalAppend::kWrite, WalAppend::kMapped),
                         [](const auto& way) {
                           return way.param == WalAppend::kWrite ? "Write" : "Mapped";
                         });

}  // namespace
}  // namespace firn::visibility_test
