// SPDX-License-Identifier: Apache-2.0
//
// Database::Transact commits, and nothing deadlocks while it holds other writers back. The threads
// of the simulated tests take turns. A writer that waits there runs the pending tasks, and then the
// clock jumps to its deadline.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "db/transact.h"
#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"

namespace firn::transact_test {
namespace {

using std::chrono::seconds;

constexpr int kFirstHeldAttempt = 5;

// Returns a body that copies `key`. It causes conflicts until it holds writers back, and then calls
// `while_holding`. It also holds the key "held " + `key`, which does not make it conflict.
std::function<Result<void>(Transaction&)> Starving(
    Database& database, const std::string& key,
    const std::function<void(Transaction&)>& while_holding) {
  return [&database, key, while_holding,
          attempts = 0](Transaction& transaction) mutable -> Result<void> {
    FIRN_TRY_ASSIGN(const auto value, transaction.Get(key));
    transaction.Put("copy of " + key, value.value_or("0"));
    if (++attempts < kFirstHeldAttempt) {
      FIRN_TRY(transaction.Get("held " + key));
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

  // Whether `write` waits for a transaction that has called `read` in each attempt.
  bool IsHeldBack(const std::function<void(Transaction&)>& read,
                  const std::function<void()>& write) {
    bool has_written = false;
    bool has_waited = false;
    const auto starving = Starving(database_, "n", [&](Transaction&) {
      if (!std::exchange(has_written, true)) {
        has_waited = OnAnotherThread(write) >= seconds(1);
      }
    });
    const auto body = [&](Transaction& transaction) {
      read(transaction);
      return starving(transaction.For(database_));
    };
    database_.Transact(body).value();
    return has_waited;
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

TEST_F(Transact, HoldsBackEachKindOfWriteOnlyIfItTouchesWhatWasRead) {
  using Key = const std::string&;
  const std::function<Result<void>(Database&, Key)> writes[] = {
      [](Database& target, Key key) { return target.Put(key, "1"); },
      [](Database& target, Key key) { return target.Delete(key); },
      [](Database& target, Key key) { return target.Add(key, 1); },
      [](Database& target, Key key) { return target.DeleteRange(key, key + '\0'); },
      [](Database& target, Key key) {
        WriteBatch batch;
        batch.Put("a", "1");
        batch.Put(key, "1");
        return target.Write(batch);
      },
      [](Database& target, Key key) {
        Transaction transaction = target.Begin();
        transaction.Put(key, "1");
        return transaction.Commit();
      },
      [](Database& target, Key key) {
        BulkLoad load = target.BeginBulkLoad().value();
        load.Put(key, "1").value();
        return load.Finish();
      }};
  Database users = database_.Keyspace("users").value();
  users.Put("d", "1").value();
  const auto read = [&](Transaction& transaction) {
    transaction.For(users).Get("b").value();
    transaction.NewIterator({.lower = "d", .upper = "f"}).SeekToFirst();  // Visits only "d".
  };
  for (const auto& write : writes) {
    for (const std::string key : {"b", "bb", "e", "f"}) {
      SCOPED_TRACE("write " + std::to_string(&write - writes) + " to " + key);
      EXPECT_EQ(IsHeldBack(read, [&] { write(users, key).value(); }), key == "b" || key == "e");
    }
    EXPECT_FALSE(IsHeldBack(read, [&] { write(database_, "b").value(); }));
  }
}

TEST_F(Transact, AScanOfTheDatabaseHoldsNoKeyspace) {
  Database users = database_.Keyspace("users").value();
  const auto read = [](Transaction& transaction) { transaction.Count().value(); };
  EXPECT_FALSE(IsHeldBack(read, [&] { users.Put("a", "").value(); }));
  EXPECT_TRUE(IsHeldBack(read, [&] { database_.Put("\xFF\xFF", "").value(); }));
}

TEST_F(Transact, HoldsBackOnlyTheDropOfAKeyspaceThatItReads) {
  database_.Keyspace("other").value();
  const auto read = [&](Transaction& transaction) {
    transaction.For(database_.Keyspace("users").value()).Get("a").value();
  };
  EXPECT_FALSE(IsHeldBack(read, [&] { database_.DropKeyspace("other").value(); }));
  EXPECT_TRUE(IsHeldBack(read, [&] { database_.DropKeyspace("users").value(); }));
}

TEST_F(Transact, AccumulatesKeysAndThenHoldsAll) {
  for (const auto& [key_count, expected] : {std::pair(2, 6), std::pair(100, 9)}) {
    int attempts = 0;
    int first_held = 0;
    const auto body = [&](Transaction& transaction) -> Result<void> {
      const std::string key = std::to_string(++attempts % key_count);
      transaction.Put("copy", transaction.Get(key).value().value_or(""));
      if (first_held == 0 && attempts < 20 && AddOnAnotherThread(key) > seconds(0)) {
        first_held = attempts;
      }
      return {};
    };
    database_.Transact(body).value();
    EXPECT_EQ(first_held, expected);
  }
}

TEST_F(Transact, HoldsTakeTurnsOnlyIfOneWritesWhatTheOtherReads) {
  const auto takes_turns = [&](std::string_view read, std::string_view written) {
    const auto starving = Starving(database_, "other", [](Transaction&) {});
    const auto second = [&](Transaction& transaction) {
      transaction.Put(written, transaction.Get(read).value().value_or("0"));
      return starving(transaction);
    };
    return IsHeldBack([](Transaction&) {}, [&] { database_.Transact(second).value(); });
  };
  EXPECT_FALSE(takes_turns("a", "a"));
  EXPECT_FALSE(takes_turns("n", "copy of n"));
  EXPECT_TRUE(takes_turns("copy of n", "a"));
  EXPECT_TRUE(takes_turns("a", "n"));
}

TEST_F(Transact, ANestedTransactionHoldsItsOwnKeysUntilItEnds) {
  const auto inner = [&](Transaction&) { EXPECT_EQ(AddOnAnotherThread("held b"), seconds(1)); };
  const auto outer = [&](Transaction&) {
    database_.Transact(Starving(database_, "a", [](Transaction&) {})).value();
    EXPECT_EQ(AddOnAnotherThread("held a"), seconds(0));
    database_.Transact(Starving(database_, "b", inner)).value();
  };
  database_.Transact(Starving(database_, "n", outer)).value();
}

TEST_F(Transact, CommitsIfItsBodyWaitsForAWriterOfOtherKeys) {
  database_
      .Transact(Starving(database_, "n",
                         [&](Transaction&) {
                           EXPECT_EQ(AddOnAnotherThread("held n"), seconds(1));
                           EXPECT_EQ(AddOnAnotherThread("held n"), seconds(0));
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

TEST_F(Transact, AHoldNeverMakesALiveKeyExpire) {
  const std::function<void()> renewals[] = {
      [&] { database_.Put("held n", "1", {.expire_after = seconds(5)}).value(); },
      [&] { database_.Put("held n", "1").value(); },
      [&] {
        const auto starving = Starving(database_, "other", [](Transaction&) {});
        const auto renew = [&](Transaction& transaction) {
          transaction.Put("held n", "1");
          return starving(transaction);
        };
        database_.Transact(renew).value();
      }};
  for (const std::function<void()>& renew : renewals) {
    database_.Delete("held n").value();
    database_.Add("held n", 1, {.expire_after = std::chrono::milliseconds(900)}).value();
    const auto body = [&](Transaction&) {
      const auto waited = OnAnotherThread(renew);
      EXPECT_GT(waited, seconds(0));
      EXPECT_LT(waited, std::chrono::milliseconds(900)) << "a live key has expired";
    };
    database_.Transact(Starving(database_, "n", body)).value();
  }
}

TEST_F(Transact, ARenewalWaitsForAShareOfTheLifeThatIsLeft) {
  using std::chrono::milliseconds;
  for (const auto& [life, wait] : {std::pair{900, 675}, {400, 300}, {120, 70}, {30, 0}}) {
    database_.Put("held n", "", {.expire_after = milliseconds(life)}).value();
    std::chrono::nanoseconds waited{-1};
    const auto body = [&](Transaction&) {
      waited = OnAnotherThread([&] { database_.Put("held n", "").value(); });
    };
    database_.Transact(Starving(database_, "n", body)).value();
    EXPECT_EQ(waited, milliseconds(wait)) << life;
  }
}

TEST_F(Transact, OnlyAWriteThatCanRenewItsKeyPassesAHold) {
  const auto is_held_back = [&](const std::function<void(WriteBatch&)>& fill) {
    database_.Put("window", "1", {.expire_after = std::chrono::milliseconds(600)}).value();
    WriteBatch batch;
    batch.Add("held n", 1);
    fill(batch);
    return IsHeldBack([](Transaction&) {}, [&] { database_.Write(batch).value(); });
  };
  EXPECT_TRUE(
      is_held_back([](WriteBatch& batch) { batch.AddWithExpiry("window", 1, seconds(1)); }));
  EXPECT_TRUE(is_held_back([](WriteBatch& batch) { batch.Append("window", "1"); }));
  EXPECT_TRUE(is_held_back([](WriteBatch& batch) { batch.Delete("window"); }));
  EXPECT_FALSE(is_held_back([](WriteBatch& batch) { batch.Put("window", "1"); }));
  EXPECT_FALSE(is_held_back([](WriteBatch& batch) {
    batch.Delete("window");
    batch.Add("window", 1);
  }));
}

TEST_F(Transact, AKeyWithLongToLiveIsHeldLikeAnyOther) {
  database_.Put("held n", "", {.expire_after = seconds(2)}).value();
  EXPECT_TRUE(IsHeldBack(
      [](Transaction&) {},
      [&] {
        database_.Put("held n", "", {.expire_after = std::chrono::milliseconds(1)}).value();
      }));
}

TEST_F(Transact, HoldsBecomeRareIfRenewalsKeepPassingThem) {
  const auto renew = [&] {
    database_.Put("n", "0", {.expire_after = std::chrono::milliseconds(600)}).value();
  };
  int attempt = 0;
  std::vector<int> holds;
  const auto body = [&](Transaction& transaction) {
    transaction.Put("copy", transaction.Get("n").value().value_or(""));
    if (++attempt < 20 && OnAnotherThread(renew) > seconds(0)) {
      holds.push_back(attempt);
    }
    return Result<void>();
  };
  database_.Transact(body).value();
  EXPECT_EQ(holds, (std::vector{5, 6, 7, 8, 16}));
}

TEST_F(Transact, AHoldOnAQueueSparesItsProducerUntilItHasMissedTwice) {
  const auto job = [](int number) { return "job/" + std::to_string(1'000'000 + number); };
  for (const int number : {1, 2, 3, 4, 5, 500, 50'000, 50'001}) {
    database_.Put(job(number), "").value();
  }
  // Each attempt loses its job to another worker. The jobs 500 and 50,000 lie beyond the margin.
  int attempt = 0;
  std::string waits;
  const auto body = [&](Transaction& transaction) -> Result<void> {
    Iterator jobs = transaction.NewIterator({.prefix = "job/"});
    jobs.SeekToFirst();
    const std::string first(jobs.key());
    transaction.Delete(first);
    if (++attempt == kFirstHeldAttempt) {
      EXPECT_EQ(AddOnAnotherThread(job(900'000)), seconds(0));
      EXPECT_EQ(AddOnAnotherThread(job(50)), seconds(1)) << "the margin is held";
      FIRN_TRY(database_.Delete(job(50)));
    } else if (attempt > kFirstHeldAttempt) {
      waits += AddOnAnotherThread(job(900'000)) > seconds(0) ? "wait " : "pass ";
    }
    return attempt < 8 ? database_.Delete(first) : Result<void>();
  };
  database_.Transact(body).value();
  EXPECT_EQ(waits, "pass pass wait ");
}

TEST_F(Transact, RetriesWithRareHoldsWhileAnotherFiberWrites) {
  int attempt = kFirstHeldAttempt - 1;
  std::vector<int> late_holds;
  const auto body = [&](Transaction&) {
    if (++attempt > 32 && AddOnAnotherThread("held n") > seconds(0)) {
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
      database_, "n", [&](Transaction&) { EXPECT_EQ(AddOnAnotherThread("held n"), seconds(10)); });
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

TEST_F(Transact, GivesUpIfItsBodyChangesAnotherKeyInEachAttempt) {
  int attempts = 0;
  const auto body = [&](Transaction& transaction) {
    const std::string key = std::to_string(++attempts);
    transaction.Put("copy", transaction.Get(key).value().value_or(""));
    return database_.Put(key, "");
  };
  EXPECT_EQ(database_.Transact(body).error().code, ErrorCode::kConflict);
  EXPECT_EQ(attempts, 32);
}

TEST_F(Transact, DoesNotBlameItsBodyForWritesThatItDoesNotRead) {
  int attempts = 0;
  const auto body = [&](Transaction& transaction) {
    transaction.Put("copy", transaction.Get(std::to_string(attempts)).value().value_or(""));
    test_.scheduler().Advance(seconds(attempts < 40 ? 1 : 0));
    return database_.Put(std::to_string(++attempts), "", {.expire_after = seconds(1)});
  };
  database_.Put("0", "", {.expire_after = seconds(1)}).value();
  EXPECT_TRUE(database_.Transact(body));
  EXPECT_EQ(attempts, 41);
}

TEST_F(Transact, ItsBodyWritesAndTransactsWithoutWaitingOrEndingTheHold) {
  const auto start = Now();
  const auto body = [&](Transaction&) {
    database_.Put("outside", "", {.durability = Durability::kDisk}).value();
    database_.Transact(Starving(database_, "inner", [](Transaction&) {})).value();
    EXPECT_EQ(Now(), start);
    EXPECT_EQ(AddOnAnotherThread("held n"), seconds(1));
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

// Each attempt picks other accounts, so holds miss, disturb each other and widen.
TEST(TransactOnThreads, RandomTransfersMatchTheirModel) {
  constexpr std::uint64_t kAccounts = 12;
  Database database = Database::Open("transfers", {.in_memory = true}).value();
  std::atomic<long> model[kAccounts] = {};
  const auto run = [&](std::uint64_t seed) {
    Random random(seed);
    std::uint64_t payer = 0;
    std::uint64_t payee = 0;
    const auto transfer = [&](Transaction& transaction) {
      payer = random.Below(kAccounts);
      payee = random.Below(kAccounts);
      const std::string key = std::to_string(payer);
      const long balance = std::stol(transaction.Get(key).value().value_or("0"));
      std::this_thread::yield();
      transaction.Put(key, std::to_string(balance - 1));
      transaction.Add(std::to_string(payee), 1);
    };
    for (int round = 0; round < 50; ++round) {
      database.Transact(Starving(database, "thread " + std::to_string(seed), transfer)).value();
      database.Add(std::to_string(payee), 1).value();
      model[payer] -= 1;
      model[payee] += 2;
    }
  };
  std::future<void> threads[6];
  std::uint64_t seed = 0;
  for (std::future<void>& thread : threads) {
    thread = std::async(std::launch::async, run, ++seed);
  }
  std::ranges::for_each(threads, [](std::future<void>& thread) { thread.get(); });
  for (std::uint64_t account = 0; account < kAccounts; ++account) {
    EXPECT_EQ(database.Get(std::to_string(account)).value(), std::to_string(model[account]));
  }
}

}  // namespace
}  // namespace firn::transact_test
