// SPDX-License-Identifier: Apache-2.0
//
// Checks the memory budget under concurrent writes, gets and scans of data many times its size,
// with flushes, compactions and cache evictions. Workers sample resident memory every few
// operations. No sample may exceed the baseline by more than 1.25 times the budget, as options.h
// promises. At least half the budget must be used, or the test would prove nothing. The short tests
// take seconds, the Long ones half a minute.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "engine/resident_memory.h"
#include "engine/run_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/archive.h"
#include "firn/database.h"

namespace firn::memory_budget_test {
namespace {

constexpr std::size_t kMebi = std::size_t{1} << 20;
constexpr std::uint64_t kOperationsBetweenSamples = 64;

struct Load {
  std::size_t budget_bytes = 0;
  std::size_t memtable_bytes = 0;
  std::uint64_t user_bytes = 0;  // Written by all writers together.
  int writers = 1;
  int readers = 0;                  // If 0, writers read between writes.
  std::size_t large_value_max = 0;  // Maximum size of one value in a thousand.
  WalAppend way = WalAppend::kAuto;
  std::size_t table_bytes = Options().table_bytes;
  unsigned background_threads = 0;
};

// Watches the memory of one run. Thread-safe.
class Watch {
 public:
  Watch(const Database& database, std::size_t baseline)
      : database_(database), baseline_(baseline) {}

  void Sample() {
    const std::size_t now = memory_.Bytes();
    samples_.fetch_add(1, std::memory_order_relaxed);
    if (now <= peak_.load(std::memory_order_relaxed)) {
      return;
    }
    MutexLock lock(mutex_);
    if (now > peak_.load(std::memory_order_relaxed)) {
      peak_.store(now, std::memory_order_relaxed);
      const Statistics statistics = database_.GetStatistics();
      memtables_at_peak_ = statistics.memtable_bytes;
      cache_at_peak_ = statistics.cache_bytes;
    }
  }

  std::size_t peak() const { return std::max(peak_.load(), baseline_) - baseline_; }
  std::string Describe() {
    MutexLock lock(mutex_);
    char text[200];
    std::snprintf(text, sizeof(text),
                  "peak %.1f MiB (memtables %.1f, cached blocks %.1f) in %llu samples",
                  InMebi(peak()), InMebi(memtables_at_peak_), InMebi(cache_at_peak_),
                  static_cast<unsigned long long>(samples_.load()));
    return text;
  }

 private:
  static double InMebi(std::uint64_t bytes) { return static_cast<double>(bytes) / kMebi; }

