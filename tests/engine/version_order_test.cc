// SPDX-License-Identifier: Apache-2.0
//
// A newer version of a key is never below an older one (docs/internals/invariants.md I-V3). Tests
// the checker, which TestEngine runs after tree changes, and past violations.
#include "db/compaction/version_order.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "db/version/damage.h"
#include "engine/engine_testing.h"

namespace firn::version_order_test {
namespace {

constexpr const char* kWrong = "/wrong";

Options ManualOptions() {
  Options options = SmallOptions();
  options.auto_compaction = false;
  options.compact_when_idle = false;
  options.table_bytes = 4 << 10;
  // A value of 5,000 bytes fills a table.
  options.block_bytes = 16 << 10;
  options.compression = Compression::kNone;
  return options;
}

const Version& VersionOf(TestEngine& engine) {
  return *engine.engine().CurrentViewReference()->version;
}

// Builds a manifest that lists two tables with the same key in the wrong order.
TEST(VersionOrder, VerifyReportsMisorderedVersions) {
  const auto files = std::make_shared<MemoryFileSystem>();
  TestEngine engine(1, files);
  engine.Open(ManualOptions()).value();
  VersionEdit edit;
  int level = 1;
  for (const char* value : {"old", "new"}) {
    engine.Put("k", value).value();
    engine.engine().Flush().value();
    edit.added.push_back({.level = level++, .table = VersionOf(engine).tables(0).front()->meta()});
  }
  files->CreateDirectory(kWrong).value();
  for (const VersionEdit::Added& added : edit.added) {
    const std::string name = Describe(added.table.name);
    files->Link(JoinPath(kTestDirectory, name), JoinPath(kWrong, name)).value();
    edit.last_sequence = added.table.properties.largest_sequence;
  }
  const auto cache = std::make_shared<BlockCache>(std::size_t{1} << 20);
  VersionSet::Fresh(files, kWrong, std::make_shared<TableDirectory>(files, kWrong, cache))
      ->StartManifestFrom(edit)
      .value();
  const auto wrong =
      Engine::Open({.files = files, .scheduler = std::make_shared<SteppedScheduler>(1)}, kWrong,
                   ManualOptions());
  ASSERT_TRUE(wrong.has_value()) << wrong.error().Describe();
  EXPECT_EQ((*wrong)->Verify().error().Describe(),
            "corruption: key \"k\": version 2 in L0_002.sst is below the older version 1 in "
            "L0_001.sst");
  engine.engine().Verify().value();
}

// A level 2 table extends the range to the left, so that it overlaps another level 1 table.
TEST(VersionOrder, CompactRangePreservesTheEmptyKey) {
  TestEngine engine;
  engine.Open(ManualOptions()).value();
  engine.Put("", "old").value();
  engine.Put("a", "1").value();
  engine.engine().CompactRange({}).value();
  engine.engine().CompactLevel(1).value();
  const std::string newer = "new" + std::string(5'000, '.');
  engine.Put("", newer).value();
  engine.Put("b", "1").value();
  engine.engine().Flush().value();
  engine.engine().CompactLevel(0).value();
  ASSERT_EQ(VersionOf(engine).tables(1).size(), 2u);
  EXPECT_EQ(CountDamagedTables(VersionOf(engine)), 0u);
  engine.Put("a", "2").value();
  ScanOptions range;
  range.lower = "a";
  range.upper = "b";
  engine.engine().CompactRange(range).value();
  EXPECT_EQ(engine.Get("").value(), newer);
  EXPECT_EQ(engine.Get("a").value(), "2");
  engine.engine().Verify().value();
}

// As above, but the level 1 table is damaged. Older versions must stay hidden.
TEST(VersionOrder, CompactRangeNearDamageExposesNoOlderValue) {
  TestEngine engine;
  engine.Open(ManualOptions()).value();
  engine.Put("a", "old").value();
  engine.Put("c", "1").value();
  engine.engine().CompactRange({}).value();
  engine.engine().CompactLevel(1).value();
  engine.Put("a", "new" + std::string(5'000, '.')).value();
  engine.Put("d", "1").value();
  engine.engine().Flush().value();
  engine.engine().CompactLevel(0).value();
  ASSERT_EQ(VersionOf(engine).tables(1).size(), 2u);
  const TableFile& damaged = *VersionOf(engine).tables(1).front();
  const std::string path = JoinPath(kTestDirectory, Describe(damaged.meta().name));
  std::string bytes = ReadWholeFile(engine.memory(), path).value();
  bytes[100] = static_cast<char>(bytes[100] ^ 1);
  engine.Close().value();
  engine.memory().SetContent(path, bytes);
  engine.Open(ManualOptions()).value();
  EXPECT_EQ(engine.Get("a").error().code, ErrorCode::kCorruption);
  VersionOf(engine).tables(1).front()->MarkDamaged();
  engine.Put("c", "2").value();
  ScanOptions range;
  range.lower = "c";
  range.upper = "d";
  static_cast<void>(engine.engine().CompactRange(range));
  EXPECT_EQ(engine.Get("a").error().code, ErrorCode::kCorruption);
  EXPECT_EQ(engine.Get("c").value(), "2");
}

TEST(VersionOrder, TablesOfTheEmptyKeyAreCompactedLikeOthers) {
  for (const std::string value : {"v", ""}) {
    TestEngine engine;
    engine.Open(ManualOptions()).value();
    for (int i = 0; i < 20; ++i) {
      engine.Put("", value).value();
      engine.engine().Flush().value();
    }
    EXPECT_EQ(CountDamagedTables(VersionOf(engine)), 0u);
    engine.engine().CompactRange({}).value();
    EXPECT_EQ(VersionOf(engine).table_count(), 1u);
    EXPECT_EQ(engine.Get("").value(), value);
  }
}

// A table that lost only the empty key must still be recognised as damaged.
TEST(VersionOrder, ALostBlockOfTheEmptyKeyStaysDamaged) {
  TestEngine engine;
  engine.Open(ManualOptions()).value();
  engine.Put("", "old").value();
  engine.engine().CompactRange({}).value();
  engine.Put("", "new").value();
  engine.engine().Flush().value();
  const std::string path =
      JoinPath(kTestDirectory, Describe(VersionOf(engine).tables(0).front()->meta().name));
  std::string bytes = ReadWholeFile(engine.memory(), path).value();
  bytes[10] = static_cast<char>(bytes[10] ^ 1);
  engine.Close().value();
  engine.memory().SetContent(path, bytes);
  engine.Open(ManualOptions()).value();
  for (int round = 0; round < 3; ++round) {
    static_cast<void>(engine.engine().CompactRange({}));
    EXPECT_EQ(CountDamagedTables(VersionOf(engine)), 1u);
    EXPECT_EQ(engine.Get("").error().code, ErrorCode::kCorruption);
    engine.Close().value();
    engine.Open(ManualOptions()).value();
  }
  engine.Put("", "newest").value();
  engine.engine().Flush().value();
  static_cast<void>(engine.engine().CompactRange({}));
  EXPECT_EQ(engine.Get("").value(), "newest");
}

}  // namespace
}  // namespace firn::version_order_test
