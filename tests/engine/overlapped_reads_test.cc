// SPDX-License-Identifier: Apache-2.0
//
// Counts how often reads wait for the simulated device (env/testing/simulated_page_cache.h).
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "db/engine_core.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "format/blob_reference.h"

namespace firn::overlapped_reads_test {
namespace {

using Keys = std::vector<std::string>;

struct Cost : SimulatedPageCache::Counts {
  std::uint64_t bytes_read = 0;
  std::vector<std::uint64_t> statistics{};
};

class OverlappedReads : public testing::Test {
 protected:
  static constexpr std::uint64_t kRuns = 4;
  static constexpr std::size_t kSeparatedBytes = 6000;

  OverlappedReads() {
    options_.memory_budget_bytes = 64 << 20;
    options_.memtable_bytes = 16 << 20;
    options_.auto_compaction = false;
  }

  // Leaves no memory for whole indexes and filters.
  void Partition() {
    options_.memory_budget_bytes = 64 << 10;
    options_.memtable_bytes = 16 << 10;
  }

  static std::string Key(std::uint64_t row) { return std::to_string(1'000'000 + row); }

  // Deals the rows to kRuns overlapping tables, the oldest of them below level 0.
  void Load(std::uint64_t rows, std::size_t value_bytes) {
    test_.Open(options_).value();
    for (std::uint64_t run = 0; run < kRuns; ++run) {
      for (std::uint64_t row = run; row < rows; row += kRuns) {
        test_.Put(Key(row), content_[Key(row)] = IncompressibleBytes(random_, value_bytes)).value();
      }
      test_.engine().Flush().value();
      if (run == 0) {
        test_.Handle().CompactRange().value();
      }
    }
  }

  // Empties the block cache and the page cache, and leaves all tables open.
  void Evict() {
    test_.Close().value();
    test_.Open(options_).value();
    const auto version = test_.engine().core().state.tree.version();
    for (int level = 0; level <= version->deepest_level(); ++level) {
      for (const auto& table : version->tables(level)) {
        table->OpenForReads().value();
      }
    }
    for (const BlobFile& blob : version->blobs().files()) {
      blob.file->OpenForReads().value();
    }
    test_.files().page_cache().Drop();
  }

  std::vector<std::uint64_t> ReadStatistics() {
    const Statistics now = test_.Handle().GetStatistics();
    return {now.gets,          now.gets_found,       now.filter_checks,
            now.filter_useful, now.blocks_consulted, now.filter_false_positives,
            now.cache_hits,    now.cache_misses,     now.table_bytes_read};
  }

  Cost CostOf(const std::function<void()>& reads) {
    const std::vector<std::uint64_t> before = ReadStatistics();
    const CostMeter meter(test_);
    test_.files().page_cache().TakeCounts();
    reads();
    Cost cost{test_.files().page_cache().TakeCounts(), meter.read(), ReadStatistics()};
    std::ranges::transform(cost.statistics, before, cost.statistics.begin(), std::minus());
    return cost;
  }

  // Evenly spaced, and from all runs.
  Keys SomeKeys(std::uint64_t count) const {
    Keys keys;
    for (std::uint64_t i = 0; i < count; ++i) {
      keys.push_back(Key(content_.size() / count / kRuns * kRuns * i + i % kRuns));
    }
    return keys;
  }
  std::optional<std::string> Expected(const std::string& key) const {
    const auto found = content_.find(key);
    return found != content_.end() ? std::optional(found->second) : std::nullopt;
  }
  Result<std::vector<std::optional<std::string>>> TryMultiGet(const Keys& keys) {
    const std::vector<std::string_view> views(keys.begin(), keys.end());
    return test_.engine().MultiGet(views, read_options_);
  }

  Cost MultiGet(const Keys& keys) {
    return CostOf([&] {
      const auto values = TryMultiGet(keys).value();
      for (std::size_t i = 0; i < keys.size(); ++i) {
        EXPECT_TRUE(values[i] == Expected(keys[i])) << keys[i];
      }
    });
  }
  Cost Gets(const Keys& keys) {
    return CostOf([&] {
      for (const std::string& key : keys) {
        EXPECT_TRUE(test_.Get(key, read_options_).value() == Expected(key)) << key;
      }
    });
  }
  // Expects a cold MultiGet to read what single gets read, and returns its rounds.
  std::uint64_t RoundsOfMultiGet(const Keys& keys) {
    Evict();
    const Cost single = Gets(keys);
    EXPECT_GE(single.rounds, keys.size() * 3 / 4);
    Evict();
    const Cost together = MultiGet(keys);
    EXPECT_EQ(together.device_bytes, single.device_bytes);
    EXPECT_EQ(together.bytes_read, single.bytes_read);
    EXPECT_EQ(together.statistics, single.statistics);
    return together.rounds;
  }

