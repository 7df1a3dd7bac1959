// SPDX-License-Identifier: Apache-2.0
//
// Compares expiring values and their operands with a model that applies each operand at write time.
// The result must not depend on when a flush, compaction or recovery applies it. A follower that
// lags by any time must reach the same state from the changes alone. Meanwhile the wall clock
// steps and the machine reboots, and a snapshot must keep showing what it showed at first.
#include <gtest/gtest.h>

#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "db/database_handle.h"
#include "engine/engine_testing.h"
#include "engine/run_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"
#include "format/operand.h"

namespace firn::expiry_test {
namespace {

using namespace std::chrono_literals;  // NOLINT(google-build-using-namespace): for tests.
using std::chrono::milliseconds;

class ExpiryRun {
 public:
  explicit ExpiryRun(std::uint64_t seed) : random_(seed), engine_(seed), options_(SmallOptions()) {
    options_.auto_compaction = !random_.OneIn(3);
    if (seed % 2 == 0) {
      options_.keep_changes_for = std::chrono::years(2);  // Beyond the future that a run visits.
    }
  }

  void Run(int steps) {
    engine_.Open(options_).value();
    for (int step = 0; step < steps && !testing::Test::HasFailure(); ++step) {
      Step();
      Check(model_, Now());
      if (snapshot_) {
        Check(snapshot_->values, snapshot_->time, &snapshot_->snapshot);
      }
      if (options_.keep_changes_for.count() > 0 && random_.OneIn(40)) {
        CatchUp();
        Check(copy_, Now());
      }
    }
  }

 private:
  struct Value {
    std::string bytes;
    std::optional<milliseconds> expires;
  };
  using Values = std::map<std::string, Value>;
  struct ModelSnapshot {
    Snapshot snapshot;
    Values values;
    milliseconds time;
  };

  static std::string Sum(std::string_view text, std::int64_t addend) {
    std::int64_t number = 0;  // Stays 0 if the text overflows.
    std::from_chars(text.data(), text.data() + text.size(), number);
    return std::to_string(number + addend);
  }

  void Step() {
    switch (random_.Below(20)) {
      case 0: engine_.engine().Flush().value(); break;
      case 1: engine_.engine().CompactLevel(static_cast<int>(random_.Below(3))).value(); break;
      case 2: engine_.engine().CompactRange({}).value(); break;
      case 3: Reopen(); break;
      case 4: StepClock(); break;
      case 5:
      case 6: engine_.scheduler().Advance(milliseconds(1 + random_.Below(40))); break;
      case 7: random_.OneIn(2) ? Reboot() : RebootIntoTheFuture(); break;
      case 8: snapshot_.emplace(engine_.engine().TakeSnapshot(), model_, Now()); break;
      default: Write();
    }
  }

  // The model knows only the time that has really passed.
  milliseconds Now() { return engine_.clock().UnixNow() - engine_.clock().wall_error(); }
  milliseconds WithoutError(std::chrono::system_clock::time_point time) {
    return UnixTimeOf(time) - engine_.clock().wall_error();
  }

  // As the next tick does. Otherwise a kill would bring back a gap, for a later step to act on.
  void StoreTime() { engine_.engine().core().state.tree.StoreTime(); }

  void StepClock() {
    constexpr std::array<std::chrono::hours, 5> kErrors = {-8760h, -1h, 0h, 1h, 8760h};
    engine_.SetWallClockError(kErrors[random_.Below(kErrors.size())]);
  }

  // The clock is right, or as wrong as before. A compaction by the user confirms the downtime.
  void Reboot() {
    snapshot_.reset();
    engine_.Close().value();
    engine_.clock().Advance(milliseconds(random_.Below(50)));
    engine_.clock().Reboot();
    engine_.Open(options_).value();
    engine_.engine().CompactLevel(0).value();
    StoreTime();
  }

  // Nothing is written meanwhile, and afterwards the model must hold as before.
  void RebootIntoTheFuture() {
    snapshot_.reset();
    engine_.Close().value();
    engine_.clock().Reboot();
    engine_.clock().StepWall(std::chrono::days(365));
    engine_.Open(options_).value();
    if (random_.OneIn(4)) {
      Reopen();
    }
    engine_.engine().Flush().value();
    engine_.scheduler().Advance(milliseconds(random_.Below(20)));
    engine_.scheduler().RunUntilIdle();
    engine_.clock().StepWall(-std::chrono::days(365));
    StoreTime();
  }

