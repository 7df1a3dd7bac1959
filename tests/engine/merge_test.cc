// SPDX-License-Identifier: Apache-2.0
//
// Tests merge operators and expiry, and compares merges with a model across flushes, compactions,
// snapshots and reopens.
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "engine/engine_testing.h"
#include "engine/model_sum.h"
#include "engine/run_testing.h"
#include "engine/script_runner.h"

namespace firn::merge_test {
namespace {

using Content = History::Content;

// Prepends the operand, so the result depends on order and differs from the built-in operators.
std::string PutInFront(std::string_view, std::optional<std::string_view> value,
                       std::string_view operand) {
  return std::string(operand).append(value.value_or("-"));
}

class MergeRun {
 public:
  explicit MergeRun(std::uint64_t seed) : random_(seed), engine_(seed), options_(SmallOptions()) {
    options_.callbacks.merge = PutInFront;
    options_.auto_compaction = !random_.OneIn(3);
  }

  void Run(int steps) {
    engine_.Open(options_).value();
    for (int step = 0; step < steps; ++step) {
      Step();
    }
    Compare();
  }

 private:
  void Step() {
    switch (random_.Below(40)) {
      case 0: engine_.engine().Flush().value(); break;
      case 1: engine_.engine().CompactLevel(static_cast<int>(random_.Below(3))).value(); break;
      case 2: engine_.scheduler().RunUntilIdle(); break;
      case 3: Reopen(); break;
      case 4:
        if (snapshots_.size() < 3) {
          snapshots_.push_back({engine_.engine().TakeSnapshot(), model_});
        }
        break;
      case 5:
        if (!snapshots_.empty()) {
          snapshots_.pop_front();
        }
        break;
      case 6: Compare(); break;
      case 7: engine_.engine().CompactRange({}).value(); break;
      default: Write();
    }
  }

  void Write() {
    WriteBatch batch;
    const Content unchanged = model_;
    bool is_refused = false;
    for (std::uint64_t left = 1 + random_.Below(4); left > 0; --left) {
      const std::string key = ScriptRunner::Key(random_.Below(30));
      const auto found = model_.find(key);
      const std::string before = found == model_.end() ? "" : found->second;
      switch (random_.Below(8)) {
        case 0:
          batch.Delete(key);
          model_.erase(key);
          break;
        case 1: {
          const std::string value =
              std::to_string(random_.Below(1000)) + (random_.OneIn(4) ? "\n" : "");
          batch.Put(key, value);
          model_[key] = value;
          break;
        }
        case 2:
          batch.Merge(key, "1");
          model_[key] = "1" + (found == model_.end() ? "-" : before);
          break;
        case 3: {
          const std::string more(random_.OneIn(6) ? 700 : 3, '0');
          batch.Append(key, more);
          model_[key] = before + more;
          break;
        }
        case 4:
          batch.DeleteRange(key, key + '\0');
          model_.erase(key);
          break;
        default:
          const auto sum = ModelSum(found == model_.end() ? "0" : before, 7);
          if (sum || random_.OneIn(4)) {
            batch.Add(key, 7);
            model_[key] = sum.value_or("");
            is_refused = is_refused || !sum;
          }
      }
    }
    const Result<void> written = batch.empty() ? Result<void>() : engine_.Write(batch);
    ASSERT_EQ(written.has_value(), !is_refused);
    if (is_refused) {
      EXPECT_EQ(written.error().code, ErrorCode::kInvalidArgument);
      model_ = unchanged;
    }
  }

  void Reopen() {
    snapshots_.clear();
    if (random_.OneIn(2)) {
      engine_.CrashByKill();
    } else {
      engine_.Close().value();
    }
    engine_.Open(options_).value();
  }

  // The keys that differ.
  static std::string Differences(const Content& got, const Content& want) {
    std::string text;
    Content all = want;
    all.insert(got.begin(), got.end());
    for (const auto& [key, ignored] : all) {
      const auto left = got.find(key);
      const auto right = want.find(key);
      const std::string a = left == got.end() ? "(absent)" : left->second;
      const std::string b = right == want.end() ? "(absent)" : right->second;
      text += a == b ? "" : key + ": " + a.substr(0, 40) + " instead of " + b.substr(0, 40) + "\n";
    }
    return text;
  }

  void Compare() {
    ASSERT_EQ(Differences(ReadAll(engine_.engine()).value(), model_), "");
    for (const auto& [snapshot, content] : snapshots_) {
      ASSERT_EQ(Differences(ReadAll(engine_.engine(), {.snapshot = &snapshot}).value(), content),
                "");
    }
    for (int i = 0; i < 30; ++i) {
      const auto found = model_.find(ScriptRunner::Key(static_cast<std::uint64_t>(i)));
      ASSERT_EQ(engine_.Get(ScriptRunner::Key(static_cast<std::uint64_t>(i))).value(),
                found == model_.end() ? std::nullopt : std::optional(found->second));
    }
  }

