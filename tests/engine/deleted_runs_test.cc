// SPDX-License-Identifier: Apache-2.0
//
// Tests long runs of tombstones in memtables and tables. Only the first reader steps through a run,
// and the skip cache never hides a live key. The tests count steps, not time.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <initializer_list>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "base/sanitizers.h"
#include "db/read/database_iterator.h"
#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"

namespace firn::deleted_runs_test {
namespace {

std::string Job(std::uint64_t number) { return "job:" + std::to_string(10'000'000 + number); }

ScanOptions Jobs(const Snapshot* snapshot = nullptr) {
  ScanOptions options;
  options.prefix = "job:";
  options.snapshot = snapshot;
  return options;
}

// Memtables hold a few thousand jobs, and compactions are manual.
Options QueueOptions() {
  Options options = SmallOptions();
  options.auto_compaction = false;
  options.memory_budget_bytes = 8 << 20;
  options.memtable_bytes = 1 << 20;
  return options;
}

class Queue : public testing::Test {
 protected:
  void Open(const Options& options, std::uint64_t jobs) {
    engine_.Open(options).value();
    while (end_ < jobs) {
      engine_.Put(Job(end_++), "waits").value();
    }
    engine_.engine().Flush().value();
  }
  void Work(std::uint64_t jobs) {
    for (; jobs > 0; --jobs) {
      engine_.Delete(Job(front_++)).value();
      engine_.Put(Job(end_++), "waits").value();
    }
  }
  // Seeks to the first job. Returns the number of steps beyond a short walk.
  std::uint64_t Look(const ScanOptions& options = Jobs()) {
    const auto jobs = engine_.engine().NewSequencedIterator(options);
    jobs->SeekToFirst();
    EXPECT_TRUE(jobs->valid() && jobs->key() == Job(front_)) << front_;
    return jobs->long_walk_steps();
  }
  // Like Look, but steps back from the first job and expects no entry.
  std::uint64_t LookBack() {
    const auto jobs = engine_.engine().NewSequencedIterator(Jobs());
    jobs->Seek(Job(front_));
    jobs->Prev();
    EXPECT_FALSE(jobs->valid());
    return jobs->long_walk_steps();
  }

