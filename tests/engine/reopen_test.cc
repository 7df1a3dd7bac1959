// SPDX-License-Identifier: Apache-2.0
//
// Tests reopening. A program that opens a database thousands of times, for one command each, must
// not accumulate files.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "engine/engine_testing.h"

namespace firn::reopen_test {
namespace {

class Reopened : public testing::Test {
 protected:
  void Open() { ASSERT_TRUE(engine_.Open(options_).has_value()); }
  void PutOne(int number) {
    ASSERT_TRUE(engine_.Put("key" + std::to_string(number), "value").has_value());
  }
  std::size_t Segments() {
    const auto names = engine_.memory().List(kTestDirectory).value();
    return static_cast<std::size_t>(std::ranges::count_if(
        names, [](const std::string& name) { return name.ends_with(".wal"); }));
  }
  // Returns the file name, without the directory.
  std::string NewestSegment() {
    const auto names = engine_.memory().List(kTestDirectory).value();
    std::string newest;
    for (const std::string& name : names) {
      newest = name.ends_with(".wal") ? name : newest;
    }
    return newest;
  }
  std::uint64_t DirectoryBytes() {
    std::uint64_t bytes = 0;
    const auto names = engine_.memory().List(kTestDirectory).value();
    for (const std::string& name : names) {
      bytes += ReadWholeFile(engine_.memory(), PathOf(name)).value().size();
    }
    return bytes;
  }
  static std::string PathOf(const std::string& name) { return JoinPath(kTestDirectory, name); }
  void ExpectAll(int count) {
    for (int number = 0; number < count; ++number) {
      EXPECT_EQ(engine_.Get("key" + std::to_string(number)).value(), "value") << number;
    }
  }

