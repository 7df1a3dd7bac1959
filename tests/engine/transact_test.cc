// SPDX-License-Identifier: Apache-2.0
//
// Database::Transact commits, and nothing deadlocks while it holds other writers back. The threads
// of the simulated tests take turns. A writer that waits there runs the pending tasks, and then the
// clock jumps to its deadline.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "base/check.h"
#include "db/transact.h"
#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"

namespace firn::transact_test {
namespace {

using std::chrono::seconds;

constexpr int kFirstHeldAttempt = 5;

// Returns a body that copies `key`. It causes conflicts until it holds writers back, and then calls
// `while_holding`.
std::function<Result<void>(Transaction&)> Starving(
    Database& database, const std::string& key,
    const std::function<void(Transaction&)>& while_holding) {
  return [&database, key, while_holding,
          attempts = 0](Transaction& transaction) mutable -> Result<void> {
    FIRN_TRY_ASSIGN(const auto value, transaction.Get(key));
    transaction.Put("copy of " + key, value.value_or("0"));
    if (++attempts < kFirstHeldAttempt) {
      return database.Add(key, 1);
    }
    while_holding(transaction);
    return {};
  };
}

class Transact : public testing::Test {
 protected:
  Transact() {
    Options options;
    options.callbacks.event = [this](const Event& event) { events_ += event.text; };
    test_.Open(options).value();
    database_ = test_.Handle();
    test_.scheduler().RunUntilIdle();
  }

  std::chrono::nanoseconds Now() { return test_.scheduler().clock().Now(); }
  // Returns the simulated time that `write` took.
  std::chrono::nanoseconds OnAnotherThread(const std::function<void()>& write) {
    const auto start = Now();
    std::thread(write).join();
    return Now() - start;
  }
  std::chrono::nanoseconds AddOnAnotherThread(std::string_view key) {
    return OnAnotherThread([&] { database_.Add(key, 1).value(); });
  }

  // Returns once another thread waits at the gate to add to "n". It stays there until Resume.
  void StartWaitingWriter() {
    test_.scheduler().Submit({.name = "test"}, [this] {
      is_waiting_.set_value();
      may_resume_.get_future().wait();
    });
    writer_ = std::async(std::launch::async, [this] { return database_.Add("n", 1); });
    is_waiting_.get_future().wait();
  }
  Result<void> Resume() {
    may_resume_.set_value();
    return writer_.get();
  }