  void Reopen() {
    snapshot_.reset();
    if (random_.OneIn(2)) {
      engine_.CrashByKill();
    } else {
      engine_.Close().value();
    }
    engine_.Open(options_).value();
  }

  void Write() {
    const std::string key(1, static_cast<char>('a' + random_.Below(4)));
    const milliseconds now = Now();
    const std::optional<milliseconds> lifetime =
        random_.OneIn(2) ? std::optional(milliseconds(random_.Below(100))) : std::nullopt;
    const std::shared_ptr<Engine> engine = engine_.engine().shared_from_this();
    const internal::DatabaseHandle handle(engine, nullptr,
                                          internal::DatabaseHandle::OnDestruction::kLeavesOpen);
    if (const auto found = model_.find(key);
        found != model_.end() && found->second.expires && *found->second.expires <= now) {
      model_.erase(found);
    }
    const bool is_new = !model_.contains(key);
    const auto expires = lifetime ? std::optional(now + *lifetime) : std::nullopt;
    WriteBatch batch;
    const bool may_overflow = !is_new && model_[key].bytes.size() > 17;
    switch (random_.Below(may_overflow ? 2 : 5)) {
      case 0:
        batch.Delete(key);
        model_.erase(key);
        break;
      case 1:
        batch.Put(key, "7");
        model_[key] = {"7", expires};
        break;
      case 2:
        batch.Append(key, "1");
        model_[key].bytes += "1";
        break;
      default: batch.Add(key, 3); model_[key].bytes = Sum(model_[key].bytes, 3);
    }
    if (is_new && model_.contains(key)) {
      model_[key].expires = expires;
    }
    handle.Write(batch, {.expire_after = lifetime}).value();
  }

  // Follows docs/data/changes.md, and uses no clock.
  void CatchUp() {
    ChangeStream changes = engine_.Handle().ChangesSince(copied_sequence_).value();
    while (const std::optional<Change> change = changes.Next().value()) {
      copied_sequence_ = change->sequence;
      const BatchEntry& entry = change->entry;
      const std::string key(entry.key);
      const auto expires =
          entry.expires ? std::optional(WithoutError(*entry.expires)) : std::nullopt;
      const auto written = changes.write_time();
      const auto old = copy_.find(key);
      if (!written || old == copy_.end() ||
          old->second.expires.value_or(milliseconds::max()) <= WithoutError(*written)) {
        copy_[key] = {"", expires};
      }
      std::string& bytes = copy_[key].bytes;
      if (entry.kind == BatchEntry::Kind::kDelete) {
        copy_.erase(key);
      } else if (entry.kind == BatchEntry::Kind::kAdd) {
        bytes = Sum(bytes, std::stoll(std::string(entry.value)));
      } else {
        bytes += entry.value;
      }
    }
  }

  void Check(const Values& expected, milliseconds now, const Snapshot* snapshot = nullptr) {
    std::map<std::string, std::string> living;
    for (const auto& [key, value] : expected) {
      if (!value.expires || *value.expires > now) {
        living[key] = value.bytes;
      }
    }
    std::map<std::string, std::string> got;
    Iterator rows = engine_.Handle().NewIterator({.snapshot = snapshot});
    for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
      got.emplace(rows.key(), rows.value());
      const std::optional<milliseconds> expires = expected.at(std::string(rows.key())).expires;
      ASSERT_EQ(rows.expires() ? std::optional(WithoutError(*rows.expires())) : std::nullopt,
                expires);
    }
    ASSERT_EQ(got, living);
    for (const std::string key : {"a", "b", "c", "d"}) {
      const auto want = living.find(key);
      ASSERT_EQ(engine_.Get(key, {.snapshot = snapshot}).value(),
                want == living.end() ? std::nullopt : std::optional(want->second));
    }
  }

