// SPDX-License-Identifier: Apache-2.0
#include "db/recorded_options.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "db/version/superblock.h"
#include "engine/engine_testing.h"

namespace firn::recorded_options_test {
namespace {

AdoptedOptions AdoptedFrom(TestEngine& test, const Options& own = {}) {
  return AdoptOptions(test.shared_memory(), kTestDirectory, own).value();
}

TEST(RecordedOptions, HaveTheDocumentedText) {
  EXPECT_EQ(EncodeRecordedOptions({.compression = Compression::kLz4}),
            "block_bytes=8192\nbloom_bits_per_key=10\ntable_bytes=67108864\nlevel0_tables_max=12\n"
            "level0_bytes_max=536870912\nlevel1_bytes_max=0\nlevel_ratio=10\nwal=true\n"
            "wal_append=auto\ncompression=lz4\nauto_compaction=true\ncompact_when_idle=true\n"
            "format_level=9\n");
}

TEST(RecordedOptions, SkipUnknownOptionsButNotUnknownValues) {
  const Options options =
      ApplyRecordedOptions("later=1\nin_memory=true\ncompression=none\n", {}).value();
  EXPECT_EQ(options.compression, Compression::kNone);
  EXPECT_FALSE(options.in_memory);
  for (const char* record : {"", "compression=later", "block_bytes=1", "wal", "level_ratio="}) {
    EXPECT_FALSE(ApplyRecordedOptions(record, {}).has_value()) << record;
  }
}

TEST(RecordedOptions, ReplaceOnlyDefaultsAndKeepTheWal) {
  TestEngine test;
  test.Open({.memory_budget_bytes = 1 << 30,
             .wal = false,
             .compression = Compression::kZstd,
             .table_bytes = 1 << 30,
             .keep_changes_for = std::chrono::hours(1)})
      .value();
  const AdoptedOptions adopted = AdoptedFrom(test, {.table_bytes = 1 << 20});
  EXPECT_EQ(adopted.options.compression, Compression::kZstd);
  EXPECT_EQ(adopted.options.keep_changes_for, std::chrono::hours(1));
  EXPECT_EQ(adopted.options.table_bytes, 1U << 20);
  EXPECT_EQ(adopted.options.memory_budget_bytes, Options().memory_budget_bytes);
  EXPECT_TRUE(adopted.options.wal && adopted.empties_log);
}

TEST(RecordedOptions, AreTheOldOrTheNewOnesAfterAPowerLoss) {
  TestEngine test;
  test.Open({.compression = Compression::kLz4}).value();
  test.Close().value();
  Random random(1);
  test.files().SetHook([&](const Operation&) {
    TestEngine after(1, test.memory().CloneAfterPowerLoss(random));
    const Compression found = AdoptedFrom(after).options.compression;
    EXPECT_TRUE(found == Compression::kLz4 || found == Compression::kNone);
  });
  test.Open({.compression = Compression::kNone}).value();
  test.files().SetHook(nullptr);
  test.CrashByPowerLoss(random, 0);
  EXPECT_EQ(AdoptedFrom(test).options.compression, Compression::kNone);
}

TEST(RecordedOptions, AllowNoRewritesAtRestIfDamagedOrErasedByAnEarlierRelease) {
  for (const bool is_damaged : {false, true}) {
    TestEngine test;
    test.Open({}).value();
    test.Close().value();
    EXPECT_TRUE(AdoptedFrom(test).options.compact_when_idle);
    if (is_damaged) {
      const std::string path = JoinPath(kTestDirectory, kSuperFileName);
      std::string bytes = ReadWholeFile(test.memory(), path).value();
      bytes[bytes.find("8192")] = bytes[bytes.rfind("8192")] = '9';
      test.memory().SetContent(path, bytes);
    } else {
      const SuperSlot last = Superblock::Read(test.memory(), kTestDirectory).value();
      Superblock::Open(test.memory(), kTestDirectory, last).value()->Write(last.durable).value();
    }
    EXPECT_FALSE(AdoptedFrom(test).options.compact_when_idle);
    test.Open({}).value();
    EXPECT_TRUE(AdoptedFrom(test).options.compact_when_idle);
  }
}

}  // namespace
}  // namespace firn::recorded_options_test
