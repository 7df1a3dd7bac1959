// SPDX-License-Identifier: Apache-2.0
//
// The asynchronous calls on a directory, and on a scripted cluster. tests/database has real
// members.
#include "firn/async.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "base/child_process_testing.h"
#include "base/platform.h"
#include "db/async/hold_requests.h"
#include "db/database_handle.h"
#include "db/engine_core.h"
#include "db/open_remote.h"
#include "db/remote/connection_testing.h"
#include "db/write/write_path.h"
#include "engine/engine_testing.h"
#include "env/file_calls.h"
#include "env/posix_descriptor.h"

namespace firn::async_test {
namespace {

using namespace std::chrono_literals;
using Value = std::optional<std::string>;
using Words = std::vector<std::string>;

template <typename T>
std::string Show(const Result<T>& result) {
  if (!result) {
    return std::string(Name(result.error().code));
  }
  if constexpr (std::is_same_v<T, Value>) {
    return result->value_or("none");
  } else if constexpr (std::is_same_v<T, std::int64_t>) {
    return std::to_string(*result);
  } else if constexpr (std::is_same_v<T, ScannedRows>) {
    return std::to_string(result->size()) + " rows" +
           (result->empty() ? "" : " to " + result->back().first);
  } else {
    return "ok";
  }
}

std::string Show(ErrorCode code) { return std::string(Name(code)); }

// Adds 1 to the number at `key`.
void Increment(const AsyncTransaction& transaction, const std::string& key) {
  transaction.Get(key, [transaction, key](const Result<Value>& value) {
    if (!value) {
      return transaction.Fail(value.error());
    }
    transaction.Put(key, std::to_string(std::stoi(value->value_or("0")) + 1));
    transaction.Commit();
  });
}

class AsyncTest : public ::testing::Test {
 protected:
  explicit AsyncTest(Database database) : database_(std::move(database)) {}

  // Returns a callback that adds its outcome to `outcomes_`.
  auto Note() {
    return [this](const auto& result) { outcomes_.push_back(Show(result)); };
  }
  Words RunAll() {
    queue_->Run();
    return std::exchange(outcomes_, {});
  }
  bool IsDue(int timeout_ms = 0) {
    pollfd watched{.fd = queue_->descriptor(), .events = POLLIN, .revents = 0};
    return ::poll(&watched, 1, timeout_ms) == 1;
  }
  void RunUntil(const std::function<bool()>& is_done) {
    while (!is_done()) {
      IsDue(-1);
      queue_->RunDue();
    }
  }
  void RunAllDue() {
    while (IsDue()) {
      queue_->RunDue();
    }
  }

  Words outcomes_;
  Database database_;
  std::optional<CallbackQueue> queue_ = CallbackQueue::New().value();
  AsyncDatabase async_{*queue_, database_};
};

class AsyncDirectory : public AsyncTest {
 protected:
  AsyncDirectory() : AsyncTest(Database::Open("async", {.in_memory = true}).value()) {}

  // Unlike the hold of a transaction, it does not time out.
  std::unique_ptr<WriteGate::Hold> Hold(const std::string& key) {
    Footprint keys;
    keys.reads.AddRange({key, remote::KeyAfter(key)});
    return internal::DatabaseHandle::Of(database_)
        .engine()
        .core()
        .writes->BeginHold(keys, 1h)
        .value();
  }
};

TEST_F(AsyncDirectory, CallbacksRunOnlyInTheQueue) {
  EXPECT_FALSE(IsDue());
  async_.Put("a", "1", Note());
  EXPECT_TRUE(IsDue());
  EXPECT_EQ(outcomes_, Words{});
  EXPECT_EQ(RunAll(), Words{"ok"});
  async_.Get("a", Note());
  EXPECT_EQ(RunAll(), Words{"1"});
  async_.Delete("a", [&](const Result<void>&) { async_.Get("a", Note()); });
  async_.Put("b", "2", nullptr);
  EXPECT_EQ(RunAll(), Words{"none"});
  EXPECT_EQ(database_.Get("b").value(), "2");
}

// The default options on a simulated disk. Only one worker at a time may use its scheduler.
struct SimulatedDisk {
  SimulatedDisk() { engine.Open({}).value(); }
  TestEngine engine;
};

class AsyncJoinedWrites : protected SimulatedDisk, public AsyncTest {
 protected:
  AsyncJoinedWrites() : AsyncTest(engine.Handle()) {}