  Random random_;
  TestEngine engine_;
  Options options_;
  Values model_;
  Values copy_;
  std::uint64_t copied_sequence_ = 0;
  std::optional<ModelSnapshot> snapshot_;
};

TEST(Expiry, MergedValuesMatchTheModel) {
  ForSeeds(1, 60, [](std::uint64_t seed) { ExpiryRun(seed).Run(800); });
}

TEST(Expiry, IsSetPerKeyInABulkLoad) {
  TestEngine engine;
  engine.Open({}).value();
  Database database = engine.Handle();
  const auto soon = TimePointOf(engine.engine().UnixNow() + milliseconds(100));
  BulkLoad load = database.BeginBulkLoad().value();
  load.Put("a", std::string(100'000, 'v'), soon).value();
  load.Put("b", "for ever").value();
  load.Finish().value();
  Iterator rows = database.NewIterator();
  rows.SeekToFirst();
  EXPECT_EQ(rows.value(), std::string(100'000, 'v'));
  EXPECT_EQ(rows.expires(), soon);
  rows.Next();
  EXPECT_EQ(rows.expires(), std::nullopt);
  engine.scheduler().Advance(milliseconds(100));
  EXPECT_EQ(database.Get("a").value(), std::nullopt);
  EXPECT_EQ(database.Get("b").value(), "for ever");
}

TEST(Expiry, Before1970HasPassed) {
  TestEngine engine;
  engine.Open({}).value();
  WriteBatch batch;
  batch.Put("k", "v", std::chrono::system_clock::time_point(milliseconds(-1)));
  engine.Write(batch).value();
  EXPECT_EQ(engine.Get("k").value(), std::nullopt);
}

TEST(ExpireAfter, ThatEndsBefore1970HasPassed) {
  TestEngine engine;
  engine.Open({}).value();
  Database database = engine.Handle();
  for (const milliseconds lifetime :
       {milliseconds(std::chrono::years(-100)), milliseconds::min()}) {
    const WriteOptions options{.expire_after = lifetime};
    database.Put("put", "1", options).value();
    database.Add("add", 1, options).value();
    Transaction transaction = database.Begin();
    transaction.Put("commit", "1");
    transaction.Commit(options).value();
    for (const char* key : {"put", "add", "commit"}) {
      EXPECT_EQ(database.Get(key).value(), std::nullopt) << key;
    }
  }
}

TEST(Expiry, IsExactForAHotCounterWhoseBaseIsInATable) {
  TestEngine engine;
  engine.Open({}).value();
  Database database = engine.Handle();
  database.Put("hits", "5", {.expire_after = milliseconds(100)}).value();
  database.Put("log", "old", {.expire_after = milliseconds(100)}).value();
  database.CompactRange().value();
  for (int i = 0; i < 300; ++i) {
    database.Add("hits", 1).value();
    database.Append("log", "x").value();
    engine.scheduler().Advance(milliseconds(1));
  }
  // Reads of the counter stay cheap: the memtable holds a plain value.
  const Lookup newest("hits", kSequenceMax);
  EXPECT_EQ(engine.engine().CurrentViewReference()->active->Find(newest)->kind, Kind::kPut);
  database.Flush().value();
  EXPECT_EQ(database.Get("hits").value(), "200");
  EXPECT_EQ(database.Get("log").value(), std::string(200, 'x'));
}

// A mostly expired table must not be rewritten endlessly.
TEST(Expiry, RetainedEntriesDoNotCauseACompactionLoop) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  WriteBatch put;
  put.Put("k", std::string(1'000, 'v'),
          std::chrono::system_clock::time_point(engine.engine().UnixNow() + milliseconds(50)));
  engine.Write(put).value();
  engine.engine().CompactRange({}).value();
  WriteBatch add;
  add.Append("k", "+");
  engine.Write(add).value();
  engine.scheduler().Advance(std::chrono::minutes(1));
  engine.scheduler().RunUntilIdle();
  const std::uint64_t compactions = engine.engine().GetStatistics().compactions;
  engine.scheduler().Advance(std::chrono::minutes(1));
  engine.scheduler().RunUntilIdle();
  EXPECT_EQ(engine.engine().GetStatistics().compactions, compactions);
  EXPECT_EQ(engine.Get("k").value(), std::nullopt);
  engine.engine().CompactRange({}).value();
  EXPECT_EQ(engine.Get("k").value(), std::nullopt);
}

TEST(ExpireAfter, IsHonouredOrRefusedByEveryWrite) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path()).value();
  Database sessions = database.Keyspace("sessions", {.expire_after = milliseconds(0)}).value();
  const WriteOptions over{.expire_after = milliseconds(0)};
  const WriteOptions never{.expire_after = milliseconds::max()};
  database.Put("put", "1", over).value();
  database.Add("add", 1, over).value();
  database.Append("append", "1", over).value();
  for (const char* key : {"put", "add", "append"}) {
    EXPECT_EQ(database.Get(key).value(), std::nullopt) << key;
  }
  database.Put("put", "1", never).value();
  database.Add("add", 1, never).value();
  EXPECT_EQ(database.Get("put").value(), "1");
  EXPECT_EQ(database.Get("add").value(), "1");
  database.Delete("put", over).value();

  for (const WriteOptions& options : {over, never}) {
    Transaction transaction = database.Begin();
    transaction.Put("commit", "1");
    transaction.Add("sum", 1);
    transaction.Commit(options).value();
    const auto put = [](Transaction& each) -> Result<void> {
      each.Put("transact", "1");
      return {};
    };
    database.Transact(put, options).value();
    for (const char* key : {"commit", "sum", "transact"}) {
      EXPECT_EQ(database.Get(key).value().has_value(), options.expire_after == never.expire_after)
          << key;
    }
  }
  WriteBatch batch;
  batch.Put("batch", "1");
  EXPECT_EQ(database.Write(batch, over).error().code, ErrorCode::kInvalidArgument);

  sessions.Add("0 sets none", 1).value();
  EXPECT_EQ(sessions.Get("0 sets none").value(), "1");
  Database brief = database.Keyspace("sessions", {.expire_after = milliseconds(1)}).value();
  brief.Add("counter", 1).value();
  Transaction counting =
      database.Keyspace("days", {.expire_after = std::chrono::hours(24)})->Begin();
  counting.Add("counter", 1);
  EXPECT_EQ(counting.Get("counter").value(), "1");
  counting.For(brief);
  counting.Append("list", "1");
  counting.Commit().value();
  std::string seen = "x";
  while (!seen.empty()) {  // Expiry follows the real clock here.
    seen = brief.Get("counter").value().value_or("") + brief.Get("list").value().value_or("");
  }
  brief.Put("stays", "1", never).value();
  EXPECT_EQ(brief.Get("stays").value(), "1");
}

// Operands from earlier releases have no timestamp and do not combine with those that do.
TEST(Expiry, OperandsOfEarlierVersionsAreApplied) {
  MergeResult value{.bytes = "5", .expires = UnixTime(60)};
  const auto apply = [&value](std::string_view operand) {
    ApplyOperands(value, {&operand, 1}, {.now = UnixTime(50)}).value();
  };
  apply(EncodeOperand(OperandKind::kAdd, "1"));
  EXPECT_EQ(value.bytes, "6");
  const std::string combined = std::string("\x81\x03\0\0\0\0\0\0\0", 9) + "10";
  apply(combined);
  EXPECT_EQ(value.bytes, "16");
  EXPECT_EQ(FirstOf(combined, SequenceNumber{9}), SequenceNumber{3});
  OperandCombiner combiner;
  combiner.AddNewer(combined, {9});
  EXPECT_FALSE(
      combiner.AddNewer(WithWriteTime(EncodeOperand(OperandKind::kAdd, "1"), UnixTime(1)), {10}));
}

TEST(Expiry, AFewLongLivedEntriesDoNotKeepExpiredOnesOnDisk) {
  TestEngine engine;
  engine.Open({}).value();
  Database database = engine.Handle();
  for (int i = 0; i < 1'000; ++i) {
    const milliseconds lifetime = i % 500 == 0 ? std::chrono::days(30) : milliseconds(5'000);
    database.Put(std::to_string(i), "value", {.expire_after = lifetime}).value();
  }
  database.CompactRange().value();
  engine.scheduler().Advance(std::chrono::minutes(1));
  engine.scheduler().RunUntilIdle();
  EXPECT_EQ(engine.EntriesInTables(), 2u);
}

}  // namespace
}  // namespace firn::expiry_test
