// SPDX-License-Identifier: Apache-2.0
#include "runner.h"

#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <nlohmann/json.hpp>

#include <atomic>
#include <deque>
#include <future>
#include <latch>
#include <thread>

#include "system.h"

namespace firn::bench {
namespace {

using namespace std::chrono_literals;

// --- Measurement.

// The time-stamp counter takes about 10 ns to read, versus 25 ns for the system clock.
std::uint64_t Ticks() {
#ifdef __x86_64__
  return __builtin_ia32_rdtsc();
#else
  return static_cast<std::uint64_t>(SteadyClock::now().time_since_epoch().count());
#endif
}

// The first call calibrates for 20 ms.
double NanosecondsPerTick() {
  static const double rate = [] {
    const auto start = SteadyClock::now();
    const std::uint64_t ticks = Ticks();
    while (SteadyClock::now() - start < std::chrono::milliseconds(20)) {
    }
    const std::chrono::duration<double, std::nano> took = SteadyClock::now() - start;
    return took.count() / static_cast<double>(Ticks() - ticks);
  }();
  return rate;
}

// Measures the resource usage of the whole process, including background threads, since Start.
class Meter {
 public:
  explicit Meter(const std::string& directory) {
    struct stat info{};
    ::stat(directory.c_str(), &info);
    device_ = "/sys/dev/block/" + std::to_string(major(info.st_dev)) + ":" +
              std::to_string(minor(info.st_dev)) + "/stat";
  }
  void Start() {
    ResetPeakRss(::getpid());
    usage_ = ReadUsage(::getpid());
    std::ifstream(device_) >> device_reads_;
    cpu_seconds_ = OwnCpuSeconds();
    start_ = SteadyClock::now();
  }
  SteadyClock::time_point start() const { return start_; }

  Figures Read(std::uint64_t operations, std::uint64_t user_bytes = 0,
               SteadyClock::time_point end = SteadyClock::now()) const {
    const double cpu_seconds = OwnCpuSeconds() - cpu_seconds_;
    const double seconds = Seconds(end - start_).count();
    const ProcessUsage usage = ReadUsage(::getpid());
    const double written = usage.written_bytes - usage_.written_bytes;
    Figures figures = {{"operations", operations},
                       {"seconds", seconds},
                       {"written_mib", written / 0x1p20},
                       {"rss_mib", usage.rss_mib},
                       {"rss_peak_mib", usage.rss_peak_mib}};
    if (operations > 0) {
      figures["ops_per_second"] = Divide(operations, seconds);
      figures["us_per_op"] = Divide(seconds * 1e6, operations);
      figures["cpu_us_per_op"] = Divide(cpu_seconds * 1e6, operations);
      figures["read_bytes_per_op"] = Divide(usage.read_bytes - usage_.read_bytes, operations);
      if (double reads = 0; std::ifstream(device_) >> reads) {
        figures["device_reads_per_op"] = Divide(reads - device_reads_, operations);
      }
    }
    if (user_bytes > 0) {
      figures["write_amplification"] = Divide(written, user_bytes);
    }
    return figures;
  }