  std::uint64_t Count(OperationKind kind) { return engine.files().Count(kind); }
};

TEST_F(AsyncJoinedWrites, EachRoundTakesOneRecordAndOneSync) {
  constexpr int kWriters = 64;
  constexpr std::uint64_t kRounds = 5;
  const std::uint64_t records = Count(OperationKind::kCommit);
  const std::uint64_t syncs = Count(OperationKind::kSync);
  std::function<void(int, std::uint64_t)> put = [&](int writer, std::uint64_t round) {
    async_.Put(std::to_string(writer), std::to_string(round),
               [&, writer, round](const Result<void>& done) {
                 done.value();
                 if (round < kRounds) {
                   put(writer, round + 1);
                 }
               });
  };
  for (int writer = 0; writer < kWriters; ++writer) {
    put(writer, 1);
  }
  RunAll();
  EXPECT_EQ(Count(OperationKind::kCommit), records + kRounds);
  EXPECT_EQ(Count(OperationKind::kSync), syncs + kRounds);
}

TEST_F(AsyncJoinedWrites, KeepTheirOrderAndOutcomes) {
  const AsyncDatabase users(*queue_, database_.Keyspace("users").value());
  const std::uint64_t syncs = Count(OperationKind::kSync);
  async_.Put("n", "text", Note());
  async_.Increment("n", 1, Note());
  async_.Put("needs no WAL", "", Note(), {.applied_index = 1});
  queue_->Cancel(async_.Put("cancelled", "", nullptr));
  async_.Put("n", "40", Note());
  async_.Increment("n", 2, Note());
  users.Increment("n", 5, Note(), {.durability = Durability::kProcess});
  async_.Increment("n", -50, Note());
  const std::string invalid = Show(ErrorCode::kInvalidArgument);
  EXPECT_EQ(RunAll(), (Words{"ok", invalid, invalid, "ok", "42", "5", "-8"}));
  EXPECT_EQ(Count(OperationKind::kSync), syncs + 1);
  EXPECT_EQ(database_.Get("cancelled").value(), std::nullopt);
}

TEST_F(AsyncJoinedWrites, SurviveAPowerLossAtTheirCallback) {
  Random random(1);
  for (const std::string key : {"a", "b", "c"}) {
    async_.Increment(key, 7, [&, key](const Result<std::int64_t>& sum) {
      TestEngine after(2, engine.memory().CloneAfterPowerLoss(random, 0));
      after.Open({}).value();
      outcomes_.push_back(Show(sum) + Show(after.Get(key)));
    });
  }
  EXPECT_EQ(RunAll(), Words(3, "77"));
}

TEST_F(AsyncJoinedWrites, AllFailAndStayInvisibleIfTheirSyncFails) {
  engine.files().Plant({.kind = OperationKind::kSync, .name_part = ".wal"});
  async_.Put("a", "", Note());
  async_.Increment("b", 1, Note());
  async_.Put("c", "", Note(), {.durability = Durability::kProcess});
  EXPECT_EQ(RunAll(), Words(3, Show(ErrorCode::kIo)));
  EXPECT_EQ(database_.Count({}).value(), 0U);
}

TEST_F(AsyncJoinedWrites, AnIncrementOfAColdValueRunsAlone) {
  database_.Put("cold", "41").value();
  database_.Flush().value();
  const std::uint64_t reads = Count(OperationKind::kRead);
  async_.Increment("cold", 1, Note());
  async_.Put("other", "", Note());
  EXPECT_EQ(RunAll(), (Words{"ok", "42"}));
  EXPECT_GT(Count(OperationKind::kRead), reads);
}

TEST_F(AsyncDirectory, ReadsUseTheirKeyspaceAndSnapshot) {
  Database users = database_.Keyspace("users").value();
  users.Put("a", "old").value();
  const Snapshot before = database_.TakeSnapshot();
  users.Put("a", "new").value();
  users.Put("b", "new").value();
  const AsyncDatabase async_users(*queue_, users);
  async_users.Get("a", Note(), {.snapshot = &before});
  EXPECT_EQ(RunAll(), Words{"old"});
  async_users.Scan({.snapshot = &before}, 10, Note());
  EXPECT_EQ(RunAll(), Words{"1 rows to a"});
  async_users.Scan({.reverse = true}, 1, Note());
  EXPECT_EQ(RunAll(), Words{"1 rows to b"});
  async_.Scan({}, 10, Note());
  EXPECT_EQ(RunAll(), Words{"0 rows"});
}

TEST_F(AsyncDirectory, ReportsTheErrorsOfTheBlockingCalls) {
  async_.Put(std::string(kKeyspaceMark), "", Note());
  async_.Write(WriteBatch(), Note(), {.expire_after = 1s});
  async_.Scan({.lower = "b", .prefix = "a"}, 0, Note());
  EXPECT_EQ(RunAll(), Words(3, Show(ErrorCode::kInvalidArgument)));
  database_.Close().value();
  async_.Get("a", Note());
  async_.Put("a", "", Note());
  async_.Transact([](const AsyncTransaction& own) { Increment(own, "n"); }, Note());
  EXPECT_EQ(RunAll(), Words(3, Show(ErrorCode::kClosed)));
}

TEST_F(AsyncDirectory, HeldWritesStopNoOtherCall) {
  auto hold = Hold("held");
  for (int i = 0; i < 300; ++i) {
    async_.Put("held", "1", Note());
  }
  async_.Put("free", "1", [&](const Result<void>&) { async_.Get("free", Note()); });
  RunUntil([&] { return !outcomes_.empty(); });
  EXPECT_EQ(std::exchange(outcomes_, {}), Words{"1"});
  hold.reset();
  EXPECT_EQ(RunAll(), Words(300, "ok"));
}

TEST_F(AsyncDirectory, AHeldCommitKeepsTheLifetimesOfItsWrites) {
  auto hold = Hold("n");
  async_.Transact([](const AsyncTransaction& own) { Increment(own, "n"); }, Note(),
                  {.expire_after = 1h});
  for (int i = 0; i < 20; ++i) {
    async_.Put("free", "", Note());
    RunUntil([&] { return !outcomes_.empty(); });
    outcomes_.clear();
  }
  hold.reset();
  EXPECT_EQ(RunAll(), Words{"ok"});
  Iterator row = database_.NewIterator();
  row.Seek("n");
  EXPECT_EQ(row.value(), "1");
  EXPECT_TRUE(row.expires());
}

TEST_F(AsyncDirectory, ACancelledWriteThatWaitsForAHoldWritesNothing) {
  auto hold = Hold("held");
  for (int turns = 0; turns < 5; ++turns) {
    const CallId put = async_.Put("held", "1", Note());
    for (int i = 0; i < turns; ++i) {
      async_.Get("free", Note());
      RunUntil([&] { return !std::exchange(outcomes_, {}).empty(); });
    }
    queue_->Cancel(put);
    EXPECT_EQ(RunAll(), Words{Show(ErrorCode::kUnavailable)});
  }
  hold.reset();
  EXPECT_EQ(database_.Get("held").value(), std::nullopt);
}

TEST_F(AsyncDirectory, AReadAfterACancelledWriteSeesItsOutcome) {
  for (int i = 0; i < 300; ++i) {
    const std::string key = std::to_string(i);
    bool is_written = false;
    const CallId put = async_.Put(key, "1", [&](const Result<void>& done) { is_written = !!done; });
    queue_->RunDue();
    queue_->Cancel(put);
    async_.Get(key, Note());
    const Words read = RunAll();
    EXPECT_EQ(read, Words{is_written ? "1" : "none"});
  }
}

TEST_F(AsyncDirectory, ContendingTransactionsAllCommit) {
  for (int i = 0; i < 300; ++i) {
    async_.Transact([](const AsyncTransaction& own) { Increment(own, "n"); }, Note());
  }
  EXPECT_EQ(RunAll(), Words(300, "ok"));
  EXPECT_EQ(database_.Get("n").value(), "300");
}

TEST_F(AsyncDirectory, TransactionsThatABodyStartsAllCommit) {
  for (const int conflicts : {0, 4}) {
    int runs = 0;
    const auto body = [&](const AsyncTransaction& own) {
      own.Get("outer", [&, own](const Result<Value>&) {
        own.Put("outer", "");
        if (runs++ < conflicts) {
          database_.Put("outer", "").value();
          return own.Commit();
        }
        for (int i = 0; i < 100; ++i) {
          async_.Transact([](const AsyncTransaction& inner) { Increment(inner, "n"); },
                          [&, own](const Result<void>& outcome) {
                            Note()(outcome);
                            own.Commit();
                          });
        }
      });
    };
    async_.Transact(body, Note());
    EXPECT_EQ(RunAll(), Words(101, "ok"));
  }
  EXPECT_EQ(database_.Get("n").value(), "200");
}

// With recursion over the bodies that have ended, it would overflow the stack.
TEST_F(AsyncDirectory, EachBodyMayStartTheNextTransaction) {
  int left = 100'000;
  const std::function<void(AsyncTransaction)> body = [&](const AsyncTransaction& own) {
    own.Commit();
    if (--left > 0) {
      async_.Transact(body, nullptr);
    }
  };
  async_.Transact(body, nullptr);
  RunAll();
  EXPECT_EQ(left, 0);
}

TEST_F(AsyncDirectory, HeldWritesStopNeitherANewHoldNorAHoldersCommit) {
  auto hold = Hold("held");
  auto older = Hold("other");
  for (int i = 0; i < 300; ++i) {
    async_.Put("held", "1", nullptr);
  }
  int runs = 0;
  const auto body = [&](const AsyncTransaction& own) {
    own.Get("n", [&, own](const Result<Value>&) {
      own.Put(++runs <= 4 ? "n" : "other", "");
      if (runs <= 4) {
        database_.Put("n", "").value();
      }
      own.Commit();
    });
  };
  async_.Transact(body, Note());
  RunUntil([&] { return runs == 5; });
  for (int i = 0; i < 20; ++i) {  // Meanwhile the older hold stops the commit.
    async_.Put("free", "", Note());
    RunUntil([&] { return !std::exchange(outcomes_, {}).empty(); });
  }
  older.reset();
  RunUntil([&] { return !outcomes_.empty(); });
  EXPECT_EQ(outcomes_, Words{"ok"});
}

TEST_F(AsyncDirectory, BodiesWithHoldsMayWaitForEachOther) {
  constexpr std::size_t kBodies = 100;
  std::vector<AsyncTransaction> holders;
  for (std::size_t i = 0; i < kBodies; ++i) {
    const auto body = [&, key = std::to_string(i),
                       runs = std::make_shared<int>()](const AsyncTransaction& own) {
      own.Get(key, [&, own, key, runs](const Result<Value>&) {
        own.Put(key, "");
        if (++*runs <= 4) {
          database_.Put(key, "").value();
          return own.Commit();
        }
        if (holders.push_back(own); holders.size() == kBodies) {
          std::ranges::for_each(holders, &AsyncTransaction::Commit);
        }
      });
    };
    async_.Transact(body, Note());
  }
  EXPECT_EQ(RunAll(), Words(kBodies, "ok"));
}

TEST_F(AsyncDirectory, ABodysOwnWritePassesItsHold) {
  int runs = 0;
  const auto body = [&](const AsyncTransaction& own) {
    own.Get("n", [&, own](const Result<Value>&) {
      own.Put("n", "inside");
      async_.Put("n", std::to_string(++runs), [own](const Result<void>&) { own.Commit(); });
    });
  };
  async_.Transact(body, Note());
  EXPECT_EQ(RunAll(), Words{Show(ErrorCode::kConflict)});
  EXPECT_EQ(runs, 32);
}

TEST_F(AsyncDirectory, ATransactionsCallsTakeEffectInOrder) {
  const auto body = [&](const AsyncTransaction& own) {
    own.Get("a", Note());
    own.Put("a", "1");
    own.Scan({}, 9, Note());
    own.Add("a", 1);
    own.Put("b", "");
    own.Get("a", Note());
    own.Commit();
  };
  async_.Transact(body, Note());
  Words outcomes = RunAll();
  std::ranges::sort(outcomes);
  EXPECT_EQ(outcomes, (Words{"1 rows to a", "2", "none", "ok"}));
  EXPECT_EQ(database_.Count().value(), 2);
}

TEST_F(AsyncDirectory, ACommitWaitsForTheCallbacksOfItsReads) {
  const auto body = [](const AsyncTransaction& own) {
    own.Get("a", [own](const Result<Value>&) {
      own.Get("b", [own](const Result<Value>&) { own.Put("b", ""); });
      own.Put("a", "");
    });
    own.Commit();
  };
  async_.Transact(body, Note());
  EXPECT_EQ(RunAll(), Words{"ok"});
  EXPECT_EQ(database_.Count().value(), 2);
}

TEST_F(AsyncDirectory, AReadsCallbackMayFailACommitThatWaitsForIt) {
  const auto body = [](const AsyncTransaction& own) {
    own.Put("a", "");
    own.Get("a", [own](const Result<Value>&) {
      own.Fail({ErrorCode::kUnsupported});
      own.Put("late", "");
    });
    own.Commit();
  };
  async_.Transact(body, Note());
  EXPECT_EQ(RunAll(), Words{Show(ErrorCode::kUnsupported)});
  EXPECT_EQ(database_.Count().value(), 0);
}

TEST_F(AsyncDirectory, AWriteAfterTheCommitAborts) {
  std::optional<AsyncTransaction> kept;
  async_.Transact([&](const AsyncTransaction& own) { kept.emplace(own).Commit(); }, Note());
  EXPECT_EQ(RunAll(), Words{"ok"});
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH(kept->Put("late", ""), "would be lost");
}

TEST_F(AsyncDirectory, ATransactionThatIsDroppedFailedOrCancelledWritesNothing) {
  async_.Transact([](const AsyncTransaction& own) { own.Put("a", ""); }, Note());
  EXPECT_EQ(RunAll(), Words{Show(ErrorCode::kInvalidArgument)});
  std::optional<AsyncTransaction> kept;
  const auto keep = [&](const AsyncTransaction& own) { kept.emplace(own).Put("a", ""); };
  async_.Transact(keep, Note());
  RunAllDue();
  kept->Fail({ErrorCode::kConflict});
  EXPECT_EQ(RunAll(), Words{Show(ErrorCode::kConflict)});
  const CallId call = async_.Transact(keep, Note());
  RunAllDue();
  queue_->Cancel(call);
  kept->Commit();
  EXPECT_EQ(RunAll(), Words{Show(ErrorCode::kUnavailable)});
  kept->Get("a", Note());
  EXPECT_EQ(RunAll(), Words{Show(ErrorCode::kClosed)});
  EXPECT_EQ(database_.Count().value(), 0);
}

TEST_F(AsyncDirectory, AnExceptionLeavesTheOtherCallbacksDue) {
  async_.Write({}, [](const Result<void>&) { throw std::runtime_error("callback"); });
  async_.Write({}, Note());
  EXPECT_THROW(queue_->RunDue(), std::runtime_error);
  EXPECT_TRUE(IsDue());
  EXPECT_EQ(RunAll(), Words{"ok"});
}

TEST_F(AsyncDirectory, CallsThatEndAtOnceLeaveTheEventLoopItsTurns) {
  int left = 1'000;
  const Callback<void> again = [&](const Result<void>&) {
    if (--left > 0) {
      async_.Write({}, again);
    }
  };
  again({});
  queue_->RunDue();
  EXPECT_GT(left, 900);
  RunAllDue();
  EXPECT_EQ(left, 0);
}

TEST_F(AsyncDirectory, ACallbackMayDestroyTheQueue) {
  const auto hold = Hold("held");
  const auto captured = std::make_shared<int>();
  async_.Put("held", "", [captured, handle = async_](const Result<void>&) { ADD_FAILURE(); });
  async_.Transact([](const AsyncTransaction& own) { Increment(own, "held"); }, Note());
  async_.Get("a", [&](const Result<Value>&) { queue_.reset(); });
  queue_->Run();
  EXPECT_EQ(captured.use_count(), 1);
  async_.Get("a", Note());
  EXPECT_EQ(outcomes_, Words{Show(ErrorCode::kClosed)});
}

// Answers only when the test says so.
class SlowConnection final : public remote::ScriptedConnection {
 public:
  Result<std::unique_ptr<remote::PendingRead>> StartRead(
      const remote::ReadRequest& request, remote::PendingRead::Callback callback) override {
    hold_requests += request.hold.empty() ? 0 : 1;
    return Start<remote::ReadResponse>([this, &request] { return Read(request); }, callback);
  }
  Result<std::unique_ptr<remote::PendingCommit>> StartCommit(
      const remote::CommitRequest& request, remote::PendingCommit::Callback callback) override {
    return Start<remote::CommitResponse>([this, &request] { return Commit(request); }, callback);
  }