  // Reads up to `count` rows from `row` on.
  Cost Scan(std::uint64_t row, std::uint64_t count, bool forward, const ScanOptions& options = {}) {
    return CostOf([&] {
      Iterator at = test_.engine().NewIterator(options);
      forward ? at.Seek(Key(row)) : at.SeekForPrev(Key(row));
      for (; at.valid(); forward ? at.Next() : at.Prev()) {
        EXPECT_EQ(at.key(), Key(forward ? row++ : row--));
        EXPECT_TRUE(at.value() == content_[std::string(at.key())]);
        if (--count == 0) {
          break;
        }
      }
      at.status().value();
    });
  }
  // The costs of the four kinds of seek, each after `prepare`.
  std::vector<Cost> Seeks(const std::function<void()>& prepare) {
    const std::string key = Key(content_.size() / 2 + 1);
    const std::map<std::string, std::function<void(Iterator&)>> seeks = {
        {content_.begin()->first, [](Iterator& at) { at.SeekToFirst(); }},
        {content_.rbegin()->first, [](Iterator& at) { at.SeekToLast(); }},
        {key, [&](Iterator& at) { at.Seek(key); }},
        {Key(1001), [](Iterator& at) { at.SeekForPrev(Key(1001)); }}};
    std::vector<Cost> costs;
    for (const auto& seek : seeks) {
      prepare();
      costs.push_back(CostOf([&] {
        Iterator at = test_.engine().NewIterator({.fill_cache = read_options_.fill_cache});
        seek.second(at);
        ASSERT_TRUE(at.valid());
        EXPECT_EQ(at.key(), seek.first);
      }));
    }
    return costs;
  }

  // Flips a bit in the stored copy of the key's value.
  void Damage(const std::string& key) {
    for (const std::string& name : test_.memory().List(kTestDirectory).value()) {
      const std::string path = JoinPath(kTestDirectory, name);
      std::string bytes = ReadWholeFile(test_.memory(), path).value();
      if (const std::size_t at = bytes.find(content_[key].substr(20, 20));
          at != std::string::npos && (name.ends_with(".sst") || name.ends_with(".blob"))) {
        bytes[at] = static_cast<char>(bytes[at] ^ 1);
        test_.memory().SetContent(path, bytes);
      }
    }
  }

