// SPDX-License-Identifier: Apache-2.0
#include "rows.h"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <functional>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "base/random.h"
#include "db/tree/memory_budget.h"
#include "firn/options.h"
#include "meter.h"
#include "system.h"
#include "verified_store.h"

namespace firn::bench {
namespace {

// In such records, sequence numbers take up to a tenth of RocksDB's space until it rewrites them.
constexpr std::size_t kSmallRecordBytesMax = 150;

// Takes the thread's number, and returns how many operations it ran.
using ThreadBody = std::function<std::size_t(unsigned)>;

std::size_t RunThreads(unsigned count, const ThreadBody& body) {
  std::atomic<std::size_t> operations = 0;
  std::vector<std::jthread> threads(count);
  for (unsigned number = 0; number < count; ++number) {
    threads[number] = std::jthread([&, number] {
      try {
        operations += body(number);
      } catch (const std::exception& error) {
        Log(error.what());
        std::_Exit(1);
      }
    });
  }
  threads.clear();
  return operations;
}

struct YcsbOperation {
  std::uint32_t record;
  std::uint8_t scan_entries;
  bool writes;
};
using YcsbPlan = std::vector<YcsbOperation>;

// Returns `count` operations for each thread. Unlike KeyChooser, reaches all keys of a small set.
std::vector<YcsbPlan> PlanYcsb(char workload, std::size_t records, unsigned threads,
                               std::size_t count) {
  std::vector<double> cumulative(records);
  double total = 0;
  for (std::size_t rank = 0; rank < records; ++rank) {
    cumulative[rank] = total += std::pow(rank + 1, -0.99);
  }
  const std::vector<std::uint32_t> by_rank = Shuffled(records, 11);
  const unsigned write_percent = workload == 'A' || workload == 'F' ? 50 : 5;
  Random random(static_cast<unsigned char>(workload) * 2U + threads);
  std::vector<YcsbPlan> plans(threads, YcsbPlan(count));
  for (unsigned thread = 0; thread < threads; ++thread) {
    for (YcsbOperation& operation : plans[thread]) {
      const double drawn = total * Divide(random.Next(), UINT64_MAX);
      const auto rank = std::ranges::lower_bound(cumulative, drawn) - cumulative.begin();
      const bool writes = random.Below(100) < write_percent;
      std::size_t record =
          writes && workload == 'E' ? random.Below(records) : by_rank.begin()[rank];
      while (writes && record % threads != thread) {  // Each key has one writer.
        record = (record + 1) % records;
      }
      operation = {static_cast<std::uint32_t>(record),
                   static_cast<std::uint8_t>(1 + random.Below(100)), writes};
    }
  }
  return plans;
}

class RecordRows {
 public:
  explicit RecordRows(const RecordsJob& job) : job_(job), meter_(job.options.directory) {}

  std::string Run() {
    const std::size_t budget = Options().memory_budget_bytes;
    const Tuning defaults{Options().memtable_bytes, budget, budget};
    const bool has_cache = job_.engine.name != "lmdb";
    Open("hot", defaults);
    LoadAndCompact();
    if (has_cache) {
      std::filesystem::copy(PathOf("hot"), PathOf("5x"));
    }
    if (set_.bytes() <= budget) {
      Open("hot", defaults);
      ReadRows();
      for (const char workload : {'A', 'B', 'F', 'E'}) {
        Ycsb(workload, 1);
        Ycsb(workload, 2);
      }
    }
    if (has_cache) {
      // Firn would raise a budget of less than four memtables.
      const std::size_t cache = std::max<std::size_t>(set_.bytes() / 5, 1 << 20);
      const Tuning read_only{.memtable_bytes = cache / 4,
                             .memory_budget_bytes = BudgetFor(cache),
                             .cache_bytes = cache};
      Open("5x", read_only);
      ReadRows();
      if (IsSelected("get, disk")) {
        Open("disk", read_only);
        GetsFromDisk();
      }
      const std::size_t memtable = cache * 2 / 5;
      Open("5x", {.memtable_bytes = memtable,
                  .memory_budget_bytes = BudgetFor(cache + 2 * memtable),
                  .cache_bytes = cache});
      Ycsb('B', 1);
      Ycsb('A', 1);
    }
    if (IsSelected("settled")) {
      Open("settled", defaults);
      LoadAndSettle();
    }
    return lines_;
  }