  TestEngine engine_;
  std::uint64_t front_ = 0;
  std::uint64_t end_ = 0;
};

TEST_F(Queue, ALookDoesNotRescanFinishedJobs) {
  Open(QueueOptions(), 20'000);
  std::uint64_t most = 0;
  for (int done = 0; done < 9'000; ++done) {
    Work(1);
    most = std::max(most, Look());
    if (done == 4'000) {
      engine_.engine().Flush().value();
    }
  }
  EXPECT_LT(most, 400u);
  EXPECT_GT(engine_.engine().Levels()[0].tables.size(), 0u);
}

TEST_F(Queue, OnlyTheFirstSeekWalksTheTombstones) {
  Open(QueueOptions(), 20'000);
  Work(8'000);
  EXPECT_GT(Look(), 1'000u);
  EXPECT_LT(Look(), 10u);
  engine_.engine().Flush().value();  // Moves the tombstones to a table.
  EXPECT_LT(Look(), 300u);
  EXPECT_LT(Look(), 10u);
  EXPECT_LT(LookBack(), 40u);
  engine_.Close().value();
  engine_.Open(QueueOptions()).value();
  EXPECT_GT(Look(), 1'000u);
  EXPECT_LT(Look(), 10u);
}

// Newer readers replace the snapshot's first cached range; it keeps the second.
TEST_F(Queue, AnOldSnapshotWalksTwiceAtMost) {
  Open(QueueOptions(), 20'000);
  Work(6'000);
  const Snapshot snapshot = engine_.engine().TakeSnapshot();
  const std::uint64_t front = front_;
  Work(6'000);
  const auto look = [&] {
    const std::uint64_t now = std::exchange(front_, front);
    const std::uint64_t steps = Look(Jobs(&snapshot));
    front_ = now;
    return steps;
  };
  int walks = 0;
  const auto count = [&] { walks += look() > 1'000 ? 1 : 0; };
  count();
  EXPECT_EQ(walks, 1);
  Work(1'000);
  Look();
  for (int i = 0; i < 3'000; ++i) {
    if (i % 500 == 0) {
      count();
    }
    Work(1);
    Look();
  }
  count();
  EXPECT_LE(walks, 2);
}

TEST_F(Queue, FindsARequeuedJobAtEveryLevel) {
  Open(QueueOptions(), 20'000);
  Work(9'000);
  Look();
  const std::uint64_t front = front_;
  for (const std::uint64_t back : std::initializer_list<std::uint64_t>{5'000, 20, 8'999, 0}) {
    engine_.Put(Job(back), "again").value();
    front_ = back;
    Look();
    engine_.engine().Flush().value();
    Look();
    engine_.engine().CompactLevel(0).value();
    Look();
    engine_.Delete(Job(back)).value();
    front_ = front;
    Look();
    LookBack();
  }
}

// Deletes random runs of 8,000 numbered keys and compares with a bitmap of live keys.
class DeletedRuns : public testing::TestWithParam<std::uint64_t> {
 protected:
  static constexpr std::size_t kKeys = 8'000;
  using State = std::vector<bool>;
  struct Reader {
    Snapshot snapshot;
    State state;
  };

  void Change() {
    const std::size_t first = random_.Below(kKeys);
    const bool is_run = random_.OneIn(3);
    const std::size_t end = std::min(kKeys, first + (is_run ? 1 + random_.Below(4'000) : 1));
    const bool alive = random_.OneIn(is_run ? 5 : 2);
    for (std::size_t i = first; i < end; ++i) {
      (alive ? engine_.Put(Job(i), "value") : engine_.Delete(Job(i))).value();
      state_[i] = alive;
    }
  }

  // Seeks to a random key in a random state, then takes a few steps in either direction.
  void Look() {
    ScanOptions options;
    const State* state = &state_;
    if (!readers_.empty() && random_.OneIn(3)) {
      const Reader& reader = readers_[random_.Below(readers_.size())];
      options.snapshot = &reader.snapshot;
      state = &reader.state;
    }
    std::size_t begin = 0;
    std::size_t end = kKeys;
    if (random_.OneIn(3)) {
      begin = random_.Below(kKeys);
      end = begin + random_.Below(kKeys - begin);
      options.lower = Job(begin);
      options.upper = Job(end);
    }
    const auto live_from = [&](std::size_t at) {
      for (at = std::max(at, begin); at < end && !(*state)[at]; ++at) {
      }
      return at < end ? at : kKeys;
    };
    const auto live_before = [&](std::size_t at) {
      for (at = std::min(at, end); at > begin && !(*state)[at - 1]; --at) {
      }
      return at > begin ? at - 1 : kKeys;
    };
    Iterator at = engine_.engine().NewIterator(options);
    std::size_t want = random_.Below(kKeys);
    if (random_.OneIn(2)) {
      at.Seek(Job(want));
      want = live_from(want);
    } else {
      at.SeekForPrev(Job(want));
      want = live_before(want + 1);
    }
    for (int steps = 0; steps < 6; ++steps) {
      ASSERT_TRUE(at.status());
      ASSERT_EQ(at.valid() ? at.key() : "nothing", want == kKeys ? "nothing" : Job(want));
      if (want == kKeys) {
        return;
      }
      if (random_.OneIn(2)) {
        at.Next();
        want = live_from(want + 1);
      } else {
        at.Prev();
        want = live_before(want);
      }
    }
  }

  Random random_{GetParam()};
  TestEngine engine_{GetParam()};
  State state_ = State(kKeys);
  std::deque<Reader> readers_;
};

INSTANTIATE_TEST_SUITE_P(Seeds, DeletedRuns,
                         testing::Range<std::uint64_t>(0, kIsSanitized ? 2 : 6));

TEST_P(DeletedRuns, NeverHideLiveKeys) {
  Options options = QueueOptions();
  options.auto_compaction = random_.OneIn(2);
  options.memtable_bytes = std::size_t{64 << 10} << random_.Below(5);
  options.memory_budget_bytes = 8 * options.memtable_bytes;
  engine_.Open(options).value();
  for (int step = 0; step < 150 && !HasFatalFailure(); ++step) {
    Change();
    if (random_.OneIn(10)) {
      readers_.push_back({engine_.engine().TakeSnapshot(), state_});
    }
    if (readers_.size() > 5 || (!readers_.empty() && random_.OneIn(20))) {
      readers_.pop_front();
    }
    if (random_.OneIn(20)) {
      engine_.engine().Flush().value();
    }
    if (random_.OneIn(40)) {
      engine_.engine().CompactLevel(static_cast<int>(random_.Below(3))).value();
    }
    for (std::uint64_t looks = random_.Below(12); looks > 0 && !HasFatalFailure(); --looks) {
      engine_.scheduler().RunOne();
      Look();
    }
  }
  readers_.clear();
}

// A writer slides a window of live jobs, one batch per step. It sometimes requeues an old job and
// records it under the key "back". A reader can thus derive the first and last job of any state.
TEST(DeletedRunsOnThreads, EveryReaderFindsTheHeadOfTheQueue) {
  constexpr std::uint64_t kWindow = 500;
  constexpr std::uint64_t kSteps = 30'000;
  const TemporaryDirectory directory;
  Options options;
  options.memory_budget_bytes = 2 << 20;
  options.memtable_bytes = 256 << 10;
  options.table_bytes = 64 << 10;
  options.level0_tables_max = 6;
  Database database = Database::Open(directory / "db", options).value();
  WriteBatch batch;
  for (std::uint64_t i = 0; i < kWindow; ++i) {
    batch.Put(Job(i), "waits");
  }
  batch.Put("back", "");
  database.Write(batch).value();
  std::atomic<bool> done{false};
  const auto look = [&](std::uint64_t seed) {
    Random random(seed);
    while (!done.load()) {
      const Snapshot snapshot = database.TakeSnapshot();
      ScanOptions options_of_look;
      options_of_look.snapshot = random.OneIn(2) ? nullptr : &snapshot;
      Iterator at = database.NewIterator(options_of_look);
      at.Seek("back");
      ASSERT_TRUE(at.valid());
      const std::string back(at.value());
      at.SeekToLast();
      ASSERT_TRUE(at.valid());
      const std::uint64_t last = std::stoull(std::string(at.key().substr(4))) - 10'000'000;
      const std::string front = Job(last + 1 - kWindow);
      at.Seek("job:");
      ASSERT_EQ(at.key(), back.empty() ? front : back);
      at.Seek(front);
      at.Prev();
      ASSERT_EQ(at.key(), back.empty() ? "back" : back);
    }
  };
  std::vector<std::jthread> readers;
  readers.reserve(3);
  for (std::uint64_t seed = 0; seed < 3; ++seed) {
    readers.emplace_back(look, seed);
  }
  Random random(7);
  std::string back;
  for (std::uint64_t step = 0; step < kSteps; ++step) {
    batch.Clear();
    batch.Delete(Job(step));
    batch.Put(Job(step + kWindow), "waits");
    if (!back.empty() && random.OneIn(20)) {
      batch.Delete(back);
      batch.Put("back", "");
      back.clear();
    } else if (back.empty() && random.OneIn(100)) {
      back = Job(random.Below(step + 1));
      batch.Put(back, "again");
      batch.Put("back", back);
    }
    database.Write(batch).value();
  }
  done.store(true);
}

}  // namespace
}  // namespace firn::deleted_runs_test