  Options options_;
  ReadOptions read_options_;
  Random random_{1};
  TestEngine test_;
  std::map<std::string, std::string> content_;
};

TEST_F(OverlappedReads, MultiGetWaitsOnceForAllBlocks) {
  Load(8000, 400);
  for (const bool fill_cache : {true, false}) {
    read_options_.fill_cache = fill_cache;
    EXPECT_LE(RoundsOfMultiGet(SomeKeys(32)), 2u);  // The second is for false positives.
  }
}

TEST_F(OverlappedReads, MultiGetWaitsOnceForEachRunWithoutFilters) {
  options_.bloom_bits_per_key = 0;
  Load(8000, 400);
  Keys keys = SomeKeys(32);
  keys.push_back(Key(77) + "absent");
  EXPECT_EQ(RoundsOfMultiGet(keys), kRuns);
}

TEST_F(OverlappedReads, MultiGetOfManyKeysLimitsItsRequests) {
  options_.block_bytes = 4096;
  Load(8000, 1500);
  const std::uint64_t rounds = RoundsOfMultiGet(SomeKeys(500));
  EXPECT_GE(rounds, 3u);
  EXPECT_LE(rounds, 6u);
}

TEST_F(OverlappedReads, MultiGetWaitsOnceMoreForSeparatedValues) {
  Load(1000, kSeparatedBytes);
  for (const bool fill_cache : {true, false}) {
    read_options_.fill_cache = fill_cache;
    EXPECT_LE(RoundsOfMultiGet(SomeKeys(32)), 3u);
  }
}

TEST_F(OverlappedReads, ChunksOfLargeValuesAreReadTogether) {
  Load(8, 3 * kBlobChunkBytes + 100);
  Evict();
  EXPECT_EQ(Gets({Key(0)}).rounds, 2u);
  Evict();
  EXPECT_EQ(MultiGet({Key(0), Key(1), Key(2), Key(7)}).rounds, 2u);
  EXPECT_EQ(MultiGet({Key(0), Key(1), Key(2), Key(7)}).hints, 0u);
}

TEST_F(OverlappedReads, MultiGetWaitsOnceForEachPartOfPartitionedTables) {
  options_.block_bytes = 1024;
  Load(40'000, 300);
  Partition();
  read_options_.fill_cache = false;
  Evict();
  const auto version = test_.engine().core().state.tree.version();
  ASSERT_NE(version->level0_newest_first().front()->partitioned(), nullptr);
  EXPECT_EQ(Gets({Key(20'003)}).rounds, 3u);  // Filter, index and block of the newest table.
  Evict();
  const Cost single = Gets(SomeKeys(32));
  Evict();
  const Cost together = MultiGet(SomeKeys(32));
  EXPECT_GT(single.rounds, 64u);
  EXPECT_LE(together.rounds, kRuns + 4);  // Each filter, then index and block up to twice.
  EXPECT_LE(together.device_bytes, single.device_bytes);
  EXPECT_LE(together.bytes_read, single.bytes_read * 11 / 10);
  MultiGet(SomeKeys(32));  // Reads more, because tables with many hits now skip their filters.
  EXPECT_EQ(MultiGet(SomeKeys(32)).hints, 0u);
}

TEST_F(OverlappedReads, MultiGetOverlapsInPartitionedBlobFiles) {
  Load(3000, kSeparatedBytes);
  Partition();
  Evict();
  ASSERT_NE(test_.engine().core().state.tree.version()->blobs().files().back().file->partitioned(),
            nullptr);
  EXPECT_LE(MultiGet(SomeKeys(32)).rounds, kRuns + 4);
}

TEST_F(OverlappedReads, MultiGetOverlapsInAKeyspace) {
  test_.Open(options_).value();
  for (std::uint64_t row = 0; row < 2000; ++row) {
    content_[Key(row)] = IncompressibleBytes(random_, 400);
    test_.Handle().Keyspace("a").value().Put(Key(row), content_[Key(row)]).value();
  }
  Evict();
  const Database keyspace = test_.Handle().Keyspace("a").value();
  const Keys keys = SomeKeys(32);
  const std::vector<std::string_view> views(keys.begin(), keys.end());
  EXPECT_EQ(
      CostOf([&] { EXPECT_EQ(keyspace.MultiGet(views).value()[31], Expected(keys[31])); }).rounds,
      1u);
}

TEST_F(OverlappedReads, MultiGetWaitsOnceForEachTableWithOperands) {
  Load(1000, kSeparatedBytes);
  Keys keys = SomeKeys(32);
  keys.emplace_back("without a base value");
  const auto append = [&](const std::string& bytes) {
    for (const std::string& key : keys) {
      test_.Handle().Append(key, bytes).value();
      content_[key] += bytes;
    }
  };
  append("in a table");
  EXPECT_LE(RoundsOfMultiGet(keys), 4u);  // Operands, references, values and false positives.
  Evict();
  append("in the memtable");
  EXPECT_LE(MultiGet(keys).rounds, 4u);
}

TEST_F(OverlappedReads, ResumedReadsSeeDeletionsAndDuplicates) {
  Load(2000, 400);
  const Keys keys = {Key(5), Key(1000), Key(5), Key(1502), Key(1900), Key(1000)};
  test_.Delete(Key(1000)).value();
  test_.Handle().DeleteRange(Key(1500), Key(1600)).value();
  content_.erase(Key(1000));
  content_.erase(Key(1502));
  Evict();
  EXPECT_EQ(MultiGet(keys).rounds, 1u);
}

TEST_F(OverlappedReads, CachedDataNeedsNoHints) {
  Load(2000, kSeparatedBytes);
  Evict();
  for (const bool fill_cache : {false, true}) {  // The page cache, then the block cache.
    read_options_.fill_cache = fill_cache;
    MultiGet(SomeKeys(32));
    Seeks([] {});
    const Cost again = MultiGet(SomeKeys(32));
    EXPECT_EQ(again.hints, 0u);
    EXPECT_EQ(again.bytes_read, Gets(SomeKeys(32)).bytes_read);
    for (const Cost& seek : Seeks([] {})) {
      EXPECT_EQ(seek.hints, 0u);
      EXPECT_LE(seek.bytes_read,
                fill_cache ? 0 : kRuns * options_.block_bytes + 2 * kSeparatedBytes);
    }
    Scan(100, 20, true, {.fill_cache = fill_cache});
    EXPECT_EQ(Scan(100, 20, true, {.fill_cache = fill_cache}).hints, 0u);
  }
}

TEST_F(OverlappedReads, ReadsThatMustNotBlockLeaveTheDiskAlone) {
  Load(8, 2 * kBlobChunkBytes);
  Evict();
  Gets({Key(0)});  // Caches the table's block.
  const Cost cost = CostOf([&] {
    EXPECT_FALSE(test_.engine().GetInMemory(Key(1)).value().has_value());
    EXPECT_FALSE(test_.engine().GetInMemory(Key(4)).value().has_value());
  });
  EXPECT_EQ(cost.hints + cost.bytes_read, 0u);
}

TEST_F(OverlappedReads, SeeksWaitOnceForAllRuns) {
  Load(8000, 400);
  for (const Cost& seek : Seeks([this] { Evict(); })) {
    EXPECT_EQ(seek.rounds, 1u);
    EXPECT_LE(seek.bytes_read, kRuns * options_.block_bytes);
  }
}

TEST_F(OverlappedReads, SeeksWaitOnceMoreForPartitionedIndexes) {
  Load(20'000, 400);
  Partition();
  for (const Cost& seek : Seeks([this] { Evict(); })) {
    EXPECT_EQ(seek.rounds, 2u);
  }
}

TEST_F(OverlappedReads, ScansRequestSeparatedValuesTogether) {
  constexpr std::uint64_t kPagesOfValue = 3 * SimulatedPageCache::kPageBytes;
  Load(1200, kSeparatedBytes);
  for (const bool forward : {true, false}) {
    Evict();
    const Cost one = Scan(600, 1, forward);
    EXPECT_EQ(one.rounds, 2u);
    EXPECT_EQ(one.hints, kRuns);
    Evict();
    const Cost ten = Scan(600, 10, forward);
    EXPECT_EQ(ten.rounds, 4u);
    EXPECT_LE(ten.device_bytes, one.device_bytes + 9 * kPagesOfValue);
    Evict();
    EXPECT_LE(Scan(600, 500, forward).rounds, 16u);
  }
}

TEST_F(OverlappedReads, ScansRequestNoValuesThatTheyWillNotRead) {
  Load(400, kSeparatedBytes);
  for (std::uint64_t row = 0; row < 400; ++row) {  // Hides all of them.
    test_.Put(Key(row), content_[Key(row)] = IncompressibleBytes(random_, kSeparatedBytes)).value();
  }
  Evict();
  const std::string end = Key(106);
  EXPECT_EQ(Scan(100, 400, true, {.upper = end}).hints, kRuns + 1 + 5);
}

TEST_F(OverlappedReads, MultiGetReportsTheFirstDamagedKey) {
  Load(1000, kSeparatedBytes);
  const Keys keys = SomeKeys(32);
  test_.Close().value();
  Damage(keys[8]);
  Damage(keys[23]);
  test_.Open(options_).value();
  Evict();
  const Error first = test_.Get(keys[8]).error();
  EXPECT_EQ(first.code, ErrorCode::kCorruption);
  Evict();
  EXPECT_FALSE(test_.Get(keys[23]).has_value());  // Now it fails without a wait.
  EXPECT_EQ(TryMultiGet(keys).error().Describe(), first.Describe());
  EXPECT_EQ(test_.Handle().GetStatistics().damaged_tables, 2u);
}

TEST_F(OverlappedReads, SeeksReportDamageFromDiskAndFromThePageCache) {
  Load(2000, 400);
  test_.Close().value();
  Damage(Key(1001));
  test_.Open(options_).value();
  Evict();
  for (int attempt = 0; attempt < 2; ++attempt) {
    Iterator at = test_.engine().NewIterator({});
    at.Seek(Key(1001));
    EXPECT_FALSE(at.valid());
    EXPECT_EQ(at.status().error().code, ErrorCode::kCorruption);
  }
}

TEST_F(OverlappedReads, EveryFailedReadIsReported) {
  Load(3000, kSeparatedBytes);
  Partition();
  for (std::uint64_t nth = 1;; ++nth) {
    Evict();
    const std::uint64_t hit_before = test_.files().faults_hit();
    test_.files().Plant({.kind = OperationKind::kRead, .nth = nth, .code = ErrorCode::kBusy});
    const auto values = TryMultiGet(SomeKeys(3));
    test_.files().ClearFaults();
    if (test_.files().faults_hit() == hit_before) {
      EXPECT_GT(nth, 12u);
      break;
    }
    EXPECT_EQ(values.error().code, ErrorCode::kBusy) << nth;
  }
}

}  // namespace
}  // namespace firn::overlapped_reads_test
