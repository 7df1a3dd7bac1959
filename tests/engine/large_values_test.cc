// SPDX-License-Identifier: Apache-2.0
//
// Checks the memory budget while values of up to a quarter of it are written, read, flushed,
// compacted and scanned. Measures the kernel's peak resident size; options.h allows 1.25 times the
// budget.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/random.h"
#include "engine/resident_memory.h"
#include "engine/run_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"

namespace firn::large_values_test {
namespace {

constexpr std::size_t kMebi = std::size_t{1} << 20;
constexpr std::size_t kBudgetBytes = 64 * kMebi;
constexpr std::size_t kValueBytesMin = 200'000;
constexpr std::size_t kValueBytesMax = 15 * kMebi;
constexpr std::uint64_t kKeys = 16;

class LargeValues : public testing::Test {
 protected:
  void SetUp() override {
    if (kIsSanitized) {
      GTEST_SKIP() << "a sanitizer takes memory of its own for all that is allocated";
    }
    Random random(1);
    for (std::size_t i = 0; i + 8 <= bytes_.size(); i += 8) {
      const std::uint64_t word = random.Next();
      bytes_.replace(i, 8, reinterpret_cast<const char*>(&word), 8);
    }
    Open();
    CallEverythingOnce();
    ResidentMemory::TrimHeap();
    baseline_ = ResidentMemory().Bytes();
    ResidentMemory::ResetPeakRss();
  }

  void Open() {
    Options options;
    options.memory_budget_bytes = kBudgetBytes;
    options.memtable_bytes = kBudgetBytes / 4;
    database_.emplace(Database::Open(directory_ / "db", options).value());
  }

  // Pages in the program's code.
  void CallEverythingOnce() {
    Put(0, 1);
    Require(database_->Flush());
    Require(database_->CompactRange());
    Scan();
  }

  static std::string Key(std::uint64_t number) { return "key" + std::to_string(number); }

  // Returns a view into `bytes_`.
  std::string_view Value(std::uint64_t key, std::uint64_t version) const {
    Random random(key * 1'000'003 + version);
    const std::size_t length = kValueBytesMin + random.Below(kValueBytesMax - kValueBytesMin);
    return std::string_view(bytes_).substr(random.Below(bytes_.size() - length), length);
  }

  void Put(std::uint64_t key, std::uint64_t version) {
    Require(database_->Put(Key(key), Value(key, version)));
  }

  void ExpectValue(std::uint64_t key, std::string_view value, std::uint64_t version) const {
    EXPECT_TRUE(value == Value(key, version)) << Key(key) << " has " << value.size() << " bytes";
  }

  std::size_t Scan() {
    std::size_t count = 0;
    ScanRange all = database_->Scan({});
    for (auto [key, value] : all) {
      count += value.empty() ? 0 : 1;
    }
    Require(all.status());
    return count;
  }

  template <typename T>
  static void Require(const Result<T>& result) {
    ASSERT_TRUE(result) << result.error().Describe();
  }

  void ExpectBudgetWasKept(const char* when) const {
    const std::size_t peak = ResidentMemory::Peak() - baseline_;
    std::printf("%s: peak %zu MiB, budget %zu\n", when, peak / kMebi, kBudgetBytes / kMebi);
    EXPECT_LE(peak, kBudgetBytes + kBudgetBytes / 4) << when;
    ResidentMemory::ResetPeakRss();
  }

  std::string bytes_ = std::string(kValueBytesMax + kMebi, '\0');
  const TemporaryDirectory directory_;
  std::optional<Database> database_;
  std::size_t baseline_ = 0;
};

TEST_F(LargeValues, StayWithinTheBudget) {
  constexpr std::uint64_t kVersions = 2;
  for (std::uint64_t version = 1; version <= kVersions; ++version) {
    for (std::uint64_t key = 0; key < kKeys; ++key) {
      Put(key, version);
      if (key % 4 == 0) {
        const auto value = database_->GetPinned(Key(key / 2));
        ASSERT_TRUE(value && *value);
        ExpectValue(key / 2, (*value)->view(), version);
      }
    }
  }
  ExpectBudgetWasKept("written and read");
  EXPECT_EQ(Scan(), kKeys);
  ExpectBudgetWasKept("scanned");
  Require(database_->CompactRange());
  ExpectBudgetWasKept("merged");
  for (std::uint64_t key = 0; key < kKeys; ++key) {
    const auto value = database_->GetPinned(Key(key));
    ASSERT_TRUE(value && *value);
    ExpectValue(key, (*value)->view(), kVersions);
  }
  ExpectBudgetWasKept("read");
}

TEST_F(LargeValues, StayWithinTheBudgetWhileOperandsFold) {
  for (std::uint64_t key = 0; key < kKeys; ++key) {
    Put(key, 1);
  }
  Require(database_->CompactRange());
  for (std::uint64_t key = 0; key < kKeys; ++key) {
    Require(database_->Append(Key(key), "!"));
  }
  Require(database_->CompactRange());
  ExpectBudgetWasKept("folded");
  std::uint64_t entries = 0;
  for (const LevelInfo& level : database_->Levels()) {
    for (const TableInfo& table : level.tables) {
      entries += table.entries;
    }
  }
  EXPECT_EQ(entries, kKeys);
}

// All writers wait for the same memory, and only one gets it.
TEST_F(LargeValues, StayWithinTheBudgetWithManyWriters) {
  constexpr std::uint64_t kWriters = 6;
  std::vector<std::thread> writers;
  writers.reserve(kWriters);
  for (std::uint64_t writer = 0; writer < kWriters; ++writer) {
    writers.emplace_back([this, writer] {
      for (std::uint64_t key = writer; key < 3 * kWriters; key += kWriters) {
        Require(database_->Put(Key(key), std::string_view(bytes_).substr(key, kValueBytesMax)));
      }
    });
  }
  for (std::thread& writer : writers) {
    writer.join();
  }
  ExpectBudgetWasKept("written by six");
  EXPECT_EQ(Scan(), 3 * kWriters);
}

}  // namespace
}  // namespace firn::large_values_test