  // Answers all that were sent, and returns their number.
  std::size_t RoundTrip(const std::optional<Error>& error = std::nullopt) {
    std::size_t count = 0;
    for (const std::weak_ptr<End>& each : std::exchange(sent_, {})) {
      if (const std::shared_ptr<End> end = each.lock()) {
        ++count;
        (*end)(error);
      }
    }
    return count;
  }

  int sends = 0;  // Those that had something to send.
  int visits = 0;
  int hold_requests = 0;
  std::shared_ptr<SocketWatcher> watcher;

 private:
  using End = std::function<void(const std::optional<Error>&)>;

  template <typename T>
  struct Slow final : remote::Pending<T> {
    void Send() override {
      connection->sends += connection->queued_.empty() ? 0 : 1;
      std::ranges::move(std::exchange(connection->queued_, {}),
                        std::back_inserter(connection->sent_));
    }
    void SendFromLoop(const std::shared_ptr<SocketWatcher>& own) override {
      connection->watcher = own;
      ++connection->visits;
      Send();
    }
    void Postpone(std::function<void()> rest) override { rest(); }
    void Cancel() override { (*end)(Error{ErrorCode::kUnavailable}); }
    Result<T> Take() override { return *std::move(outcome); }
    Result<T> Await() override {
      (*end)(std::nullopt);
      return Take();
    }

