// SPDX-License-Identifier: Apache-2.0
#include "db/write/write_path.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <latch>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/random.h"
#include "db/engine_core.h"
#include "db/tree/lanes.h"
#include "engine/engine_testing.h"
#include "env/thread_scheduler.h"
#include "wal/wal_file_name.h"

namespace firn::write_path_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

Options WithTwoMemtables() {
  Options options;
  options.memtable_bytes = 1 << 20;
  options.memory_budget_bytes = 4 << 20;
  options.auto_compaction = false;
  return options;
}

bool IsSyncOfTable(const Operation& operation) {
  return operation.kind == OperationKind::kSync && operation.path.ends_with(".sst");
}

class Backpressure : public testing::Test {
 protected:
  ~Backpressure() override { engine_.files().SetHook(nullptr); }

  void Put(int count) {
    for (int i = 0; i < count; ++i) {
      engine_.Put(std::to_string(random_.Next()), std::string(200, 'v')).value();
    }
  }
  // Leaves level 0 at ten times its limit.
  void LoadWithoutCompactions() {
    Options options = SmallOptions();
    options.auto_compaction = false;
    options.compression = Compression::kNone;
    engine_.Open(options).value();
    for (int table = 0; table < 30; ++table) {
      Put(30);
      engine_.engine().Flush().value();
    }
  }
  bool IsThrottled() {
    return engine_.engine().for_replica().ChargeNonBlockingWrite(1 << 30).has_value();
  }
  Statistics statistics() { return engine_.engine().GetStatistics(); }

  TestEngine engine_;
  Random random_{1};
};

TEST_F(Backpressure, AppliesOnlyWhileCompactionsAreOnAndBehind) {
  LoadWithoutCompactions();
  EXPECT_FALSE(IsThrottled());
  engine_.engine().SetOptions({.auto_compaction = true}).value();
  EXPECT_TRUE(IsThrottled());
  EXPECT_GT(statistics().delay_level0, nanoseconds(0));
  engine_.scheduler().RunUntilIdle();
  EXPECT_FALSE(IsThrottled());
}

TEST_F(Backpressure, CountsTheProgressOfARunningCompaction) {
  LoadWithoutCompactions();
  engine_.engine().SetOptions({.auto_compaction = true}).value();
  bool ended_early = false;
  engine_.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync && operation.path.ends_with(".sst") &&
        engine_.engine().CurrentViewReference()->version->tables(0).size() >= 30) {
      ended_early = ended_early || !IsThrottled();
    }
  });
  engine_.scheduler().RunUntilIdle();
  EXPECT_TRUE(ended_early);
}

