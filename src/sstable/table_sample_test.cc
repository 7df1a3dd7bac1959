// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_sample.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>

namespace firn::table_sample_test {
namespace {

double ShareOf(const TableSample& sample, const auto& predicate) {
  return static_cast<double>(std::ranges::count_if(sample.entries, predicate)) /
         static_cast<double>(sample.entries.size());
}

// One entry in 32 is large, and those hold half of the bytes.
TEST(TableSample, WeighsEntriesByTheirBytes) {
  const std::string large(31 * 100 - 15, 'v');
  double sum = 0;
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    TableSampler sampler(seed, UnixTime{0});
    for (std::uint64_t i = 0; i < 10'000; ++i) {
      const std::string key = std::to_string(1'000'000 + i);
      sampler.Add({.key = key,
                   .sequence = {i + 1},
                   .kind = Kind::kPut,
                   .value = std::string_view(large).substr(0, i % 32 == 0 ? large.size() : 85)},
                  true);
    }
    const TableSample sample = ParseTableSample(sampler.Encode(UnixTime{7})).value();
    EXPECT_EQ(sample.written_at, UnixTime{7});
    EXPECT_GE(sample.entries.size(), 64u);
    sum += ShareOf(sample, [](const SampledEntry& entry) { return entry.bytes > 100; });
  }
  EXPECT_NEAR(sum / 10, 0.5, 0.05);
}

TEST(TableSample, RecordsWhatReplacedAVersionButNotAnOperand) {
  const std::string value(1'000, 'v');
  TableSampler sampler(1, UnixTime{0});
  for (std::uint64_t sequence = 1'000; sequence > 0; --sequence) {
    const Kind kind = sequence > 500 ? Kind::kMerge : Kind::kPut;
    sampler.Add({.key = "k", .sequence = {sequence}, .kind = kind, .value = value},
                sequence == 1'000);
  }
  const TableSample sample = ParseTableSample(sampler.Encode({})).value();
  ASSERT_FALSE(sample.entries.empty());
  for (const SampledEntry& entry : sample.entries) {
    EXPECT_EQ(entry.replaced_at.value, entry.sequence.value < 500 ? entry.sequence.value + 1 : 0);
  }
}

TEST(TableSample, StaysSmallWithLongKeys) {
  const std::string key(3'000, 'k');
  TableSampler sampler(1, UnixTime{0});
  for (std::uint64_t i = 0; i < 100'000; ++i) {
    sampler.Add({.key = key, .sequence = {1}, .kind = Kind::kPut, .value = {}}, true);
  }
  EXPECT_LT(sampler.Encode({}).size(), 10'000u);
}

TEST(TableSample, RejectsATruncatedEntry) {
  EXPECT_TRUE(ParseTableSample("").value().entries.empty());
  EXPECT_EQ(ParseTableSample("\x07\x01k\x01").error().code, ErrorCode::kCorruption);
}

}  // namespace
}  // namespace firn::table_sample_test
