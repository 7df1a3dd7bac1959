// SPDX-License-Identifier: Apache-2.0
// What the first page of a list reads, which reports the number of all keys in its range.
#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "db/engine_core.h"
#include "etcd/key_counts.h"
#include "etcd/range.h"
#include "replica/state/historical_reader.h"
#include "replica/state/pod_store_testing.h"

namespace firn::count_cost_test {
namespace {

// Opens all files, and empties the block cache.
void KeepOnlyIndexes(Engine& engine) {
  for (const auto& file : engine.core().state.tree.version()->AllFiles()) {
    file->OpenForReads().value();
  }
  BlockCache& cache = *engine.core().state.memory->cache();
  const std::size_t capacity = cache.capacity();
  cache.SetCapacity(0);
  cache.SetCapacity(capacity);
}

// Returns the bytes that the page reads.
std::uint64_t ReadFirstPage(PodStore& store, std::uint64_t sequence, std::uint64_t pods) {
  constexpr etcd::KeyInterval kPods{.key = "/pods/", .end = "/pods0"};
  const auto rows = RowsAt(store.machine().shared_engine(), sequence);
  const etcd::RangeOptions options{
      .limit = 50,
      .count = [&] { return store.machine().key_counts()->Count(*rows, sequence, kPods); }};
  KeepOnlyIndexes(store.engine());
  const std::uint64_t before = store.files().bytes_read();
  EXPECT_EQ(etcd::ReadRange(*rows, kPods, options, [](const etcd::KeyValue&) {}).value().count,
            static_cast<std::int64_t>(pods));
  return store.files().bytes_read() - before;
}

TEST(CountCost, FirstPageReadsAtMostTwiceAsMuchAtTenTimesThePods) {
  std::vector<std::uint64_t> after_load;
  std::vector<std::uint64_t> after_restart;
  for (const std::uint64_t pods : {2'000u, 20'000u}) {
    Options options = PodOptions();
    options.memory_budget_bytes = 16 << 20;  // For all indexes.
    PodStore store(options);
    store.PutPods(0, pods);
    const std::uint64_t loaded = store.state().sequence;
    ASSERT_TRUE(store.machine().key_counts()->BeginSplit());
    ASSERT_TRUE(store.machine().key_counts()->Split(
        *RowsAt(store.machine().shared_engine(), loaded), loaded));
    store.PutPods(pods, pods + 100);
    ASSERT_TRUE(store.engine().CompactRange({}));
    after_load.push_back(ReadFirstPage(store, loaded, pods));

    store.Restart();
    ReadFirstPage(store, store.state().sequence, pods + 100);  // The only one that scans all keys.
    store.PutPods(pods + 100, pods + 200);
    after_restart.push_back(ReadFirstPage(store, store.state().sequence, pods + 200));
  }
  EXPECT_LE(after_load[1], 2 * after_load[0]);
  EXPECT_LE(after_restart[1], 2 * after_restart[0]);
}

}  // namespace
}  // namespace firn::count_cost_test