 private:
  std::string device_;
  ProcessUsage usage_{};
  double device_reads_ = 0;
  double cpu_seconds_ = 0;
  SteadyClock::time_point start_;
};

// Tolerates files being created and deleted concurrently.
std::uint64_t DiskBytes(const std::string& directory) {
  std::uint64_t bytes = 0;
  std::error_code failed;
  for (std::filesystem::recursive_directory_iterator entry(directory, failed), end;
       !failed && entry != end; entry.increment(failed)) {
    struct stat found{};
    if (::stat(entry->path().c_str(), &found) == 0 && S_ISREG(found.st_mode)) {
      bytes += static_cast<std::uint64_t>(found.st_blocks) * 512;
    }
  }
  return bytes;
}

// Returns true if another thread of this process is running or in disk wait.
bool HasBusyThreads() {
  const std::filesystem::directory_iterator tasks("/proc/self/task");
  return std::any_of(begin(tasks), end(tasks), [](const std::filesystem::path& task) {
    const char state = ReadField(task / "stat", ") ")[0];
    return (state == 'R' || state == 'D') && task.filename() != std::to_string(::gettid());
  });
}

// Waits for background work to finish, by the same rule for all engines: for 500 ms, the engine
// reports none, no other thread is running or in disk wait, and CPU use is negligible. Returns the
// start of that quiet period.
SteadyClock::time_point AwaitSettled(Engine& engine) {
  auto quiet_since = SteadyClock::now();
  double cpu_seconds = OwnCpuSeconds();
  // Ignore brief activity that only one poll sees, such as a file sync.
  bool was_busy = true;
  while (SteadyClock::now() - quiet_since < 500ms) {  // Firn compacts after 250 ms idle.
    std::this_thread::sleep_for(10ms);
    const bool is_busy = engine.IsBusy() || HasBusyThreads();
    if ((is_busy && was_busy) || OwnCpuSeconds() - cpu_seconds > 0.05) {
      quiet_since = SteadyClock::now();
      cpu_seconds = OwnCpuSeconds();
    }
    was_busy = is_busy;
  }
  return quiet_since;
}

// --- Closed-loop load.

struct Dataset {
  EntryMaker maker;
  std::unique_ptr<Engine> engine{};
  std::uint64_t entries = 0;            // Size of the range that keys are drawn from.
  std::atomic<std::uint64_t> live = 0;  // Entries written so far; inserts increase it.
};

struct Load : Workload {
  std::uint64_t operations = 1;  // Total across all threads.
  unsigned threads = 1;
  std::uint64_t seed = 1;
  bool timed = false;  // Record the latency of each operation.
  // Spin before starting. Idle virtual CPUs may share a core for up to 0.4 s until the host
  // migrates them, which would halve the throughput of short runs.
  bool spin_up = false;
};

struct LoadResult {
  std::uint64_t operations = 0;  // Entries for scans, keys for MultiGet.
  std::uint64_t reads = 0;
  std::uint64_t found = 0;
  std::uint64_t bytes_written = 0;
  Histogram latencies;
  SteadyClock::time_point end;

  void Merge(const LoadResult& other) {
    operations += other.operations;
    reads += other.reads;
    found += other.found;
    bytes_written += other.bytes_written;
    latencies.Merge(other.latencies);
  }
};

class Worker {
 public:
  Worker(Dataset& data, const Load& load, unsigned index)
      : live_(data.live),
        engine_(*data.engine),
        load_(load),
        count_(load.operations * (index + 1) / load.threads -
               load.operations * index / load.threads),
        maker_(data.maker),
        keys_({load.order, data.entries, count_, index, load.threads, load.seed}),
        random_(load.seed * 7919 + index),
        next_value_(load.seed * 1'000'003 + index * 500'000'003ULL) {}

  void Run() {
    switch (load_.action) {
      case kPut: return Repeat([&] { Put(keys_.Next()); });
      case kPutSynced: return Repeat([&] { Put(keys_.Next(), true); });
      case kDelete: return Repeat([&] { Delete(NextKey()); });
      case kGet: return Repeat([&] { Get(NextKey()); });
      case kGetMissing: return Repeat([&] { Get(maker_.MissingKey(keys_.Next())); });
      case kMultiGet: return MultiGets();
      case kSeek: return Repeat([&] { Seek(*engine_.NewCursor()).ReadForward(load_.each, sum_); });
      case kSeekBack: return Repeat([&] { Seek(*engine_.NewCursor()).ReadBack(load_.each, sum_); });
      case kSeekKept:
        return Repeat(
            [&, kept = engine_.NewCursor()] { Seek(*kept).ReadForward(load_.each, sum_); });
      case kMix: return Repeat([&] { MixedOperation(); });
      default: return Scan(*engine_.NewCursor());
    }
  }
  const LoadResult& result() const {
    asm volatile("" : : "r"(sum_));  // Keeps the digest from being optimized away.
    return result_;
  }

