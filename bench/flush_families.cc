// SPDX-License-Identifier: Apache-2.0
//
// Small batches, each followed by a flush, beside much data that they do not touch. The bytes
// written should depend on the batches, not on that data.
#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "families.h"
#include "testbed.h"

namespace firn::bench {
namespace {

constexpr EntryFormat kStateFormat = {.key_bytes = 32, .value_bytes = 224, .hashed = true};
constexpr SetSize kFlushSets[] = {{156'250, kStateFormat}, {1'562'500, kStateFormat}};
constexpr SetSize kColdKeyspaceSets[] = {{1'562'500, kStateFormat}};

// Writes batches of hashed keys and incompressible values.
class BatchWriter {
 public:
  BatchWriter(const Job& job, unsigned keyspaces) : bed_(job), next_value_(job.seed) {
    bed_.Begin("load");
    std::string pool(
        std::clamp<std::uint64_t>(job.entries, 20'000, 200'000) * job.format.value_bytes, '\0');
    FillWithHash(~job.seed, pool);
    bed_.options().keyspaces = keyspaces;
    bed_.OpenFresh({job.format, std::move(pool)}, job.entries);
  }

  void Add(unsigned keyspace, std::uint64_t number) {
    EntryMaker& maker = bed_.data().maker;
    batch_.push_back({keyspace, std::string(maker.Key(number)), maker.Value(next_value_++)});
  }

  void Fill(unsigned keyspace, std::uint64_t entries) {
    for (std::uint64_t number = 0; number < entries; ++number) {
      Add(keyspace, number);
      if (batch_.size() == 1000 || number + 1 == entries) {
        engine().Write(std::exchange(batch_, {}));
      }
    }
  }

  // Compacts the database, then measures 48 batches of `puts` calls to `add`. Each batch is
  // followed by a flush and by the compactions that it makes due.
  void MeasureFlushes(const char* row, unsigned puts, auto add) {
    engine().CompactAll();
    AwaitSettled(engine(), kDefaultOptionsQuiet);
    bed_.Begin(row);
    LoadResult result;
    bed_.meter().Start();
    for (; result.operations < 48; ++result.operations) {
      for (unsigned i = 0; i < puts; ++i) {
        add();
      }
      const auto start = SteadyClock::now();
      engine().Write(std::exchange(batch_, {}));
      engine().Flush();
      result.latencies.Add(SteadyClock::now() - start);
      result.bytes_written += puts * bed_.data().maker.bytes();
      while (engine().IsBusy()) {
        std::this_thread::sleep_for(std::chrono::milliseconds(2));
      }
    }
    result.end = SteadyClock::now();
    Figures figures = bed_.MeasureSettled(result);
    figures.erase("space_amplification");  // Its divisor covers only the initial state.
    bed_.Print(figures, "written_mib");
  }

 private:
  Engine& engine() { return *bed_.data().engine; }

  Testbed bed_;
  std::uint64_t next_value_;
  std::vector<BatchPut> batch_;
};

// A blockchain node that makes each block durable with a flush.
void RunFlushes(const Job& job) {
  BatchWriter writer(job, 0);
  writer.Fill(0, job.entries);
  std::uint64_t next = job.entries;
  writer.MeasureFlushes("flush every 50 KB", 200, [&] { writer.Add(0, next++); });
}

// Keyspace 2 holds the job's entries. Its neighbors are a hundredth as large and get all updates.
void RunColdKeyspace(const Job& job) {
  const std::uint64_t busy_entries = std::max<std::uint64_t>(job.entries / 100, 1);
  BatchWriter writer(job, 3);
  writer.Fill(1, busy_entries);
  writer.Fill(2, job.entries);
  writer.Fill(3, busy_entries);
  Random random(job.seed);
  writer.MeasureFlushes("update its neighbors", 300, [&] {
    const unsigned keyspace = random.OneIn(2) ? 1 : 3;
    writer.Add(keyspace, random.Below(busy_entries));
  });
}

}  // namespace

Family FlushFamily() {
  return {.name = "flushes", .run = RunFlushes, .sets = kFlushSets, .threads = kOneThread};
}

Family ColdKeyspaceFamily() {
  return {.name = "cold-keyspace",
          .run = RunColdKeyspace,
          .sets = kColdKeyspaceSets,
          .threads = kOneThread};
}

}  // namespace firn::bench