  static constexpr std::size_t kSegmentsKept = 8;
  const Options options_ = SmallOptions();
  TestEngine engine_;
};

TEST_F(Reopened, KeepsOneSegmentWithoutWrites) {
  for (int turn = 0; turn < 10; ++turn) {
    Open();
    ASSERT_TRUE(engine_.Close().has_value());
    EXPECT_EQ(Segments(), 1u) << turn;
  }
}

// With thousands of tables, listing the directory dominates the time to open.
TEST_F(Reopened, ListsTheDirectoryOnce) {
  Open();
  PutOne(1);
  ASSERT_TRUE(engine_.Close().has_value());
  const std::uint64_t lists_before = engine_.files().Count(OperationKind::kList);
  Open();
  EXPECT_EQ(engine_.files().Count(OperationKind::kList), lists_before + 1);
}

TEST_F(Reopened, KeepsOneSegmentAfterAFlush) {
  Open();
  PutOne(0);
  ASSERT_TRUE(engine_.engine().Flush().has_value());
  for (int turn = 0; turn < 10; ++turn) {
    engine_.CrashByKill();
    Open();
    ASSERT_TRUE(engine_.Close().has_value());
    EXPECT_EQ(Segments(), 1u) << turn;
  }
  Open();
  ExpectAll(1);
}

TEST_F(Reopened, KeepsFewSegmentsWithOnePutPerOpen) {
  constexpr int kTurns = 40;
  for (int turn = 0; turn < kTurns; ++turn) {
    Open();
    PutOne(turn);
    ASSERT_TRUE(engine_.Close().has_value());
    EXPECT_LE(Segments(), kSegmentsKept + 1) << turn;
  }
  Open();
  ExpectAll(kTurns);
}

TEST_F(Reopened, KeepsFewSegmentsAfterKills) {
  constexpr int kTurns = 40;
  for (int turn = 0; turn < kTurns; ++turn) {
    Open();
    PutOne(turn);
    engine_.scheduler().RunUntilIdle();
    engine_.CrashByKill();
    EXPECT_LE(Segments(), kSegmentsKept + 1) << turn;
  }
  Open();
  ExpectAll(kTurns);
}

TEST_F(Reopened, StaysSmallWithOneWritePerDay) {
  constexpr int kDays = 100;
  for (int day = 0; day < kDays; ++day) {
    Open();
    PutOne(day);
    ASSERT_TRUE(engine_.Close().has_value());
    ASSERT_LE(DirectoryBytes(), 700u << 10) << day;
  }
  Open();
  ExpectAll(kDays);
}

// If Close did not record the end of the log, a backup that lacks the newest segment would open
// without an error.
TEST_F(Reopened, DetectsAMissingSegmentAfterACleanClose) {
  Open();
  PutOne(0);
  ASSERT_TRUE(engine_.Close().has_value());
  Open();
  PutOne(1);
  PutOne(2);
  ASSERT_TRUE(engine_.Close().has_value());
  const std::string name = NewestSegment();
  const std::string bytes = ReadWholeFile(engine_.memory(), PathOf(name)).value();
  for (const std::string& left : {std::string(), std::string(bytes.size(), '\0')}) {
    if (left.empty()) {
      engine_.memory().Delete(PathOf(name)).value();
    } else {
      engine_.memory().SetContent(PathOf(name), left);
    }
    const Result<void> opened = engine_.Open(options_);
    ASSERT_FALSE(opened.has_value());
    EXPECT_EQ(opened.error().code, ErrorCode::kCorruption);
    EXPECT_NE(opened.error().context.find(name), std::string::npos) << opened.error().context;
    EXPECT_NE(opened.error().context.find("2 writes"), std::string::npos);
    EXPECT_NE(opened.error().context.find("firn repair"), std::string::npos);

    Options reading = options_;
    reading.read_only = true;
    EXPECT_EQ(engine_.Open(reading).error().code, ErrorCode::kCorruption);
  }
  engine_.memory().SetContent(PathOf(name), bytes);
  Open();
  ExpectAll(3);
}

// An earlier release writes a slot without `clean_end` before it appends to the log.
TEST_F(Reopened, TrustsTheLogAfterAnEarlierRelease) {
  Open();
  PutOne(0);
  ASSERT_TRUE(engine_.Close().has_value());
  SuperSlot slot = Superblock::Read(engine_.memory(), kTestDirectory).value();
  EXPECT_EQ(slot.clean_end, (CleanEnd{.segment = {1}, .last_sequence = {1}}));
  slot.clean_end.reset();
  ++slot.generation;
  std::string super = ReadWholeFile(engine_.memory(), PathOf("SUPER")).value();
  super.resize(2 * kSlotBytes);  // It writes no sync mark either.
  const std::size_t index = slot.generation % 2;
  super.replace(index * kSlotBytes, kSlotBytes, Encode(slot, index));
  engine_.memory().SetContent(PathOf("SUPER"), super);
  engine_.memory().Delete(PathOf(NewestSegment())).value();
  Open();
  EXPECT_EQ(engine_.Get("key0").value(), std::nullopt);
}

TEST_F(Reopened, ReadOnlyServesIntactDataWhenATableIsMissing) {
  Open();
  PutOne(0);
  const std::string lost = engine_.engine().Flush()->table.name;
  PutOne(1);
  ASSERT_TRUE(engine_.engine().Flush().has_value());
  PutOne(2);
  ASSERT_TRUE(engine_.Close().has_value());
  engine_.memory().Delete(PathOf(lost)).value();
  const Result<void> opened = engine_.Open(options_);
  ASSERT_FALSE(opened.has_value());
  EXPECT_NE(opened.error().context.find("open it read-only"), std::string::npos);
  Options reading = options_;
  reading.read_only = true;
  ASSERT_TRUE(engine_.Open(reading).has_value());
  EXPECT_EQ(engine_.Get("key1").value(), "value");
  EXPECT_EQ(engine_.Get("key2").value(), "value");
  const auto missing = engine_.Get("key0");
  ASSERT_FALSE(missing.has_value());
  EXPECT_EQ(missing.error().code, ErrorCode::kCorruption);
  EXPECT_NE(missing.error().context.find(lost), std::string::npos);
}

// Complements crash_test, which cuts power at every operation of a few opens.
TEST_F(Reopened, KeepsSyncedWritesAcrossRepeatedPowerLoss) {
  Random random(1);
  int count = 0;
  for (int turn = 0; turn < 40; ++turn) {
    Open();
    if (random.OneIn(2)) {
      PutOne(count++);
      ASSERT_TRUE(engine_.engine().Sync().has_value());
    }
    if (random.OneIn(3)) {
      ASSERT_TRUE(engine_.Close().has_value());
    }
    if (engine_.is_open() && random.OneIn(2)) {
      engine_.scheduler().RunUntilIdle();
    }
    engine_.CrashByPowerLoss(random);
  }
  Open();
  ExpectAll(count);
}

}  // namespace
}  // namespace firn::reopen_test