 private:
  std::string PathOf(const std::string& phase) const {
    return job_.options.directory + "/" + (phase == "disk" ? "5x" : phase);
  }

  bool IsSelected(const std::string& row) const {
    const std::string text = row + "$";
    return std::ranges::any_of(job_.rows, [&](auto& part) { return text.find(part) != text.npos; });
  }

  // Firn's budget, if RocksDB has `bytes` for its cache and memtables.
  std::size_t BudgetFor(std::size_t bytes) const {
    std::size_t budget = bytes;
    while (job_.has_equal_caches && budget - MemoryBudget::ReservedBytes(budget) < bytes) {
      budget += bytes / 256;
    }
    return budget;
  }

  void Open(const char* phase, const Tuning& memory) {
    EngineOptions options = job_.options;
    options.directory = PathOf(phase);
    options.default_options = options.real_records = true;
    options.rewrites_last_level = set_.mean_bytes() <= kSmallRecordBytesMax;
    options.tuning = memory;
    store_.reset();
    store_.emplace(set_, job_.engine.open(options));
    phase_ = phase;
    is_warm_ = false;
  }

  // Returns false if the row is not selected. Fills the cache before the first one that is.
  bool BeginRow(const std::string& name, unsigned threads) {
    row_ = name + ", " + phase_ + (threads > 1 ? ", 2 threads" : "");
    if (!IsSelected(row_)) {
      return false;
    }
    if (!std::exchange(is_warm_, true)) {
      RunThreads(1, [&](unsigned) {
        const std::size_t gets = phase_ == "5x" ? set_.size() / 2 : set_.size();
        for (std::size_t i = 0; i < gets; ++i) {
          store_->Get(set_.load_order()[i]);
        }
        return gets;
      });
    }
    return true;
  }

  void Report(const char* figure, double value) {
    lines_ += row_ + ": " + figure + "\t" + std::to_string(value) + "\n";
  }

  Figures Time(unsigned threads, const ThreadBody& body) {
    meter_.Start();
    const std::size_t operations = RunThreads(threads, body);
    Figures figures = meter_.Read(operations, set_.bytes());
    Report("us", figures["us_per_op"]);
    Report("CPU us", figures["cpu_us_per_op"]);
    return figures;
  }

  // Returns the number of records.
  std::size_t Load() {
    for (const std::uint32_t record : set_.load_order()) {
      store_->engine().Put(set_[record].key, set_[record].value, /*sync=*/false);
    }
    store_->engine().Flush();
    return set_.size();
  }

  void LoadAndCompact() {
    row_ = "load";
    const Figures figures = Time(1, [&](unsigned) { return Load(); });
    Report("written / data", figures.at("write_amplification"));
    row_ = "load and compaction";
    store_->engine().CompactAll();
    Report("CPU us", meter_.Read(set_.size()).at("cpu_us_per_op"));
    CloseAndReportSpace();
  }

  void LoadAndSettle() {
    row_ = "settled";
    meter_.Start();
    Load();
    // Polling is not the engine's work.
    const double before_polling = ThreadCpuSeconds();
    const auto end = AwaitSettled(store_->engine(), std::chrono::seconds(1));
    const double polling_us = Divide(1e6 * (ThreadCpuSeconds() - before_polling), set_.size());
    const Figures figures = meter_.Read(set_.size(), set_.bytes(), end);
    Report("us", figures.at("us_per_op"));
    Report("CPU us", figures.at("cpu_us_per_op") - polling_us);
    Report("written / data", figures.at("write_amplification"));
    CloseAndReportSpace();
  }

  void CloseAndReportSpace() {
    store_.reset();
    // Firn's reserve for a full disk would distort small sets. The next open restores it.
    for (const auto& file : std::filesystem::directory_iterator(PathOf(phase_))) {
      if (file.path().filename().string().starts_with("RESERVE")) {
        std::filesystem::remove(file);
      }
    }
    Report("space / data", Divide(DiskBytes(PathOf(phase_)), set_.bytes()));
  }

