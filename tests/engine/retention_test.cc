// SPDX-License-Identifier: Apache-2.0
//
// Tests historical reads. Keys with the prefix keep every version since a given sequence, across
// flushes, compactions and reopens. Older versions are soon dropped.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/engine_testing.h"

namespace firn::retention_test {
namespace {

using State = std::map<std::string, std::string>;

class RetentionTest : public testing::TestWithParam<std::uint64_t> {
 protected:
  RetentionTest() {
    engine_.set_retention([this](const AppliedPoint&) { return Result<Retention>(retention_); });
    engine_.Open(SmallOptions()).value();
  }

  SequenceNumber latest() { return engine_.engine().LatestSequence(); }

  // Writes a key with or without retained history. Uses few keys, so that versions pile up.
  void Write() {
    const std::string key =
        (random_.OneIn(2) ? "past" : "other") + std::to_string(random_.Below(40));
    if (random_.OneIn(4)) {
      engine_.Delete(key).value();
      state_.erase(key);
    } else {
      std::string value = std::to_string(++written_) + std::string(random_.Below(200), 'v');
      engine_.Put(key, value).value();
      state_[key] = std::move(value);
    }
    if (random_.OneIn(20)) {
      states_[latest()] = state_;
    }
  }

  void MoveOn() {
    const auto since = states_.lower_bound(SequenceNumber{random_.Below(latest().value + 1)});
    if (since != states_.end() && since->first > retention_.since) {
      retention_.since = since->first;
      engine_.engine().for_replica().SetRetention(retention_);
      states_.erase(states_.begin(), since);
    }
  }

  void DeleteSome() {
    const std::string from =
        (random_.OneIn(2) ? "past" : "other") + std::to_string(random_.Below(4));
    WriteBatch batch;
    batch.DeleteRange(from, from + '5');
    engine_.Write(batch).value();
    state_.erase(state_.lower_bound(from), state_.lower_bound(from + '5'));
  }

  void ExpectPast(SequenceNumber sequence, const State& state) {
    const std::optional<Snapshot> past = engine_.engine().SnapshotAt(sequence);
    ASSERT_TRUE(past.has_value()) << sequence.value;
    ExpectSees(*past, "past", state);
  }

  void ExpectSees(const Snapshot& snapshot, const std::string& prefix, const State& state) {
    State seen;
    Iterator rows = engine_.engine().NewIterator({.prefix = prefix, .snapshot = &snapshot});
    for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
      seen.emplace(rows.key(), rows.value());
    }
    ASSERT_TRUE(rows.status().has_value());
    State wanted = state;
    std::erase_if(wanted, [&](const auto& row) { return !row.first.starts_with(prefix); });
    ASSERT_EQ(seen, wanted) << "at " << snapshot.sequence();
    for (int i = 0; i < 40; i += 7) {
      const std::string key = prefix + std::to_string(i);
      const auto row = wanted.find(key);
      EXPECT_EQ(engine_.Get(key, {.snapshot = &snapshot}).value(),
                row == wanted.end() ? std::nullopt : std::optional(row->second));
    }
  }

  Random random_{GetParam()};
  Retention retention_{.prefix = "past", .since = {}, .forgotten_from = {}, .forgotten_to = {}};
  TestEngine engine_{GetParam()};
  State state_;
  std::map<SequenceNumber, State> states_;  // Samples of the retained history.
  std::uint64_t written_ = 0;
};

TEST_P(RetentionTest, PreservesEveryRetainedState) {
  for (int round = 0; round < 60; ++round) {
    for (int i = 0; i < 100; ++i) {
      Write();
    }
    switch (random_.Below(6)) {
      case 0: engine_.engine().CompactRange({}).value(); break;
      case 1: engine_.engine().Flush().value(); break;
      case 2:
        engine_.Close().value();
        engine_.Open(SmallOptions()).value();
        break;
      case 3: MoveOn(); break;
      default: engine_.scheduler().RunUntilIdle(); break;
    }
    if (!states_.empty()) {
      auto chosen = states_.lower_bound(SequenceNumber{random_.Below(latest().value)});
      chosen = chosen == states_.end() ? states_.begin() : chosen;
      ExpectPast(chosen->first, chosen->second);
    }
  }
  EXPECT_FALSE(engine_.engine().SnapshotAt(latest().Next()));
  if (retention_.since > SequenceNumber{1}) {
    EXPECT_FALSE(engine_.engine().SnapshotAt({retention_.since.value - 1}));
  }
}

TEST_P(RetentionTest, TimedSnapshotsSeeOtherKeysWhileHistoryMovesPastThem) {
  std::vector<std::pair<Snapshot, State>> timed;
  for (int round = 0; round < 60; ++round) {
    for (int i = 0; i < 100; ++i) {
      random_.OneIn(50) ? DeleteSome() : Write();
    }
    if (round % 10 == 0) {
      timed.emplace_back(engine_.engine().for_replica().TakeTimedSnapshot(), state_);
    }
    switch (random_.Below(4)) {
      case 0: engine_.engine().CompactRange({}).value(); break;
      case 1: engine_.engine().Flush().value(); break;
      case 2: MoveOn(); break;
      default: engine_.scheduler().RunUntilIdle(); break;
    }
    for (const auto& [snapshot, state] : timed) {
      ExpectSees(snapshot, "other", state);
    }
    if (!states_.empty()) {
      ExpectPast(states_.begin()->first, states_.begin()->second);
    }
  }
  EXPECT_GT(retention_.since.value, timed.front().first.sequence());
  EXPECT_FALSE(engine_.engine().SnapshotAt({retention_.since.value - 1}));
}

INSTANTIATE_TEST_SUITE_P(Seeds, RetentionTest, testing::Range(std::uint64_t{1}, std::uint64_t{9}));

class PastOfOneKey : public testing::Test {
 protected:
  std::uint64_t Entries() {
    std::uint64_t entries = 0;
    for (const LevelInfo& level : engine_.engine().Levels()) {
      for (const TableInfo& table : level.tables) {
        entries += table.entries;
      }
    }
    return entries;
  }