    SlowConnection* connection = nullptr;
    std::shared_ptr<End> end;
    std::optional<Result<T>> outcome;
  };

  template <typename T>
  std::unique_ptr<remote::Pending<T>> Start(const std::function<Result<T>()>& run,
                                            const typename remote::Pending<T>::Callback& callback) {
    auto slow = std::make_unique<Slow<T>>();
    slow->connection = this;
    slow->end =
        std::make_shared<End>([&own = *slow, run, callback](const std::optional<Error>& error) {
          if (!own.outcome) {
            own.outcome.emplace(error ? Result<T>(*error) : run());
            callback(own);
          }
        });
    queued_.push_back(slow->end);
    return slow;
  }

  std::vector<std::weak_ptr<End>> queued_;
  std::vector<std::weak_ptr<End>> sent_;
};

class AsyncCluster : public AsyncTest {
 protected:
  explicit AsyncCluster(
      const std::shared_ptr<SlowConnection>& cluster = std::make_shared<SlowConnection>())
      : AsyncTest(DatabaseOf(std::make_shared<remote::RemoteDatabase>(remote::RemoteDatabase::Setup{
            .connection = cluster, .clock = std::make_shared<ManualClock>()}))),
        cluster_(*cluster) {}

  // Runs all calls to their end, and returns the number of requests in each round trip.
  std::vector<std::size_t> RoundTrips() {
    std::vector<std::size_t> sizes;
    do {
      RunAllDue();
    } while (sizes.emplace_back(cluster_.RoundTrip()) > 0);
    sizes.pop_back();
    return sizes;
  }
  void Fill(int count) {
    for (int i = 0; i < count; ++i) {
      cluster_.rows[std::to_string(100'000 + i)] = "v";
    }
  }

  SlowConnection& cluster_;
};
using Sizes = std::vector<std::size_t>;

TEST_F(AsyncCluster, TheCallsOfOneTurnLeaveTogether) {
  for (int i = 0; i < 64; ++i) {
    async_.Get("a", [&](const Result<Value>&) { async_.Put("a", "1", Note()); });
  }
  EXPECT_EQ(RoundTrips(), (Sizes{64, 64}));
  EXPECT_EQ(cluster_.sends, 2);
  EXPECT_EQ(outcomes_, Words(64, "ok"));
}

TEST_F(AsyncCluster, TheTurnThatReadsAResponseRunsItsCallbacks) {
  struct Reader final : SocketWatcher::Owner {
    void OnSocketReady(const std::shared_ptr<SocketWatcher>&) override { cluster->RoundTrip(); }
    SlowConnection* cluster = nullptr;
  };
  async_.Get("a", Note());
  async_.Get("b", Note());
  RunAllDue();
  EXPECT_EQ(cluster_.visits, 1);
  ASSERT_EQ(cluster_.watcher == nullptr, IsPortableForm());
  if (cluster_.watcher == nullptr) {
    return;
  }
  std::array<int, 2> ends{};
  ASSERT_EQ(posix::OpenPipe(ends), 0);
  const posix::Descriptor socket(ends[0]);
  const posix::Descriptor member(ends[1]);
  const auto reader = std::make_shared<Reader>();
  reader->cluster = &cluster_;
  ASSERT_TRUE(cluster_.watcher->Watch(socket.get(), POLLIN, reader));
  EXPECT_FALSE(IsDue());
  ASSERT_EQ(::write(member.get(), "", 1), 1);
  EXPECT_TRUE(IsDue());
  queue_->RunDue();
  EXPECT_EQ(outcomes_, Words(2, "none"));
  EXPECT_FALSE(IsDue());  // Although the byte is unread.
}

TEST_F(AsyncCluster, AProgramThatOnlyReadsWorksOnOneHalfWhileTheOtherIsSent) {
  int gets = 0;
  const std::function<void()> get = [&] {
    ++gets;
    async_.Get("a", [&](const Result<Value>&) { gets < 20 * 64 ? get() : void(); });
  };
  for (int i = 0; i < 64; ++i) {
    get();
  }
  for (int round = 0; round < 10; ++round) {
    RunAllDue();
    cluster_.RoundTrip();
  }
  const int before = gets;
  cluster_.sends = 0;
  queue_->RunDue();
  EXPECT_EQ(gets, before + 32);
  EXPECT_EQ(cluster_.sends, 1);
  EXPECT_TRUE(IsDue());
  EXPECT_EQ(RoundTrips(), Sizes(10, 64));
  EXPECT_EQ(cluster_.sends, 20);
}

TEST_F(AsyncCluster, TheCallsOfAProgramThatWritesStayTogether) {
  int puts = 0;
  const std::function<void()> update = [&] {
    ++puts;
    async_.Get("a", [&](const Result<Value>&) {
      async_.Put("a", "1", [&](const Result<void>&) { puts < 20 * 64 ? update() : void(); });
    });
  };
  for (int i = 0; i < 64; ++i) {
    update();
  }
  EXPECT_EQ(RoundTrips(), Sizes(40, 64));
  EXPECT_EQ(cluster_.sends, 40);
}

// Each callback of the first half ends in another way, and none may strand the second half.
TEST_F(AsyncCluster, TheSecondHalfOfManyWritesStaysDue) {
  const std::vector<std::function<void()>> first_callbacks{
      [] {}, [] { throw std::runtime_error("callback"); }, [this] { queue_->Run(); }};
  for (const std::function<void()>& first : first_callbacks) {
    async_.Put("a", "1", [&](const Result<void>&) { first(); });
    for (int i = 1; i < 512; ++i) {
      async_.Put("a", "1", Note());
    }
    RunAllDue();
    cluster_.RoundTrip();
    try {
      queue_->RunDue();
    } catch (const std::runtime_error&) {
      EXPECT_EQ(outcomes_.size(), 0U);
    }
    EXPECT_EQ(outcomes_.size() == 255, &first == first_callbacks.data());
    RunAllDue();
    EXPECT_EQ(std::exchange(outcomes_, {}), Words(511, "ok"));
  }
}

TEST_F(AsyncCluster, AHalvedTurnKeepsTheOrderOfATransactionsCalls) {
  std::optional<AsyncTransaction> transaction;
  async_.Transact([&](const AsyncTransaction& own) { transaction = own; }, Note());
  for (int i = 0; i < 512; ++i) {
    async_.Put("a", "1", nullptr);
  }
  RunAllDue();
  // This callback runs in the turn's passes, and its exception strands the calls behind it.
  async_.Write({}, [](const Result<void>&) { throw std::runtime_error("callback"); });
  for (int i = 0; i < 1'024; ++i) {
    async_.Write({}, nullptr);
  }
  transaction->Get("k", Note());
  EXPECT_THROW(queue_->RunDue(), std::runtime_error);
  transaction->Put("k", "1");
  transaction->Commit();
  cluster_.RoundTrip();
  RoundTrips();
  EXPECT_EQ(outcomes_, (Words{"none", "ok"}));
}

TEST_F(AsyncCluster, TransactionsStayTogetherFromTheirStartToTheirSuccessors) {
  for (int i = 0; i < 32; ++i) {
    const auto body = [i](const AsyncTransaction& own) { Increment(own, std::to_string(i)); };
    async_.Transact(body, [&, body](const Result<void>&) { async_.Transact(body, Note()); });
  }
  EXPECT_EQ(RoundTrips(), (Sizes{32, 32, 32, 32}));
  EXPECT_EQ(cluster_.sends, 4);
  EXPECT_EQ(cluster_.open_snapshots, 0);
}

TEST_F(AsyncCluster, TheGetsOfATransactionShareARequest) {
  cluster_.rows = {{"a", "1"}, {"b", "2"}};
  const auto body = [&](const AsyncTransaction& own) {
    own.Get("a", Note());
    own.Get("b", Note());
    own.Put("b", "3");
    own.Get("b", Note());
    own.Get("a", Note());
    own.Commit();
  };
  async_.Transact(body, Note());
  EXPECT_EQ(RoundTrips(), (Sizes{1, 1}));
  EXPECT_EQ(outcomes_, (Words{"1", "2", "3", "1", "ok"}));
  EXPECT_EQ(cluster_.checked, "a=1 b=1 ");
}

TEST_F(AsyncCluster, TheGetsOfASnapshotShareARequest) {
  const Snapshot snapshot = database_.TakeSnapshot();
  for (int i = 0; i < 200; ++i) {
    async_.Get("a", Note(), {.snapshot = &snapshot});
  }
  EXPECT_EQ(RoundTrips(), Sizes{1});
  EXPECT_EQ(outcomes_, Words(200, "none"));
}

TEST_F(AsyncCluster, FewRequestsForHoldsWaitAtOnce) {
  cluster_.commit_failures = 1'000;
  const auto fan_out = [&](const AsyncTransaction& outer) {
    outer.Commit();
    for (int i = 0; i < 1'000; ++i) {
      async_.Transact([i](const AsyncTransaction& own) { Increment(own, std::to_string(i)); },
                      Note());
    }
  };
  async_.Transact(fan_out, nullptr);
  const Sizes sizes = RoundTrips();
  EXPECT_EQ(sizes.at(2), async::HoldRequests::kRequestsMax);
  EXPECT_EQ(outcomes_, Words(1'000, "ok"));
}

TEST_F(AsyncCluster, AnInvalidKeyFailsOnlyItsOwnGet) {
  const auto body = [&](const AsyncTransaction& own) {
    own.Get("", Note());
    own.Get("b", Note());
    own.Commit();
  };
  async_.Transact(body, Note());
  for (int i = 0; i < 2; ++i) {
    RunAllDue();
    cluster_.RoundTrip(Error{ErrorCode::kInvalidArgument});
  }
  EXPECT_EQ(RoundTrips(), Sizes{1});
  EXPECT_EQ(outcomes_, (Words{Show(ErrorCode::kInvalidArgument), "none", "ok"}));
}

TEST_F(AsyncCluster, AnInvalidKeyAmongManyCostsFewRequests) {
  const auto body = [&](const AsyncTransaction& own) {
    for (int i = 0; i < 256; ++i) {
      own.Get(std::to_string(i), Note());
    }
    own.Commit();
  };
  async_.Transact(body, nullptr);
  for (int keys = 256; keys > 0; keys /= 2) {  // All of these have the first key.
    RunAllDue();
    cluster_.RoundTrip(Error{ErrorCode::kInvalidArgument});
  }
  EXPECT_EQ(RoundTrips().size(), 8U);
  EXPECT_EQ(std::ranges::count(outcomes_, "none"), 255);
}

TEST_F(AsyncCluster, ScansTakeTheRoundTripsOfBlockingOnes) {
  Fill(10'000);
  async_.Scan({}, 20, Note());
  EXPECT_EQ(RoundTrips().size(), 1);
  async_.Scan({.reverse = true}, 1'000, Note());
  EXPECT_EQ(RoundTrips().size(), 2);
  async_.Scan({}, SIZE_MAX, Note());
  EXPECT_EQ(RoundTrips().size(), 4);
  EXPECT_EQ(outcomes_, (Words{"20 rows to 100019", "1000 rows to 109000", "10000 rows to 109999"}));
  EXPECT_EQ(cluster_.open_snapshots, 0);
}

TEST_F(AsyncCluster, ALongScanRequestsItsNextPageEarly) {
  Fill(10'000);
  for (const std::optional<Error>& early : {std::optional<Error>(), {Error{ErrorCode::kIo}}}) {
    Iterator rows = database_.NewIterator();
    int count = 1;
    for (rows.SeekToFirst(); count < 1'056; rows.Next()) {
      ++count;
    }
    EXPECT_EQ(cluster_.RoundTrip(), 0);
    rows.Next();
    EXPECT_EQ(cluster_.RoundTrip(early), 1);
    const int reads = cluster_.reads;
    for (; rows.valid(); rows.Next()) {
      ++count;
    }
    EXPECT_EQ(count, 10'000);
    EXPECT_EQ(cluster_.reads - reads, early ? 1 : 0);
  }
}

TEST_F(AsyncCluster, OnlyOneRequestForAHoldWaitsAtTheCluster) {
  cluster_.commit_failures = 100;
  for (int i = 0; i < 100; ++i) {
    async_.Transact([](const AsyncTransaction& own) { Increment(own, "n"); }, Note());
  }
  for (int i = 0; i < 2; ++i) {
    RunAllDue();
    cluster_.RoundTrip();
  }
  RunAllDue();
  EXPECT_EQ(cluster_.hold_requests, 1);
  cluster_.RoundTrip(Error{ErrorCode::kUnavailable});
  RunAllDue();
  EXPECT_EQ(cluster_.hold_requests, 100);  // They do not time out one after the other.
  RoundTrips();
  EXPECT_EQ(std::ranges::count(outcomes_, "ok"), 99);
}

TEST_F(AsyncCluster, ABodysOwnWriteEndsItsHold) {
  cluster_.commit_failures = 1;
  const auto body = [&](const AsyncTransaction& own) {
    own.Get("n", [&, own](const Result<Value>&) {
      own.Put("n", "1");
      async_.Put("n", "2", [own](const Result<void>&) { own.Commit(); });
    });
  };
  async_.Transact(body, Note());
  RoundTrips();
  EXPECT_EQ(cluster_.hold_requests, 1);
  EXPECT_EQ(cluster_.delayed_writes, 0);
}

TEST_F(AsyncCluster, ALostSnapshotRunsTheBodyAgain) {
  cluster_.losses = 1;
  const auto body = [](const AsyncTransaction& own) {
    own.Get("a", [own](const Result<Value>&) { Increment(own, "b"); });
  };
  async_.Transact(body, Note());
  EXPECT_EQ(RoundTrips().size(), 5);
  EXPECT_EQ(outcomes_, Words{"ok"});
}

TEST_F(AsyncCluster, CancellingEndsTheWaitWithoutAnAnswer) {
  const CallId get = async_.Get("a", Note());
  const CallId transact =
      async_.Transact([](const AsyncTransaction& own) { Increment(own, "n"); }, Note());
  RunAllDue();
  const CallId unsent = async_.Put("a", "", Note());
  for (const CallId call : {get, transact, unsent}) {
    queue_->Cancel(call);
  }
  EXPECT_EQ(RunAll(), Words(3, Show(ErrorCode::kUnavailable)));
  EXPECT_EQ(RoundTrips(), Sizes{});
}

TEST_F(AsyncCluster, AForkedChildLeavesTheQueueToItsParent) {
  async_.Get("a", Note());
  const auto in_child = [&] {
    async_.Get("a", Note());
    queue_->Run();
    queue_.reset();
    return outcomes_ == Words{Show(ErrorCode::kClosed)} ? kRight : kWrong;
  };
  EXPECT_EQ(RunInChild(in_child), kRight);
  EXPECT_EQ(RoundTrips(), Sizes{1});
  EXPECT_EQ(outcomes_, Words{"none"});
}

}  // namespace
}  // namespace firn::async_test