  const Database& database_;
  const std::size_t baseline_;
  const ResidentMemory memory_;
  std::atomic<std::size_t> peak_{0};
  std::atomic<std::uint64_t> samples_{0};
  Mutex mutex_;
  std::uint64_t memtables_at_peak_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t cache_at_peak_ FIRN_GUARDED_BY(mutex_) = 0;
};

class Run {
 public:
  Run(const std::string& directory, const Load& load, std::size_t baseline)
      : load_(load), keys_(std::max<std::uint64_t>(load.user_bytes / kBytesPerKey, 1'000)) {
    Options options;
    options.memory_budget_bytes = load.budget_bytes;
    options.durability = Durability::kProcess;
    options.memtable_bytes = load.memtable_bytes;
    options.wal_append = load.way;
    options.table_bytes = load.table_bytes;
    options.background_threads = load.background_threads;
    database_.emplace(Database::Open(directory, options).value());
    watch_.emplace(*database_, baseline);
  }

  void Work() {
    std::vector<std::thread> workers;
    writers_left_ = load_.writers;
    workers.reserve(static_cast<std::size_t>(load_.writers));
    for (int writer = 0; writer < load_.writers; ++writer) {
      workers.emplace_back([this, writer] { Write(static_cast<std::uint64_t>(writer)); });
    }
    for (int reader = 0; reader < load_.readers; ++reader) {
      workers.emplace_back([this, reader] { ReadAlong(static_cast<std::uint64_t>(reader) + 100); });
    }
    for (std::thread& worker : workers) {
      worker.join();
    }
    EXPECT_EQ(failures_.load(), 0);
  }

  Watch& watch() { return *watch_; }
  Database& database() { return *database_; }

 private:
  // A key is written about three times in a run.
  static constexpr std::uint64_t kBytesPerKey = 600;

  static std::string Key(std::uint64_t number) {
    std::uint64_t mix = number;
    return "key" + std::to_string(SplitMix64(mix) % 10'000'000'000'000) + "." +
           std::to_string(number);
  }

  // Half of a value compresses.
  void DrawValue(Random& random, std::string& value) const {
    std::size_t bytes = 20 + random.Below(300);
    if (load_.large_value_max != 0 && random.OneIn(1'000)) {
      bytes = random.Below(load_.large_value_max);
    }
    value.assign(bytes, 'v');
    for (std::size_t i = 0; i + 8 <= bytes / 2; i += 8) {
      const std::uint64_t word = random.Next();
      value.replace(i, 8, reinterpret_cast<const char*>(&word), 8);
    }
  }

  void Write(std::uint64_t seed) {
    Random random(seed);
    std::string value;
    const std::uint64_t share = load_.user_bytes / static_cast<std::uint64_t>(load_.writers);
    for (std::uint64_t written = 0, count = 0; written < share; ++count) {
      const std::string key = Key(random.Below(keys_));
      DrawValue(random, value);
      Require(database_->Put(key, value));
      written += key.size() + value.size();
      if (load_.readers == 0 && count % 4 == 0) {
        Read(random);
      }
      MaybeSample(count);
    }
    writers_left_.fetch_sub(1);
  }

  // Keeps reading after the last write, when the cache has the whole budget.
  void ReadAlong(std::uint64_t seed) {
    Random random(seed);
    for (std::uint64_t count = 0, rest = kReadsAfterwards; rest > 0; ++count) {
      Read(random);
      MaybeSample(count);
      rest -= writers_left_.load() == 0 ? 1 : 0;
    }
  }

  void Read(Random& random) {
    const std::string key = Key(random.Below(keys_));
    if (!random.OneIn(50)) {
      Require(database_->Get(key));
      return;
    }
    ScanOptions options;
    options.lower = key;
    options.reverse = random.OneIn(3);
    std::uint64_t left = random.Below(random.OneIn(20) ? 5'000 : 200);
    ScanRange range = database_->Scan(options);
    for (auto entry = range.begin(); entry != range.end() && left > 0; ++entry) {
      --left;
    }
    Require(range.status());
  }

  void MaybeSample(std::uint64_t count) {
    if (count % kOperationsBetweenSamples == 0) {
      watch_->Sample();
    }
  }

  template <typename T>
  void Require(const Result<T>& result) {
    if (!result && failures_.fetch_add(1) == 0) {
      ADD_FAILURE() << result.error().Describe();
    }
  }

  static constexpr std::uint64_t kReadsAfterwards = 300'000;

  const Load load_;
  const std::uint64_t keys_;
  std::optional<Database> database_;
  std::optional<Watch> watch_;
  std::atomic<int> writers_left_{0};
  std::atomic<int> failures_{0};
};

// Pages in the program's code.
void CallEverythingOnce() {
  const TemporaryDirectory directory;
  Run run(
      directory / "db",
      {.budget_bytes = kMebi, .memtable_bytes = kMebi / 8, .user_bytes = 8 * kMebi, .writers = 2},
      0);
  run.Work();
  ASSERT_TRUE(run.database().CompactRange().has_value());
}

void ExpectTheBudgetIsKept(const Load& load) {
  if (kIsSanitized) {
    GTEST_SKIP() << "a sanitizer takes memory of its own for all that is allocated";
  }
  CallEverythingOnce();
  ResidentMemory::TrimHeap();
  const TemporaryDirectory directory;
  const std::size_t baseline = ResidentMemory().Bytes();
  const MonotonicClock clock;
  const auto start = clock.Now();
  Run run(directory / "db", load, baseline);
  run.Work();
  const std::size_t allowed = load.budget_bytes + load.budget_bytes / 4;
  std::printf("budget %zu MiB, %d writers, %d readers: %s, allowed %zu, %.1f s\n",
              load.budget_bytes / kMebi, load.writers, load.readers, run.watch().Describe().c_str(),
              allowed / kMebi, std::chrono::duration<double>(clock.Now() - start).count());
  EXPECT_LE(run.watch().peak(), allowed) << run.watch().Describe();
  EXPECT_GE(run.watch().peak(), load.budget_bytes / 2) << "the budget was hardly used";
}

// Runs `work` with a budget of 64 MiB, and checks the peak that the kernel saw.
void ExpectThePeakIsWithinTheBudget(const std::function<void(Database&)>& work,
                                    bool has_archive = false) {
  if (kIsSanitized) {
    GTEST_SKIP() << "a sanitizer takes memory of its own for all that is allocated";
  }
  CallEverythingOnce();
  ResidentMemory::TrimHeap();
  const TemporaryDirectory directory;
  ResidentMemory::ResetPeakRss();
  const std::size_t baseline = ResidentMemory().Bytes();
  Options options;
  options.memory_budget_bytes = 64 * kMebi;
  options.durability = Durability::kProcess;
  options.memtable_bytes = 16 * kMebi;
  Database database =
      (has_archive ? Database::Open(directory / "db", options, {},
                                    {.store = OpenDirectoryStore(directory / "archive").value()})
                   : Database::Open(directory / "db", options))
          .value();
  work(database);
  const std::size_t peak = ResidentMemory::Peak() - baseline;
  std::printf("budget 64 MiB: peak %zu MiB, allowed 80\n", peak / kMebi);
  EXPECT_LE(peak, 80 * kMebi);
}

TEST(MemoryBudget, HoldsWithSixteenBackgroundThreads) {
  ExpectTheBudgetIsKept({.budget_bytes = 96 * kMebi,
                         .memtable_bytes = 4 * kMebi,
                         .user_bytes = 300 * kMebi,
                         .table_bytes = 2 * kMebi,
                         .background_threads = 16});
}

TEST(MemoryBudget, HoldsWhenSmallWithSixteenBackgroundThreads) {
  ExpectTheBudgetIsKept({.budget_bytes = 40 * kMebi,
                         .memtable_bytes = 4 * kMebi,
                         .user_bytes = 300 * kMebi,
                         .background_threads = 16});
}

TEST(MemoryBudget, MeasurementDetectsAllocations) {
  const ResidentMemory memory;
  const std::size_t before = memory.Bytes();
  const std::vector<char> taken(32 * kMebi, 'x');
  EXPECT_GE(memory.Bytes(), before + 31 * kMebi) << taken.size();
}

TEST(MemoryBudget, HoldsWithOneThread) {
  ExpectTheBudgetIsKept(
      {.budget_bytes = 64 * kMebi, .memtable_bytes = 16 * kMebi, .user_bytes = 200 * kMebi});
}

TEST(MemoryBudget, HoldsWithManyThreads) {
  ExpectTheBudgetIsKept({.budget_bytes = 64 * kMebi,
                         .memtable_bytes = 16 * kMebi,
                         .user_bytes = 200 * kMebi,
                         .writers = 2,
                         .readers = 2});
}

TEST(MemoryBudget, HoldsWhenSmall) {
  ExpectTheBudgetIsKept({.budget_bytes = 32 * kMebi,
                         .memtable_bytes = 4 * kMebi,
                         .user_bytes = 120 * kMebi,
                         .writers = 2,
                         .readers = 2,
                         .large_value_max = 100'000});
}

// With values, few keys share a block, which is the worst case for the index.
TEST(MemoryBudget, HoldsWithLongKeys) {
  ExpectThePeakIsWithinTheBudget([](Database& database) {
    constexpr std::uint64_t kKeys = 15'000;
    const auto key = [](std::uint64_t i) {
      return std::string(16'000, static_cast<char>('a' + i % 20)) + std::to_string(i);
    };
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      database.Put(key(i), std::string(3'000, 'v')).value();
    }
    database.CompactRange().value();
    for (std::uint64_t i = 0; i < kKeys; i += 7) {
      ASSERT_TRUE(database.Get(key(i)).value().has_value());
    }
  });
}

TEST(MemoryBudget, HoldsWithManyRangeDeletes) {
  ExpectThePeakIsWithinTheBudget([](Database& database) {
    constexpr std::uint64_t kFiles = 400'000;
    const auto file = [](std::uint64_t i) {
      return "tablet/1/file/" + std::to_string(kFiles * 3 + i);
    };
    for (std::uint64_t i = 0; i < 2 * kFiles; ++i) {
      database.Put(file(i) + "/meta", std::string(40, 'm')).value();
    }
    for (std::uint64_t i = 0; i < kFiles; ++i) {
      const std::string name = file(2 * (i * 7919 % kFiles));
      database.DeleteRange(name + "/", name + "0").value();
    }
    for (std::uint64_t i = 0; i < 2 * kFiles; i += 101) {
      ASSERT_EQ(database.Get(file(i) + "/meta").value().has_value(), i % 2 == 1);
    }
  });
}

TEST(MemoryBudget, HoldsWithBatchesOfRangeDeletes) {
  ExpectThePeakIsWithinTheBudget([](Database& database) {
    constexpr std::uint64_t kRanges = 60'000;
    database.Put("a", "first").value();
    database.Put("z", "last").value();
    database.Flush().value();
    for (std::uint64_t round = 0; round < 3; ++round) {
      WriteBatch batch;
      for (std::uint64_t i = 0; i < kRanges; ++i) {
        const std::string name = "tablet/1/file/" + std::to_string(i * 7919 % kRanges * 3 + round);
        batch.DeleteRange(name + "/", name + "0");
      }
      database.Write(batch).value();
    }
    database.Flush().value();
  });
}

TEST(MemoryBudget, HoldsWithAnArchiveAndLargePuts) {
  for (const std::size_t bytes : {kMebi, 4 * kMebi}) {
    Random random(1);
    std::string value(bytes, 'v');
    std::ranges::generate(value, [&random] { return static_cast<char>(random.Next()); });
    const auto work = [&value](Database& database) {
      for (std::size_t written = 0; written < 200 * kMebi; written += value.size()) {
        database.Put(std::to_string(written), value).value();
      }
      database.SyncArchive().value();
    };
    ExpectThePeakIsWithinTheBudget(work, /*has_archive=*/true);
  }
}

TEST(LongMemoryBudget, HoldsWithOneThread) {
  ExpectTheBudgetIsKept({.budget_bytes = 64 * kMebi,
                         .memtable_bytes = 16 * kMebi,
                         .user_bytes = 500 * kMebi,
                         .large_value_max = 30'000});
}

TEST(LongMemoryBudget, HoldsWithManyThreads) {
  ExpectTheBudgetIsKept({.budget_bytes = 64 * kMebi,
                         .memtable_bytes = 8 * kMebi,
                         .user_bytes = 500 * kMebi,
                         .writers = 2,
                         .readers = 2,
                         .large_value_max = 30'000});
}

TEST(LongMemoryBudget, HoldsWhenSmall) {
  ExpectTheBudgetIsKept({.budget_bytes = 32 * kMebi,
                         .memtable_bytes = 4 * kMebi,
                         .user_bytes = 350 * kMebi,
                         .writers = 2,
                         .readers = 2,
                         .large_value_max = 100'000});
}

}  // namespace
}  // namespace firn::memory_budget_test