  std::string events_;
  TestEngine test_;
  Database database_;
  std::promise<void> is_waiting_;
  std::promise<void> may_resume_;
  std::future<Result<void>> writer_;
};

TEST_F(Transact, HoldsOtherWritersBackAfterFourConflictsAndCommits) {
  int attempts = 0;
  database_
      .Transact([&](Transaction& transaction) -> Result<void> {
        transaction.Put("copy", transaction.Get("n").value().value_or("0"));
        if (++attempts < kFirstHeldAttempt) {
          EXPECT_EQ(AddOnAnotherThread("n"), seconds(0));
        } else {
          StartWaitingWriter();
        }
        return {};
      })
      .value();
  EXPECT_EQ(attempts, kFirstHeldAttempt);
  EXPECT_EQ(database_.Get("n").value(), "4");
  Resume().value();
  EXPECT_EQ(database_.Get("copy").value(), "4");
  EXPECT_EQ(database_.Get("n").value(), "5");
}

TEST_F(Transact, CommitsIfItsBodyWaitsForAWriterOfOtherKeys) {
  database_
      .Transact(Starving(database_, "n",
                         [&](Transaction&) {
                           EXPECT_EQ(AddOnAnotherThread("other"), seconds(1));
                           EXPECT_EQ(AddOnAnotherThread("other"), seconds(0));
                         }))
      .value();
  EXPECT_EQ(database_.Get("copy of n").value(), "4");
}

TEST_F(Transact, RetriesWithoutHoldsIfItsBodyWaitsForAConflictingWriter) {
  std::vector<std::chrono::nanoseconds> expected{seconds(1), seconds(2), seconds(4)};
  expected.resize(70);
  std::vector<std::chrono::nanoseconds> waits;
  const auto body = [&](Transaction&) {
    if (waits.size() < expected.size()) {
      waits.push_back(AddOnAnotherThread("n"));
    }
  };
  database_.Transact(Starving(database_, "n", body)).value();
  EXPECT_EQ(waits, expected);
  EXPECT_EQ(database_.Get("copy of n").value(), "74");
  EXPECT_NE(events_.find("waits for another thread"), std::string::npos);
}

TEST_F(Transact, RetriesWhileWhatItReadsExpires) {
  for (int number = 1; number <= 40; ++number) {
    database_.Put(std::to_string(number), "", {.expire_after = seconds(number)}).value();
  }
  const auto body = [&](Transaction& transaction) -> Result<void> {
    transaction.Put("count", std::to_string(transaction.Count().value()));
    test_.scheduler().Advance(seconds(1));
    return {};
  };
  database_.Transact(body).value();
  EXPECT_EQ(database_.Get("count").value(), "0");
  EXPECT_NE(events_.find("values that expire"), std::string::npos);
}

TEST_F(Transact, RetriesWithRareHoldsWhileAnotherFiberWrites) {
  int attempt = kFirstHeldAttempt - 1;
  std::vector<int> late_holds;
  const auto body = [&](Transaction&) {
    if (++attempt > 32 && AddOnAnotherThread("other") > seconds(0)) {
      late_holds.push_back(attempt);
    }
    if (attempt < 130) {
      NoteRunningFiber(&attempt);
      database_.Add("n", 1).value();
    }
  };
  NoteRunningFiber(nullptr);
  database_.Transact(Starving(database_, "n", body)).value();
  EXPECT_EQ(late_holds, (std::vector{64, 128}));
}

TEST_F(Transact, HoldsWritersBackForLongerThanASlowBodyTakes) {
  const auto starving = Starving(
      database_, "n", [&](Transaction&) { EXPECT_EQ(AddOnAnotherThread("other"), seconds(10)); });
  database_
      .Transact([&](Transaction& transaction) {
        test_.scheduler().Advance(seconds(10));
        return starving(transaction);
      })
      .value();
}

TEST_F(Transact, GivesUpIfItsBodyChangesWhatItReads) {
  const auto start = Now();
  const Result<void> result = database_.Transact(
      Starving(database_, "n", [&](Transaction&) { database_.Add("n", 1).value(); }));
  EXPECT_EQ(result.error().code, ErrorCode::kConflict);
  EXPECT_EQ(database_.Get("n").value(), "32");
  EXPECT_EQ(Now(), start);
}

TEST_F(Transact, ItsBodyWritesAndTransactsWithoutWaitingOrEndingTheHold) {
  const auto start = Now();
  const auto body = [&](Transaction&) {
    database_.Put("outside", "", {.durability = Durability::kDisk}).value();
    database_.Transact(Starving(database_, "inner", [](Transaction&) {})).value();
    EXPECT_EQ(Now(), start);
    EXPECT_EQ(AddOnAnotherThread("other"), seconds(1));
  };
  database_.Transact(Starving(database_, "n", body)).value();
  EXPECT_EQ(database_.Get("copy of inner").value(), "4");
  EXPECT_EQ(database_.Get("copy of n").value(), "4");
}

TEST_F(Transact, HoldsNoMaintenanceBack) {
  const auto maintain = [&] {
    database_.Keyspace("new").value();
    database_.Sync().value();
    database_.CompactRange().value();
  };
  const auto body = [&](Transaction&) { EXPECT_LT(OnAnotherThread(maintain), seconds(1)); };
  database_.Transact(Starving(database_, "n", body)).value();
}

TEST_F(Transact, ReleasesWritersIfItsBodyThrows) {
  const auto body =
      Starving(database_, "n", [](Transaction&) { throw std::runtime_error("body"); });
  EXPECT_THROW(static_cast<void>(database_.Transact(body)), std::runtime_error);
  EXPECT_EQ(AddOnAnotherThread("n"), seconds(0));
  EXPECT_FALSE(database_.Contains("copy of n").value());
}

TEST_F(Transact, CloseReleasesTheWritersThatWait) {
  const auto body = [&](Transaction&) {
    StartWaitingWriter();
    database_.Close().value();
    const auto start = Now();
    EXPECT_EQ(Resume().error().code, ErrorCode::kClosed);
    EXPECT_EQ(Now(), start);
  };
  EXPECT_EQ(database_.Transact(Starving(database_, "n", body)).error().code, ErrorCode::kClosed);
}

TEST_F(Transact, ABodyMayWaitForAnotherStarvingTransaction) {
  const auto body = [&](Transaction&) {
    std::thread([&] {
      database_.Transact(Starving(database_, "other", [](Transaction&) {})).value();
    }).join();
  };
  database_.Transact(Starving(database_, "n", body)).value();
  EXPECT_EQ(database_.Get("copy of other").value(), "4");
}

// Synced writes are invisible for a while, and a held attempt must not start before they show.
TEST(TransactOnThreads, StarvingTransactionsAndWritersAllProceed) {
  constexpr int kRounds = 30;
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path()).value();
  std::atomic<bool> is_done{false};
  std::atomic<int> added{0};
  std::vector<std::thread> writers;
  for (const Durability durability : {Durability::kProcess, Durability::kDisk}) {
    writers.emplace_back([&, durability] {
      for (; !is_done; ++added) {
        database.Add("n", 1, {.durability = durability}).value();
      }
    });
  }
  const auto increment = [](Transaction& transaction) {
    transaction.Put("n", std::to_string(std::stol(transaction.Get("n").value().value_or("0")) + 1));
  };
  std::vector<std::thread> transactors;
  for (const char* key : {"a", "b", "c"}) {
    transactors.emplace_back([&, key] {
      for (int round = 0; round < kRounds; ++round) {
        database.Transact(Starving(database, key, increment)).value();
      }
    });
  }
  for (std::thread& thread : transactors) {
    thread.join();
  }
  is_done = true;
  for (std::thread& thread : writers) {
    thread.join();
  }
  EXPECT_EQ(database.Get("n").value(), std::to_string(added + 3 * kRounds));
}

}  // namespace
}  // namespace firn::transact_test