  // Calls `step` with random records for a fixed CPU time. It reads `entries` entries, and returns
  // how many operations that counts as.
  void Reads(const char* name, unsigned threads, std::size_t entries, auto step) {
    if (!BeginRow(name, threads)) {
      return;
    }
    const auto batch =
        std::clamp<std::size_t>((4 << 20) / (set_.mean_bytes() * entries + 1), 1, 1000);
    Time(threads, [&](unsigned thread) {
      Random random(thread + 1);
      std::size_t operations = 0;
      do {
        for (std::size_t i = 0; i < batch; ++i) {
          operations += step(random.Below(set_.size()));
        }
      } while (ThreadCpuSeconds() < 0.12 * job_.effort);
      return operations;
    });
  }

  void ReadRows() {
    for (const unsigned threads : {1U, 2U}) {
      Reads("get", threads, 1, [&](std::size_t record) {
        store_->Get(record);
        return 1U;
      });
    }
    Reads("seek+10", 1, 10, [&](std::size_t record) {
      store_->Scan(record, 10);
      return 1U;
    });
    Reads("scan", 1, set_.size(), [&](std::size_t) {
      store_->Scan(0, set_.size());
      return set_.size();
    });
  }

  // Evicts the files from the page cache every few gets, and times only the gets.
  void GetsFromDisk() {
    constexpr std::size_t kGetsPerEviction = 8;
    const std::string directory = PathOf(phase_);
    const posix::Descriptor handle(::open(directory.c_str(), O_RDONLY | O_CLOEXEC));
    Require(::syncfs(handle.get()) == 0, "cannot sync " + directory);  // The copy is still dirty.
    BeginRow("get", 1);
    Seconds elapsed{};
    meter_.Start();
    const std::size_t gets = RunThreads(1, [&](unsigned) {
      Random random(1);
      std::size_t count = 0;
      do {
        EvictFromPageCache(directory);
        const auto start = SteadyClock::now();
        for (std::size_t i = 0; i < kGetsPerEviction; ++i, ++count) {
          store_->Get(random.Below(set_.size()));
        }
        elapsed += SteadyClock::now() - start;
      } while (SecondsSince(meter_.start()) < 0.25 * job_.effort);
      return count;
    });
    const Figures figures = meter_.Read(gets);
    Report("us", Divide(Micros(elapsed), gets));
    Report("KiB read", figures.at("read_bytes_per_op") / 1024);
    if (figures.contains("device_reads_per_op")) {
      Report("device reads", figures.at("device_reads_per_op"));
    }
  }

  void Execute(char workload, const YcsbOperation& operation, std::uint64_t number) {
    if (workload == 'E') {
      return operation.writes ? store_->Insert(operation.record, number)
                              : store_->Scan(operation.record, operation.scan_entries);
    }
    if (!operation.writes || workload == 'F') {
      store_->Get(operation.record);
    }
    if (operation.writes) {
      store_->Update(operation.record);
    }
  }

  void Ycsb(char workload, unsigned threads) {
    if (!BeginRow(std::string("YCSB ") + workload, threads)) {
      return;
    }
    // All engines run the same operations, so a rough cost decides their number.
    const double cost = static_cast<double>(2500 + set_.mean_bytes()) * (workload == 'E' ? 20 : 1) *
                        (phase_ == "hot" ? 1 : 1.5);
    const auto count =
        static_cast<std::size_t>(std::max(100.0, 1e8 * job_.effort / cost / threads));
    const std::vector<YcsbPlan> plans = PlanYcsb(workload, set_.size(), threads, count);
    std::vector<Histogram> latencies(threads);
    Time(threads, [&](unsigned thread) {
      auto last = SteadyClock::now();
      for (std::size_t i = 0; i < count; ++i) {
        Execute(workload, plans[thread][i], i);
        const auto now = SteadyClock::now();
        latencies[thread].Add(now - std::exchange(last, now));
      }
      return count;
    });
    for (unsigned thread = 1; thread < threads; ++thread) {
      latencies[0].Merge(latencies[thread]);
    }
    Report("p50", Micros(latencies[0].Quantile(0.5)));
    Report("p99", Micros(latencies[0].Quantile(0.99)));
    Report("p99.9", Micros(latencies[0].Quantile(0.999)));
  }

  const RecordsJob& job_;
  const RecordSet& set_ = job_.set;
  Meter meter_;
  std::optional<VerifiedStore> store_;
  std::string phase_;  // "hot", "5x", "disk" or "settled". PathOf names its database.
  bool is_warm_ = false;
  std::string row_;
  std::string lines_;
};

}  // namespace

std::string MeasureRows(const RecordsJob& job) { return RecordRows(job).Run(); }

}  // namespace firn::bench