 private:
  // Reads the clock once per operation: each end time is the next start time.
  void Repeat(const auto& operation) {
    if (!load_.timed) {
      for (std::uint64_t i = 0; i < count_; ++i) {
        operation();
      }
    } else {
      const double rate = NanosecondsPerTick();
      std::uint64_t last = Ticks();
      for (std::uint64_t i = 0; i < count_; ++i) {
        operation();
        const std::uint64_t now = Ticks();
        result_.latencies.Add(std::chrono::nanoseconds(
            static_cast<std::int64_t>(static_cast<double>(now - last) * rate)));
        last = now;
      }
    }
    result_.operations = load_.action == kMultiGet ? count_ * load_.each : count_;
  }

  std::string_view NextKey() { return maker_.Key(keys_.Next()); }
  void Put(std::uint64_t number, bool sync = false) {
    engine_.Put(maker_.Key(number), maker_.Value(next_value_++), sync);
    result_.bytes_written += maker_.bytes();
  }
  void Delete(std::string_view key) {
    engine_.Delete(key);
    result_.bytes_written += key.size();
  }
  void Get(std::string_view key) {
    ++result_.reads;
    result_.found += engine_.Get(key, sum_) ? 1 : 0;
  }
  void MultiGets() {
    Strings buffers(load_.each);
    std::vector<std::string_view> keys(load_.each);
    Repeat([&] {
      for (unsigned i = 0; i < load_.each; ++i) {
        keys[i] = buffers[i].assign(NextKey());
      }
      result_.reads += keys.size();
      result_.found += engine_.MultiGet(keys, sum_);
    });
  }
  Cursor& Seek(Cursor& cursor) {
    cursor.Seek(NextKey());
    return cursor;
  }
  void Scan(Cursor& cursor) {
    if (load_.action == kScanBack) {
      cursor.SeekToLast();
      result_.operations = cursor.ReadBack(UINT64_MAX, sum_);
    } else {
      cursor.SeekToFirst();
      result_.operations = cursor.ReadForward(UINT64_MAX, sum_);
    }
  }
  void MixedOperation() {
    const Mix& mix = load_.mix;
    const std::uint64_t roll = random_.Below(100);
    if (roll < mix.read) {
      Get(load_.order == kLatest ? maker_.Key(live_ - 1 - keys_.Next()) : NextKey());
    } else if (roll < mix.read + mix.update) {
      Put(keys_.Next());
    } else if (roll < mix.read + mix.update + mix.insert) {
      Put(live_++);
    } else if (roll < 100 - mix.read_modify_write) {
      Seek(*engine_.NewCursor()).ReadForward(1 + random_.Below(load_.each), sum_);
    } else {
      const std::uint64_t number = keys_.Next();
      Get(maker_.Key(number));
      Put(number);
    }
  }

  std::atomic<std::uint64_t>& live_;
  Engine& engine_;
  const Load& load_;
  const std::uint64_t count_;
  EntryMaker maker_;
  KeySequence keys_;
  Random random_;
  std::uint64_t next_value_;
  std::uint64_t sum_ = 0;
  LoadResult result_;
};

// Starts `meter`, if given, once all threads are ready.
LoadResult RunLoad(Dataset& data, const Load& load, Meter* meter = nullptr) {
  std::deque<Worker> workers;
  for (unsigned i = 0; i < load.threads; ++i) {
    workers.emplace_back(data, load, i);
  }
  std::latch ready(load.threads - 1);
  std::atomic<bool> started = false;
  std::vector<std::jthread> threads;
  for (unsigned i = 1; i < load.threads; ++i) {
    threads.emplace_back([&, i] {
      ready.count_down();
      while (!started) {  // Spin, so that the CPU does not go idle.
        std::this_thread::yield();
      }
      workers[i].Run();
    });
  }
  const auto awake = SteadyClock::now() + (load.spin_up ? 400ms : 0ms);
  while (!ready.try_wait() || SteadyClock::now() < awake) {
    std::this_thread::yield();
  }
  LoadResult total;
  if (meter != nullptr) {
    meter->Start();
  }
  started = true;
  workers[0].Run();
  threads.clear();
  total.end = SteadyClock::now();
  for (const Worker& worker : workers) {
    total.Merge(worker.result());
  }
  return total;
}

// --- Rows.

class Runner {
 public:
  explicit Runner(const Job& job)
      : job_(job),
        options_(job.options),
        data_{EntryMaker(job.format)},
        meter_(options_.directory) {
    options_.directory += "/database";
  }