  Random random_;
  TestEngine engine_;
  Options options_;
  Content model_;
  std::deque<std::pair<Snapshot, Content>> snapshots_;
};

TEST(Merge, MatchesTheModel) {
  ForSeeds(1, 60, [](std::uint64_t seed) { MergeRun(seed).Run(1'500); });
}

TEST(Merge, ACounterCompactsToOneEntry) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  for (int i = 0; i < 20'000; ++i) {
    WriteBatch batch;
    batch.Add("visits", 1);
    engine.Write(batch).value();
  }
  engine.engine().CompactRange({}).value();
  EXPECT_EQ(engine.Get("visits").value(), "20000");
  EXPECT_EQ(engine.EntriesInTables(), 1u);
}

TEST(Merge, ReadsFailWithoutTheMergeFunction) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  engine.Put("a", "1").value();
  WriteBatch batch;
  batch.Merge("k", "operand");
  engine.Write(batch).value();
  engine.Put("z", "1").value();
  EXPECT_EQ(
      engine.Get("k").error().Describe(),
      "unsupported: key \"k\": no merge operator: reopen the database with Callbacks::merge set");
  {
    Iterator rows = engine.engine().NewIterator({});
    rows.SeekToFirst();
    rows.Next();
    EXPECT_FALSE(rows.valid());
    EXPECT_EQ(rows.status().error().code, ErrorCode::kUnsupported);
    rows.Seek("l");
    EXPECT_EQ(rows.key(), "z");
  }
  engine.engine().CompactRange({}).value();  // Keeps the operand.
  engine.Close().value();
  Options options = SmallOptions();
  options.callbacks.merge = PutInFront;
  engine.Open(options).value();
  EXPECT_EQ(engine.Get("k").value(), "operand-");
}

// Adding to a one-minute counter keeps its expiry. Once expired, it restarts from zero.
TEST(Expiry, ACounterKeepsItsExpiryAndThenRestarts) {
  constexpr std::chrono::minutes kMinute(1);
  for (const bool is_in_tables : {false, true}) {
    TestEngine engine;
    engine.Open(SmallOptions()).value();
    const auto settle = [&] {
      if (is_in_tables) {
        engine.engine().CompactRange({}).value();
      }
    };
    const auto add = [&engine](std::int64_t number) {
      WriteBatch batch;
      batch.Add("hits", number);
      engine.Write(batch).value();
    };
    WriteBatch batch;
    batch.Put("hits", "5",
              std::chrono::system_clock::time_point(engine.engine().UnixNow() + kMinute));
    engine.Write(batch).value();
    settle();
    add(1);
    EXPECT_EQ(engine.Get("hits").value(), "6");
    settle();
    engine.scheduler().Advance(2 * kMinute);
    EXPECT_EQ(engine.Get("hits").value(), std::nullopt);
    add(2);
    EXPECT_EQ(engine.Get("hits").value(), "2");
    engine.engine().Flush().value();
    EXPECT_EQ(engine.Get("hits").value(), "2");
    engine.engine().CompactRange({}).value();
    EXPECT_EQ(engine.Get("hits").value(), "2");
  }
}

TEST(Expiry, HidesExpiredValuesAndReclaimsTheirSpace) {
  TestEngine engine;
  Options options = SmallOptions();
  options.memory_budget_bytes = 16 << 20;
  engine.Open(options).value();
  const auto at = [&engine](std::chrono::seconds later) {
    return std::chrono::system_clock::time_point(engine.engine().UnixNow() + later);
  };
  engine.Put("older", "stays").value();
  WriteBatch batch;
  batch.Put("older", "for a while", at(std::chrono::seconds(10)));
  batch.Put("short", std::string(2 << 20, 'v'), at(std::chrono::seconds(10)));
  batch.Put("long", "value", at(std::chrono::seconds(1'000)));
  engine.Write(batch).value();
  EXPECT_EQ(ReadAll(engine.engine()).value().size(), 3u);
  engine.engine().Flush().value();
  EXPECT_EQ(engine.Get("older").value(), "for a while");
  EXPECT_EQ(engine.engine().GetPinned("long", {}).value()->view(), "value");
  engine.scheduler().Advance(std::chrono::seconds(11));
  EXPECT_EQ(engine.Get("older").value(), std::nullopt);  // The old value does not reappear.
  EXPECT_EQ(ReadAll(engine.engine()).value(), (Content{{"long", "value"}}));
  engine.engine().CompactRange({}).value();
  EXPECT_EQ(ReadAll(engine.engine()).value(), (Content{{"long", "value"}}));
  std::uint64_t bytes = 0;
  for (const LevelInfo& level : engine.engine().Levels()) {
    bytes += level.total_bytes;
  }
  EXPECT_LT(bytes, 10'000u);
}

MergeFunction JoinWith(char separator) {
  return [separator](auto, std::optional<std::string_view> value, std::string_view operand) {
    return (value ? std::string(*value) + separator : std::string()).append(operand);
  };
}

TEST(Merge, EachKeyspaceUsesItsOwnOperatorEvenBeforeItIsOpened) {
  Options options = SmallOptions();
  options.callbacks.merge = JoinWith('?');
  const MergeOperators operators = {{"", {.merge = JoinWith('.')}},
                                    {"tags", {.merge = JoinWith(','), .associative = true}}};
  TestEngine engine;
  engine.Open(options, operators).value();
  for (const char* operand : {"a", "b", "c"}) {
    Database database = engine.Handle();
    database.Merge("k", operand).value();
    database.Keyspace("tags")->Merge("k", operand).value();
    database.Keyspace("other")->Merge("k", operand).value();
  }
  engine.CrashByKill();
  engine.Open(options, operators).value();
  engine.engine().CompactRange({}).value();  // The names of keyspaces are not loaded yet.
  Database database = engine.Handle();
  database.CompactRange().value();
  EXPECT_EQ(database.Get("k").value(), "a.b.c");
  EXPECT_EQ(database.Keyspace("tags")->Get("k").value(), "a,b,c");
  EXPECT_EQ(database.Keyspace("other")->Get("k").value(), "a?b?c");
}

TEST(Merge, AnAssociativeOperatorFoldsInPairs) {
  constexpr std::size_t kOperands = 100'000;
  std::size_t calls = 0;
  std::size_t bytes_copied = 0;
  const auto concatenate = [&](auto, std::optional<std::string_view> value, auto operand) {
    ++calls;
    bytes_copied += value.value_or("").size() + operand.size();
    return std::string(value.value_or("")).append(operand);
  };
  TestEngine engine;
  engine.Open({}, {{"", {.merge = concatenate, .associative = true}}}).value();
  std::string expected;
  WriteBatch batch;
  for (std::size_t i = 0; i < kOperands; ++i) {
    expected.push_back(static_cast<char>('a' + i % 26));
    batch.Merge("k", expected.substr(i));
  }
  engine.Write(batch).value();
  EXPECT_TRUE(engine.Get("k").value() == expected);
  EXPECT_LT(bytes_copied, 20 * kOperands);
  engine.engine().Flush().value();
  calls = 0;
  EXPECT_TRUE(engine.Get("k").value() == expected);
  EXPECT_LT(calls, 10u);
}

TEST(Merge, AFlushPacksOperandsOnBothSidesOfASnapshot) {
  TestEngine engine;
  engine.Open({}, {{"", {.merge = PutInFront}}}).value();
  WriteBatch batch;
  for (int i = 0; i < 10'000; ++i) {
    batch.Merge("merged", "m");
    batch.Append("appended", std::string(72, 'a'));
  }
  engine.Write(batch).value();
  const Snapshot snapshot = engine.engine().TakeSnapshot();
  engine.Write(batch).value();
  engine.engine().Flush().value();
  EXPECT_LT(engine.EntriesInTables(), 20u);
  EXPECT_EQ(engine.Get("merged", {.snapshot = &snapshot}).value()->size(), 10'001u);
  EXPECT_EQ(engine.Get("merged").value()->size(), 20'001u);
  EXPECT_EQ(engine.Get("appended", {.snapshot = &snapshot}).value()->size(), 720'000u);
  EXPECT_EQ(engine.Get("appended").value()->size(), 1'440'000u);
}

TEST(Merge, AResultAboveTheValueLimitSurvivesCompaction) {
  const auto inflate = [](auto, auto, auto) { return std::string(kStoredValueBytesMax + 1, 'v'); };
  TestEngine engine;
  engine.Open({}, {{"", {.merge = inflate}}}).value();
  Database database = engine.Handle();
  database.Merge("k", "").value();
  database.Append("k", "more").value();
  database.CompactRange().value();
  database.Verify().value();
  EXPECT_EQ(database.GetPinned("k").value()->view().size(), kStoredValueBytesMax + 5);
}

}  // namespace
}  // namespace firn::merge_test