TEST_F(Backpressure, PausesWritersBeforeTheyRunOutOfMemtables) {
  engine_.Open(WithTwoMemtables()).value();
  SteppedScheduler& scheduler = engine_.scheduler();
  const TimerId slow_disk =
      scheduler.Every(milliseconds(500), [&] { scheduler.HoldLane(kSyncLane, false); });
  engine_.files().SetHook([&](const Operation& operation) {
    if (IsSyncOfTable(operation)) {
      scheduler.HoldLane(kSyncLane, true);
    }
  });
  Put(40'000);
  engine_.files().SetHook(nullptr);
  scheduler.Cancel(slow_disk);
  scheduler.ReleaseLanes();
  // A writer that is not paced waits at most once for each flush.
  EXPECT_GT(statistics().write_delays, statistics().flushes + 2);
  EXPECT_GT(statistics().delay_memtables, nanoseconds(0));
}

TEST_F(Backpressure, LargeWriteWaitsForAFlushOnlyIfItDoesNotFit) {
  Options options;
  options.memtable_bytes = 4 << 20;
  options.memory_budget_bytes = 16 << 20;  // Allows two memtables.
  engine_.Open(options).value();
  const std::string value(1'500'000, 'v');
  for (const char* key : {"a", "b", "c", "d"}) {
    engine_.Put(key, value).value();
  }
  EXPECT_EQ(statistics().flushes, 0u);
  engine_.Put("e", value).value();
  EXPECT_EQ(statistics().flushes, 1u);
}

TEST_F(Backpressure, FreezesTheLastMemtableBeforeWritersStall) {
  engine_.Open(WithTwoMemtables()).value();
  engine_.files().SetHook([this](const Operation& operation) {
    if (IsSyncOfTable(operation) && statistics().flushes == 0) {
      const auto view = engine_.engine().CurrentViewReference();
      EXPECT_EQ(view->frozen_newest_first.size(), 2u);
      EXPECT_TRUE(view->active->empty());
      EXPECT_FALSE(engine_.engine().for_replica().HasRoom());
    }
  });
  while (statistics().flushes == 0) {
    Put(1);
  }
}

TEST_F(Backpressure, FillsAPartialMemtableBeforeWritersStall) {
  // The share of memtables is 22.6 MiB, and one chunk is held back.
  engine_.Open({.memory_budget_bytes = 50 << 20, .memtable_bytes = 8 << 20}).value();
  std::size_t active_bytes = 0;
  while (statistics().write_delays == 0) {
    active_bytes = engine_.engine().CurrentViewReference()->active->data_bytes();
    EXPECT_LT(statistics().memtable_bytes, 22u << 20);
    engine_.Put("key", std::string(100'000, 'v')).value();
  }
  EXPECT_GT(active_bytes, 2u << 20);
  EXPECT_LT(active_bytes, 5u << 20);
}

TEST_F(Backpressure, SlowsWritersInThePartialMemtableUntilAFlushEnds) {
  engine_.Open({.memory_budget_bytes = 50 << 20, .memtable_bytes = 8 << 20}).value();
  SteppedScheduler& scheduler = engine_.scheduler();
  engine_.files().SetHook([&scheduler](const Operation& operation) {
    if (IsSyncOfTable(operation)) {
      scheduler.Advance(milliseconds(500));
    }
  });
  Put(1);
  engine_.engine().Flush().value();
  Put(1);
  engine_.engine().Flush().value();  // The faster of two flushes counts.
  const auto delay_of = [this](int puts) {
    const nanoseconds before = statistics().delay_memtables;
    for (; puts > 0; --puts) {
      engine_.Put("key", std::string(100'000, 'v')).value();
    }
    return (statistics().delay_memtables - before).count();
  };
  scheduler.HoldLane(kFlushLane, true);
  while (engine_.engine().CurrentViewReference()->frozen_newest_first.size() < 2) {
    EXPECT_EQ(statistics().write_delays, 0u);
    delay_of(1);
  }
  const auto first = delay_of(10);
  EXPECT_GT(first, 0);
  EXPECT_GT(delay_of(10), first);
  scheduler.ReleaseLanes();
  scheduler.RunUntilIdle();
  EXPECT_EQ(delay_of(10), 0);
}

TEST_F(Backpressure, AMemtableThatEndsEarlyDoesNotSetThePace) {
  engine_.Open({}).value();
  SteppedScheduler& scheduler = engine_.scheduler();
  engine_.files().SetHook([&scheduler](const Operation& operation) {
    if (IsSyncOfTable(operation)) {
      scheduler.Advance(milliseconds(100));
    }
  });
  for (int flush = 0; flush < 2; ++flush) {
    Put(1);
    engine_.engine().Flush().value();
  }
  scheduler.HoldLane(kFlushLane, true);
  while (engine_.engine().CurrentViewReference()->frozen_newest_first.empty()) {
    engine_.Put("key", std::string(1 << 20, 'v')).value();
  }
  engine_.Put("key", std::string(12 << 20, 'v')).value();
  engine_.Put("key", std::string(std::size_t{52} << 20, 'v')).value();
  EXPECT_LT(statistics().delay_memtables, milliseconds(200));
  scheduler.ReleaseLanes();
}

TEST_F(Backpressure, FreesAFlushedMemtableBeforeWritersResume) {
  Options options = WithTwoMemtables();
  options.memtable_bytes = 2 << 20;  // Enough to start a collection of epochs.
  engine_.Open(options).value();
  const std::weak_ptr<const Memtable> first = engine_.engine().CurrentViewReference()->active;
  while (statistics().flushes == 0) {
    Put(1);
  }
  EXPECT_TRUE(first.expired());
}

TEST_F(Backpressure, ASimulatedWriterMayStallWithinTheWaitOfAnother) {
  engine_.Open(WithTwoMemtables()).value();
  SteppedScheduler& scheduler = engine_.scheduler();
  scheduler.HoldLane(kSyncLane, true);
  scheduler.Submit({"other-writer"}, [&] {
    scheduler.ReleaseLanes();
    Put(1);
  });
  for (const char* key : {"a", "b", "c"}) {
    engine_.Put(key, std::string(2 << 20, 'v')).value();
  }
  EXPECT_EQ(statistics().write_delays, 3u) << "the small write costs the large one a second flush";
}

TEST_F(Backpressure, SmallWritesOvertakeAStalledOneWithinAnAllowance) {
  engine_.Open(WithTwoMemtables()).value();
  SteppedScheduler& scheduler = engine_.scheduler();
  scheduler.HoldLane(kSyncLane, true);
  scheduler.Submit({"other-writer"}, [&] {
    scheduler.ReleaseLanes();
    Put(50);
    EXPECT_EQ(statistics().write_delays, 1u) << "only the first waits, for a flush";
    Put(50);
    EXPECT_GT(statistics().write_delays, 25u) << "the allowance is 16 KiB";
  });
  for (const char* key : {"a", "b", "c"}) {
    engine_.Put(key, std::string(2 << 20, 'v')).value();
  }
  EXPECT_GT(statistics().write_delays, 25u);
}

TEST(StallQueue, EachTurnRenewsTheAllowance) {
  SteppedScheduler scheduler(1, 1);
  StallQueue queue(scheduler);
  for (int round = 0; round < 2; ++round) {
    const StallQueue::Turn turn(queue, 1000, queue.NextArrival());
    EXPECT_TRUE(queue.TryOvertake(6, 10));
    EXPECT_FALSE(queue.TryOvertake(6, 10));
    queue.StopOvertaking();
    EXPECT_FALSE(queue.TryOvertake(1, 10));
  }
}

// Every third write needs a memtable of its own, and the others are too large to overtake it.
TEST(BackpressureOnThreads, StalledWritersResumeInOrder) {
  const auto files = std::make_shared<FaultyFileSystem>(std::make_shared<MemoryFileSystem>());
  const std::shared_ptr<Engine> engine =
      Engine::Open({.files = files, .scheduler = MakeThreadScheduler()}, kTestDirectory,
                   WithTwoMemtables())
          .value();
  std::latch all_stalled(1);
  files->SetHook([&](const Operation& operation) {
    if (IsSyncOfTable(operation)) {
      all_stalled.wait();
    }
  });
  const std::string value(1'100'000, 'v');
  std::string order;  // By the last attempt of each write. Only the commit leader changes it.
  const auto write = [&](char name, std::size_t bytes) {
    const std::function<Result<void>()> note_attempt = [&] {
      std::erase(order, name);
      order += name;
      return Result<void>();
    };
    CommitRequest request;
    request.value = std::string_view(value).substr(0, bytes);
    request.precondition = &note_attempt;
    engine->Write(request, {}).value();
  };
  write('x', value.size());
  write('y', value.size());
  const StallQueue& stalled = engine->core().writes->stalled();
  std::vector<std::jthread> writers;
  for (const char name : std::string_view("abcdefghi")) {
    const std::size_t before = stalled.bytes();
    writers.emplace_back(write, name, writers.size() % 3 == 0 ? value.size() : 20'000);
    while (stalled.bytes() == before) {
      std::this_thread::yield();
    }
  }
  all_stalled.count_down();
  writers.clear();
  EXPECT_EQ(order, "xyabcdefghi");
  engine->Close().value();
}

TEST(BackpressureOnThreads, AStalledWriterThatATransactionHoldsBackKeepsItsPlace) {
  const auto files = std::make_shared<FaultyFileSystem>(std::make_shared<MemoryFileSystem>());
  const std::shared_ptr<Engine> engine =
      Engine::Open({.files = files, .scheduler = MakeThreadScheduler()}, kTestDirectory,
                   WithTwoMemtables())
          .value();
  std::latch first_flush(1);
  std::latch later_flushes(1);
  std::atomic<bool> has_flushed = false;
  files->SetHook([&](const Operation& operation) {
    if (IsSyncOfTable(operation)) {
      (has_flushed.exchange(true) ? later_flushes : first_flush).wait();
    }
  });
  const std::string value(1'100'000, 'v');
  std::string order;  // By the last attempt of each write. Only the commit leader changes it.
  const auto write = [&](std::string_view key) {
    const std::function<Result<void>()> note_attempt = [&] {
      std::erase(order, key.front());
      order += key;
      return Result<void>();
    };
    CommitRequest request;
    request.key = key;
    request.value = value;
    request.precondition = &note_attempt;
    engine->Write(request, {}).value();
  };
  WritePath& writes = *engine->core().writes;
  const auto await_stalled = [&](std::size_t count) {
    while (writes.stalled().bytes() / value.size() != count) {
      std::this_thread::yield();
    }
  };
  write("x");
  write("y");
  std::vector<std::jthread> writers;
  for (const char* key : {"a", "b", "c", "d", "e"}) {
    writers.emplace_back(write, key);
    await_stalled(writers.size());
  }
  Footprint keys;
  keys.reads.AddRange({.lower = "a", .upper = "b"});
  const auto hold = [&](const std::function<void()>& action) {
    const auto held = writes.BeginHold(keys, std::chrono::hours(1)).value();
    action();
  };
  hold([&] {
    first_flush.count_down();
    await_stalled(3);  // The write of b has taken the memory, and the turn of c has begun.
  });
  await_stalled(4);
  later_flushes.count_down();
  hold([&] { await_stalled(0); });  // This must not hold the write back again.
  writers.clear();
  EXPECT_EQ(order, "xybcade");
  engine->Close().value();
}

TEST(BackpressureOnThreads, StalledWritersResumeBeforeTheLogIsReleased) {
  const auto files = std::make_shared<FaultyFileSystem>(std::make_shared<MemoryFileSystem>());
  const std::shared_ptr<Engine> engine =
      Engine::Open({.files = files, .scheduler = MakeThreadScheduler()}, kTestDirectory,
                   WithTwoMemtables())
          .value();
  std::latch stalled(1);
  std::latch resumed(1);
  files->SetHook([&](const Operation& operation) {
    if (IsSyncOfTable(operation)) {
      stalled.wait();
    } else if (operation.kind == OperationKind::kDelete &&
               operation.path.ends_with(WalFileName({1}))) {
      resumed.wait();
    }
  });
  const std::string value(2'000, 'v');
  const auto put = [&](bool may_wait) {
    CommitRequest request;
    request.may_wait = may_wait;
    request.value = value;
    engine->Write(request, {}).value();
  };
  while (engine->for_replica().HasRoom()) {
    put(false);
  }
  stalled.count_down();
  put(true);
  EXPECT_FALSE(engine->CurrentViewReference()->version->tables(0).empty());
  resumed.count_down();
  engine->Close().value();
}

// Writes on four threads until the database closes.
class BusyWritersOnThreads : public testing::Test {
 protected:
  void Open(const Options& options) {
    engine_ =
        Engine::Open({.files = files_, .scheduler = MakeThreadScheduler()}, kTestDirectory, options)
            .value();
  }
  Result<void> Put(const std::string& key, std::size_t bytes) {
    const std::string value(bytes, 'v');
    CommitRequest request;
    request.key = key;
    request.value = value;
    return engine_->Write(request, {});
  }
  // Returns once they have outrun a flush.
  void StartWriters() {
    for (int thread = 0; thread < 4; ++thread) {
      writers_.emplace_back([this] {
        while (next_key_ < kPutsMax && Put(std::to_string(next_key_++), 100'000)) {
          ++acknowledged_;
        }
        has_writer_ended_ = true;
      });
    }
    while (engine_->GetStatistics().write_delays == 0 && !has_writer_ended_) {
      std::this_thread::yield();
    }
  }

  static constexpr int kPutsMax = 2'000;
  const std::shared_ptr<MemoryFileSystem> files_ = std::make_shared<MemoryFileSystem>();
  std::shared_ptr<Engine> engine_;
  std::atomic<int> next_key_{0};
  std::atomic<std::uint64_t> acknowledged_{0};
  std::atomic<bool> has_writer_ended_{false};
  std::vector<std::jthread> writers_;
};

TEST_F(BusyWritersOnThreads, ACloseWithoutWalKeepsEveryAcknowledgedWrite) {
  Options options = WithTwoMemtables();
  options.wal = false;
  Open(options);
  StartWriters();
  engine_->Close().value();
  writers_.clear();
  engine_.reset();
  Open(options);
  std::uint64_t stored = 0;
  for (int key = 0; key < next_key_; ++key) {
    stored += engine_->Get(std::to_string(key), {}).value().value ? 1 : 0;
  }
  EXPECT_EQ(stored, acknowledged_);
  engine_->Close().value();
}

}  // namespace
}  // namespace firn::write_path_test