  void Run(const Workload& workload, std::uint64_t seed) {
    name_ = workload.name;
    Print({{"begin", name_}});
    const bool reads = IsReadOnly(workload.action) || workload.action == kMix;
    const std::uint64_t writes = workload.action == kPutSynced ? job_.syncs : job_.entries;
    const double scaled = static_cast<double>(reads ? job_.reads : writes) * workload.share;
    const auto count = static_cast<std::uint64_t>(std::max(scaled, 1.0));
    data_.entries = workload.value_bytes > 0 ? count : job_.entries;
    if (workload.fresh) {
      OpenFresh(workload);
    }
    Load load{workload, std::max<std::uint64_t>(count, job_.threads), job_.threads, seed};
    load.timed = !IsReadOnly(load.action);
    // Spinning must not give compactions extra time. Tiny sets are only smoke tests.
    load.spin_up = settled_ && job_.entries >= 10'000;
    if (reads && cache_is_cold_) {
      WarmUp(load);
    }
    switch (load.action) {
      case kCompact: return Compact();
      case kSustain: return SustainedOverwrite(load.operations);
      case kQueue: return Queue(std::min<std::uint64_t>(load.operations, 20'000));
      case kLongCursor: return LongCursor(load.operations);
      case kDeleteMost: return DeleteMost();
      case kReopenKilled: return Reopen(true);
      case kReopenClosed: return Reopen(false);
      default: return IsReadOnly(load.action) ? Reads(load) : Writes(load);
    }
  }

 private:
  static void Print(const nlohmann::json& line) {
    std::puts(line.dump().c_str());
    std::fflush(stdout);
  }
  nlohmann::json ToRun(const Figures& figures, const char* main_figure = "us_per_op",
                       const char* suffix = "") const {
    return {{"set", job_.set},
            {"threads", job_.threads},
            {"family", job_.family->name},
            {"row", name_ + suffix},
            {"engine", job_.engine->name},
            {"repeat", job_.repeat},
            {"main_figure", main_figure},
            {"figures", figures}};
  }
  Figures Measure(const LoadResult& result, SteadyClock::time_point end) const {
    Figures figures = meter_.Read(result.operations, result.bytes_written, end);
    if (result.reads > 0) {
      figures["found_share"] = Divide(result.found, result.reads);
    }
    return figures;
  }
  double SpaceAmplification(std::uint64_t live_entries) const {
    return Divide(DiskBytes(options_.directory), live_entries * data_.maker.bytes());
  }
  void PutRange(std::uint64_t begin, std::uint64_t end) {
    for (std::uint64_t i = begin; i < end; ++i) {
      data_.engine->Put(data_.maker.Key(i), data_.maker.Value(i), false);
    }
  }
  LoadResult Overwrite(std::uint64_t operations, std::uint64_t seed, bool timed) {
    return RunLoad(data_, {{.name = "", .action = kPut}, operations, job_.threads, seed, timed});
  }

  void OpenFresh(const Workload& workload) {
    EntryFormat format = job_.format;
    format.value_bytes = workload.value_bytes > 0 ? workload.value_bytes : format.value_bytes;
    data_.maker = EntryMaker(format);
    data_.live = data_.entries;
    data_.engine.reset();
    std::filesystem::remove_all(options_.directory);
    // Free the deleted files now, or a faster engine would carry more of that work into the row.
    const posix::Descriptor parent(::open(job_.options.directory.c_str(), O_RDONLY | O_CLOEXEC));
    Require(::syncfs(parent.get()) == 0, "cannot sync " + job_.options.directory);
    data_.engine = job_.engine->open(options_);
    settled_ = true;
  }

  // Loads all blocks into the cache or, if they do not fit, the row's hottest ones.
  void WarmUp(const Load& load) {
    cache_is_cold_ = job_.family->larger_than_memory;
    Load warm{load, std::max<std::uint64_t>(load.operations / 4, load.threads), 1,
              load.seed + 2000};
    warm.action = cache_is_cold_ ? load.action : kScan;
    RunLoad(data_, warm);
  }

  void Writes(const Load& load) {
    double raw_us = 0;
    if (load.action == kPutSynced) {
      raw_us =
          Micros(MeasureSync(job_.options.directory, static_cast<int>(job_.syncs)).Quantile(0.5));
    }
    const LoadResult result = RunLoad(data_, load, &meter_);
    const auto measure = [&](SteadyClock::time_point end) {
      Figures all = Measure(result, end);
      if (load.action == kPut || load.action == kMix) {
        all["space_amplification"] = SpaceAmplification(data_.live);
      }
      return all;
    };
    const bool waits = load.settling == kWait || load.settling == kSetup;
    Figures figures = measure(waits ? AwaitSettled(*data_.engine) : result.end);
    figures.merge(result.latencies.Quantiles());
    if (load.settling != kSetup) {
      Print(ToRun(figures));
    }
    if (load.settling == kSettledRow) {
      Print(ToRun(measure(AwaitSettled(*data_.engine)), "us_per_op", " settled"));
    }
    if (raw_us > 0) {
      Print(ToRun({{"over_raw_loop", figures["p50_us"] / raw_us}, {"raw_sync_p50_us", raw_us}},
                  "over_raw_loop", " over a raw loop"));
    }
    cache_is_cold_ = settled_ = load.settling != kNoWait;
  }

  // Reading the clock would distort throughput, so latencies come from a second, shorter pass.
  void Reads(Load load) {
    std::atomic<std::uint64_t> written = 0;
    std::jthread writer;
    if (load.with_writer) {
      writer = std::jthread([&](const std::stop_token& stop) { WriteInBackground(stop, written); });
    }
    const LoadResult result = RunLoad(data_, load, &meter_);
    Figures figures = Measure(result, result.end);
    if (load.action != kScan && load.action != kScanBack) {
      load.operations = std::clamp<std::uint64_t>(1000, load.operations / 5, load.operations);
      load.seed += 1000;
      load.timed = true;
      figures.merge(RunLoad(data_, load).latencies.Quantiles());
    }
    if (load.with_writer) {
      figures["written_by_writer_mib"] = Divide(written.load(), 1 << 20);
    }
    Print(ToRun(figures));
  }

  void WriteInBackground(const std::stop_token& stop, std::atomic<std::uint64_t>& written) const {
    constexpr double kBytesPerSecond = 2e6;
    EntryMaker maker = data_.maker;
    Random random(job_.seed + 3000);
    for (const auto start = SteadyClock::now(); !stop.stop_requested();) {
      const auto due = static_cast<std::uint64_t>(SecondsSince(start) * kBytesPerSecond);
      for (; written < due && !stop.stop_requested(); written += maker.bytes()) {
        const std::string_view key = maker.Key(random.Below(data_.entries));
        data_.engine->Put(key, maker.Value(random.Next()), false);
      }
      std::this_thread::sleep_for(1ms);
    }
  }

  void Compact() {
    meter_.Start();
    if (data_.engine->CompactAll()) {
      Figures figures = meter_.Read(data_.entries, data_.live * data_.maker.bytes());
      AwaitSettled(*data_.engine);  // Obsolete files may be deleted slightly later.
      figures["space_amplification"] = SpaceAmplification(data_.live);
      cache_is_cold_ = settled_ = true;
      Print(ToRun(figures));
    }
  }

  // Returns the worst latency of a small synced write, sampled until `stop` is set.
  double ProbeDisk(const std::atomic<bool>& stop) const {
    const posix::Descriptor file(::creat((job_.options.directory + "/disk-probe").c_str(), 0644));
    double max_us = 0;
    for (; !stop; std::this_thread::sleep_for(250ms)) {
      max_us = std::max(max_us, Micros(TimeSync(file.get(), std::string(4096, 'x'), 0)));
    }
    return max_us;
  }

  // Writes in an open loop at 80% of the sustainable rate. Latency counts from the scheduled time,
  // so a stall also counts against the writes that it delays.
  void SustainedOverwrite(std::uint64_t operations) {
    auto start = SteadyClock::now();
    Overwrite(operations, job_.seed, false);
    const double rate =
        0.8 * Divide(operations, Seconds(AwaitSettled(*data_.engine) - start).count());
    ::prctl(PR_SET_TIMERSLACK, 1);
    Random random(job_.seed + 17);
    Histogram all;
    Histogram second;
    std::vector<Figures> timeline;
    double stalled_seconds = 0;
    std::atomic<bool> stop = false;
    meter_.Start();
    auto probe = std::async(std::launch::async, [&] { return ProbeDisk(stop); });
    start = SteadyClock::now();
    for (auto due = start; due - start < Seconds(job_.sustained_seconds); due += 250us) {
      std::this_thread::sleep_until(due);
      while (static_cast<double>(all.count()) < rate * Seconds(due - start).count()) {
        data_.engine->Put(data_.maker.Key(random.Below(data_.entries)),
                          data_.maker.Value(all.count() + 1), false);
        const auto now = SteadyClock::now();
        all.Add(now - due);
        second.Add(now - due);
        for (; now - start >= 1s * (std::ssize(timeline) + 1); second = {}) {
          stalled_seconds += second.count() == 0 ? 1 : 0;
          timeline.push_back({{"operations", second.count()},
                              {"p99_us", Micros(second.Quantile(0.99))},
                              {"max_us", Micros(second.max())}});
        }
      }
    }
    stop = true;
    Figures figures = meter_.Read(all.count(), all.count() * data_.maker.bytes());
    figures.merge(all.Quantiles());
    figures["device_sync_max_us"] = probe.get();
    figures["rate_ops_per_second"] = rate;
    figures["seconds_without_progress"] = stalled_seconds;
    nlohmann::json run = ToRun(figures, "max_us");
    if (!timeline.empty()) {
      run["seconds"] = timeline;
    }
    Print(run);
  }

  // Each operation appends an entry, then finds the head with a new cursor and deletes it.
  void Queue(std::uint64_t operations) {
    constexpr std::uint64_t kLength = 1000;
    PutRange(0, kLength);
    std::string head;
    Histogram latencies;
    meter_.Start();
    for (std::uint64_t tail = kLength; tail < kLength + operations; ++tail) {
      const auto start = SteadyClock::now();
      PutRange(tail, tail + 1);
      auto cursor = data_.engine->NewCursor();
      cursor->SeekToFirst();
      head = cursor->Key();
      cursor->ReadForward(1, digest_);
      cursor.reset();
      data_.engine->Delete(head);
      latencies.Add(SteadyClock::now() - start);
    }
    Figures figures = meter_.Read(operations, operations * data_.maker.bytes());
    figures.merge(latencies.Quantiles());
    figures["found_share"] = head == data_.maker.Key(operations - 1) ? 1 : 0;
    Print(ToRun(figures));
  }

  // Slowly scans all entries while they are overwritten.
  void LongCursor(std::uint64_t operations) {
    constexpr std::uint64_t kSteps = 100;
    auto cursor = data_.engine->NewCursor();
    cursor->SeekToFirst();
    std::uint64_t seen = 0;
    LoadResult total;
    meter_.Start();
    for (std::uint64_t step = 0; step < kSteps; ++step) {
      const std::uint64_t stride = data_.entries / kSteps;  // Reads overlap by one entry.
      seen += std::min(cursor->ReadForward(stride + 1, digest_), stride);
      total.Merge(Overwrite(std::max(operations, kSteps) / kSteps, job_.seed + step, true));
    }
    seen += cursor->ReadForward(UINT64_MAX, digest_);
    Figures figures = meter_.Read(total.operations, total.bytes_written);
    figures.merge(total.latencies.Quantiles());
    figures["found_share"] = Divide(seen, data_.entries);
    figures["space_amplification"] = SpaceAmplification(data_.entries);
    cursor.reset();
    AwaitSettled(*data_.engine);
    figures["space_amplification_released"] = SpaceAmplification(data_.entries);
    Print(ToRun(figures));
  }

  void DeleteMost() {
    Histogram latencies;
    meter_.Start();
    for (std::uint64_t i = 0; i < data_.entries; ++i) {
      if (i % 10 != 0) {
        const auto start = SteadyClock::now();
        data_.engine->Delete(data_.maker.Key(i));
        latencies.Add(SteadyClock::now() - start);
      }
    }
    Figures figures = meter_.Read(latencies.count());
    figures.merge(latencies.Quantiles());
    data_.live -= latencies.count();
    AwaitSettled(*data_.engine);
    figures["space_amplification"] = SpaceAmplification(data_.live);
    if (data_.engine->CompactAll()) {
      AwaitSettled(*data_.engine);
      figures["space_amplification_compacted"] = SpaceAmplification(data_.live);
    }
    Print(ToRun(figures, "space_amplification"));
  }

  // Measures the time to open the database and read the last write. A killed child leaves a
  // memtable's worth of log; the memtable size is doubled so that none of it is flushed.
  void Reopen(bool after_kill) {
    const std::size_t record_bytes = data_.maker.bytes() + 12;  // Approximate log overhead.
    const std::uint64_t count = std::max<std::uint64_t>(options_.memtable_bytes / record_bytes, 1);
    const std::uint64_t end = after_kill ? count : count + count / 2;
    EngineOptions options = options_;
    options.memtable_bytes *= 2;
    if (!after_kill) {
      PutRange(count, end);
      data_.engine.reset();
    } else if (const pid_t child = ::fork(); child == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      data_.engine = job_.engine->open(options);
      PutRange(0, end);
      ::raise(SIGKILL);
    } else {
      int status = 0;
      Require(child > 0 && ::waitpid(child, &status, 0) == child && WIFSIGNALED(status),
              "the writer exited before it was killed");
    }
    meter_.Start();
    data_.engine = job_.engine->open(options);
    const double open_seconds = SecondsSince(meter_.start());
    const bool found = data_.engine->Get(data_.maker.Key(end - 1), digest_);
    Figures figures = meter_.Read(1);
    figures["open_ms"] = figures["seconds"] * 1e3;
    figures["until_open_ms"] = open_seconds * 1e3;
    figures["found_share"] = found ? 1 : 0;
    Print(ToRun(figures, "open_ms"));
  }

  const Job& job_;
  EngineOptions options_;
  Dataset data_;
  Meter meter_;
  std::string name_;  // The current workload.
  std::uint64_t digest_ = 0;
  bool cache_is_cold_ = false;
  bool settled_ = false;  // No writes since background work finished.
};

}  // namespace

void RunJob(const Job& job) {
  // LevelDB uses only a fifth of the descriptor limit, and reopens other tables on every read.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  NanosecondsPerTick();
  Runner runner(job);
  std::uint64_t seed = job.seed;
  for (const Workload& workload : job.family->workloads) {
    runner.Run(workload, seed++);
  }
}

}  // namespace firn::bench