  void BecomeIdle() {
    for (int i = 0; i < 20; ++i) {
      engine_.scheduler().Advance(std::chrono::milliseconds(100));
      engine_.scheduler().RunUntilIdle();
    }
  }

  TestEngine engine_;
};

TEST_F(PastOfOneKey, ReclaimsSpaceWhenRetentionAdvances) {
  engine_.Open(SmallOptions()).value();
  engine_.engine().for_replica().SetRetention(
      {.prefix = "k", .since = {}, .forgotten_from = {}, .forgotten_to = {}});
  for (int i = 0; i < 1'000; ++i) {
    engine_.Put("key", std::to_string(i)).value();
  }
  engine_.engine().CompactRange({}).value();
  EXPECT_EQ(Entries(), 1'000u);
  engine_.engine().for_replica().SetRetention({.prefix = "k",
                                               .since = engine_.engine().LatestSequence(),
                                               .forgotten_from = {},
                                               .forgotten_to = {}});
  BecomeIdle();
  EXPECT_EQ(Entries(), 1u) << "without being asked";
  EXPECT_EQ(engine_.Get("key").value(), "999");
}

TEST_F(PastOfOneKey, IsKeptByASnapshotUnlessThatIsTimed) {
  Retention retention{.prefix = "k", .since = {}, .forgotten_from = {}, .forgotten_to = {}};
  engine_.set_retention([&](const AppliedPoint&) { return Result<Retention>(retention); });
  engine_.Open(SmallOptions()).value();
  engine_.Put("key", "first").value();
  const Snapshot timed = engine_.engine().for_replica().TakeTimedSnapshot();
  std::optional<Snapshot> plain = engine_.engine().TakeSnapshot();
  for (int i = 0; i < 500; ++i) {
    engine_.Put("key", std::to_string(i)).value();
    engine_.Delete("key" + std::to_string(i)).value();
  }
  retention.since = engine_.engine().LatestSequence();
  engine_.engine().for_replica().SetRetention(retention);
  engine_.engine().CompactRange({}).value();
  BecomeIdle();
  EXPECT_EQ(Entries(), 1'001u);
  plain.reset();
  BecomeIdle();
  EXPECT_EQ(Entries(), 1u) << "neither the timed snapshot's version nor a tombstone stays";
  engine_.Close().value();
}

TEST_F(PastOfOneKey, DropsObsoleteTablesWithoutRewritingThem) {
  Options options = SmallOptions();
  options.compact_when_idle = false;  // It would rewrite the table that is partly obsolete.
  engine_.Open(options).value();
  auto row = [](int number) { return "h" + std::to_string(100'000 + number); };
  for (int i = 0; i < 5'000; ++i) {
    engine_.Put(row(i), std::string(50, 'v')).value();
  }
  engine_.engine().CompactRange({}).value();
  const std::uint64_t written = engine_.engine().GetStatistics().compaction_bytes_written;
  engine_.engine().for_replica().SetRetention(
      {.prefix = "h", .since = {}, .forgotten_from = "h", .forgotten_to = row(4'000)});
  engine_.scheduler().RunUntilIdle();
  EXPECT_LT(Entries(), 2'500u) << "a table of which something is left stays whole";
  EXPECT_EQ(engine_.engine().GetStatistics().compaction_bytes_written, written);
  for (int i = 4'000; i < 5'000; ++i) {
    ASSERT_TRUE(engine_.Get(row(i)).value()) << i;
  }
  engine_.engine().Verify().value();
}

}  // namespace
}  // namespace firn::retention_test
