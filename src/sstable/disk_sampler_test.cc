// SPDX-License-Identifier: Apache-2.0
#include "sstable/disk_sampler.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>

namespace firn::disk_sampler_test {
namespace {

constexpr std::uint64_t kEntries = 10'000;

struct Tokens {
  std::uint64_t period;
  std::size_t bytes;
};

// Mixes random tokens, which get sequence 2, with 1,000 bytes that compress very well.
TableSample SampleOf(const Tokens& tokens, std::uint64_t block_bytes, std::uint64_t seed = 1) {
  DiskSampler sampler(seed, UnixTime{0});
  Random random(1);
  for (std::uint64_t i = 0; i < kEntries; ++i) {
    const bool is_token = i % tokens.period == 0;
    std::string value(is_token ? tokens.bytes : 1'000, ' ');
    if (is_token) {
      std::ranges::generate(value, [&random] { return static_cast<char>(random.Below(256)); });
    }
    const std::string key = std::to_string(1'000'000 + i);
    sampler.Add({.key = key, .sequence = {is_token ? 2U : 1U}, .value = value}, true);
  }
  return ParseTableSample("", sampler.Encode(block_bytes, false)).value();
}

double TokenShareOf(TableSample sample, double blob_ratio = 1) {
  sample.WeighByDiskSpace(blob_ratio);
  const auto tokens =
      std::ranges::count(sample.entries, SequenceNumber{2}, &SampledEntry::sequence);
  return static_cast<double>(tokens) / static_cast<double>(sample.entries.size());
}

TEST(DiskSampler, FindsManySmallValuesThatDoNotCompress) {
  EXPECT_NEAR(TokenShareOf(SampleOf({.period = 2, .bytes = 24}, kEntries * 40)), 0.5, 0.15);
}

TEST(DiskSampler, FindsAFewLargeValuesThatDoNotCompress) {
  double sum = 0;
  for (std::uint64_t seed = 0; seed < 8; ++seed) {
    sum += TokenShareOf(SampleOf({.period = 50, .bytes = 4'000}, kEntries * 160, seed));
  }
  EXPECT_NEAR(sum / 8, 0.5, 0.08);
}

TEST(DiskSampler, StoresNothingIfAllEntriesCompressAlike) {
  EXPECT_TRUE(SampleOf({.period = 1, .bytes = 100}, kEntries * 110).disk_entries.empty());
  EXPECT_TRUE(SampleOf({.period = 2, .bytes = 24}, kEntries * 527).disk_entries.empty());
}

TEST(DiskSampler, SeparatedValuesCountAsTheirBlobFilesCompress) {
  std::string stored;
  for (int i = 0; i < 100; ++i) {
    PutDiskSampleEntry(stored,
                       {.key = "k", .sequence = {i < 20 ? 2U : 1U}, .is_separated = i >= 20});
  }
  EXPECT_NEAR(TokenShareOf(ParseTableSample("", stored).value(), 0.25), 0.5, 0.01);
  stored.pop_back();
  EXPECT_EQ(ParseTableSample("", stored).error().code, ErrorCode::kCorruption);
}

}  // namespace
}  // namespace firn::disk_sampler_test
