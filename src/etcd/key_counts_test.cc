// SPDX-License-Identifier: Apache-2.0
#include "etcd/key_counts.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "etcd/import.h"
#include "etcd/range.h"
#include "etcd/rows_testing.h"

namespace firn::etcd::key_counts_test {
namespace {

class CountedStore {
 public:
  explicit CountedStore(const KeyCountLimits& limits) : limits_(limits) { Reopen(); }

  void Reopen() { rows.set_key_counts(&counts.emplace(state, limits_)); }
  Store store() { return {rows, state}; }
  void Run(std::vector<Operation> operations) {
    store().Run({.compares = {}, .success = std::move(operations), .failure = {}}).value();
  }
  void SplitIfDue(std::uint64_t sequence) {
    if (counts->BeginSplit()) {
      counts->Split(*rows.ReaderAt(sequence), sequence).value();
    }
  }

  MemoryRows rows;
  StoreState state;
  std::optional<KeyCounts> counts;

 private:
  const KeyCountLimits limits_;
};

std::string RandomKey(Random& random) { return std::to_string(100 + random.Below(300)); }

void WriteAtRandom(CountedStore& store, Random& random) {
  const std::string key = RandomKey(random);
  const std::string other = RandomKey(random);
  const std::string end = std::to_string(std::stoull(key) + random.Below(40));
  switch (random.Below(40)) {
    case 0: return store.Run({{Put{.key = other}}, {Delete{.keys = {key, end}}}});
    case 1: store.store().Revoke(1).value(); return;
    case 2: store.store().Grant(1, 60).value(); return;
    case 3: {
      const Import import{
          .revisions = {{.number = store.state.revision + 1,
                         .keys = {{.key = key, .version = 1}, {.is_delete = true, .key = other}}}}};
      Run(import, store.rows, store.state).value();
      return;
    }
    case 4:
    case 5:
    case 6: return store.Run({{Delete{.keys = {key}}}});
    case 7: return store.Run({{Put{.key = key, .lease = 1}}});
    default: return store.Run({{Put{.key = key}}});
  }
}

TEST(KeyCounts, EqualAScanAtEverySequence) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    Random random(seed);
    const KeyCountLimits limits{.keys_per_segment = static_cast<std::int64_t>(1 + seed % 4),
                                .segment_bytes = seed % 2 == 0 ? 3'000u : 100'000u,
                                .log_bytes = 5'000};
    CountedStore store(limits);
    for (int step = 0; step < 600; ++step) {
      WriteAtRandom(store, random);
      const std::uint64_t now = store.rows.sequence();
      const std::uint64_t sequence = now - std::min(now, random.Below(random.OneIn(4) ? 400 : 20));
      if (random.OneIn(300)) {
        store.Reopen();
      } else if (random.OneIn(10)) {
        store.SplitIfDue(sequence);
      } else if (random.OneIn(30)) {
        store.counts->Forget(now - std::min(now, random.Below(20)));
      }
      const std::string from = RandomKey(random);
      const std::string to = random.OneIn(5) ? std::string(kOpenEnd) : RandomKey(random);
      const auto rows = store.rows.ReaderAt(sequence);
      ASSERT_EQ(store.counts->Count(*rows, sequence, {from, to}).value(),
                ReadRange(*rows, {from, to}, {.count_only = true}, {}).value().count)
          << "seed " << seed << ", step " << step;
      ASSERT_LE(store.counts->memory_bytes(), limits.segment_bytes + limits.log_bytes);
    }
  }
}

TEST(KeyCounts, KeepNoSegmentsForDeletedKeys) {
  CountedStore store({.keys_per_segment = 4, .log_bytes = 0});
  std::vector<std::size_t> memory;
  for (int number = 10'000; number < 12'000; ++number) {
    const std::string created = std::to_string(number);
    const std::string deleted = std::to_string(number - 100);
    store.Run({{Put{.key = created}}, {Delete{.keys = {deleted}}}});
    store.SplitIfDue(store.rows.sequence());
    memory.push_back(store.counts->memory_bytes());
  }
  EXPECT_GT(memory[200], 4 * memory[0]);
  EXPECT_LT(memory.back(), 2 * memory[200]);
}

}  // namespace
}  // namespace firn::etcd::key_counts_test
