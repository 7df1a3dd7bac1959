// SPDX-License-Identifier: Apache-2.0
#include "runner.h"

#include <sched.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <future>
#include <optional>
#include <thread>

#include "open_loop.h"
#include "system.h"
#include "testbed.h"

namespace firn::bench {
namespace {

using namespace std::chrono_literals;

// Confines this thread, and those that it starts, to one core, where another process computes.
class BusyCore {
 public:
  BusyCore() {
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &one);
    Require(::sched_getaffinity(0, sizeof before_, &before_) == 0 &&
                ::sched_setaffinity(0, sizeof one, &one) == 0,
            "cannot confine the writers to one core");
    const pid_t parent = ::getpid();
    neighbor_ = ::fork();
    Require(neighbor_ >= 0, "cannot start the busy process");
    if (neighbor_ == 0) {
      while (::getppid() == parent) {
      }
      ::_exit(0);
    }
  }
  ~BusyCore() {
    ::kill(neighbor_, SIGKILL);
    ::waitpid(neighbor_, nullptr, 0);
    ::sched_setaffinity(0, sizeof before_, &before_);
  }
  BusyCore(const BusyCore&) = delete;
  BusyCore& operator=(const BusyCore&) = delete;

 private:
  cpu_set_t before_{};
  pid_t neighbor_ = 0;
};

class Runner {
 public:
  explicit Runner(const Job& job) : job_(job), bed_(job) {}

  void Run(const Workload& workload, std::uint64_t seed) {
    bed_.Begin(workload.name);
    const bool reads = IsReadOnly(workload.action) || workload.action == kMix;
    const std::uint64_t writes = workload.action == kPutSynced ? job_.syncs : job_.entries;
    const double scaled = static_cast<double>(reads ? job_.reads : writes) * workload.share;
    const auto count = static_cast<std::uint64_t>(std::max(scaled, 1.0));
    data_.entries = workload.value_bytes > 0 ? count : job_.entries;
    if (workload.fresh) {
      OpenFresh(workload);
    }
    Load load = bed_.LoadOf(workload, count);
    load.seed = seed;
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
    bed_.OpenFresh(EntryMaker(format), data_.entries);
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
    std::optional<BusyCore> busy_core;
    if (load.on_busy_core) {
      busy_core.emplace();
    }
    double raw_us = 0;
    if (load.action == kPutSynced) {
      raw_us =
          Micros(MeasureSync(job_.options.directory, static_cast<int>(job_.syncs)).Quantile(0.5));
    }
    const LoadResult result = RunLoad(data_, load, &meter_);
    const auto measure = [&](SteadyClock::time_point end) {
      Figures all = bed_.Measure(result, end);
      if (load.action == kPut || load.action == kMix) {
        all["space_amplification"] = bed_.SpaceAmplification(data_.live);
      }
      return all;
    };
    const bool waits = load.settling == kWait || load.settling == kSetup;
    Figures figures = measure(waits ? AwaitSettled(*data_.engine) : result.end);
    figures.merge(result.latencies.Quantiles());
    if (load.settling != kSetup) {
      bed_.Print(figures);
    }
    if (load.settling == kSettledRow) {
      bed_.Print(measure(AwaitSettled(*data_.engine)), "us_per_op", " settled");
    }
    if (raw_us > 0) {
      bed_.Print({{"over_raw_loop", figures["p50_us"] / raw_us}, {"raw_sync_p50_us", raw_us}},
                 "over_raw_loop", " over a raw loop");
    }
    cache_is_cold_ = settled_ = load.settling != kNoWait;
  }

  void Reads(const Load& load) {
    std::atomic<std::uint64_t> written = 0;
    std::jthread writer;
    if (load.with_writer) {
      writer = std::jthread([&](const std::stop_token& stop) { WriteInBackground(stop, written); });
    }
    Figures figures = bed_.MeasureReads(load);
    if (load.with_writer) {
      figures["written_by_writer_mib"] = Divide(written.load(), 1 << 20);
    }
    bed_.Print(figures);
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
      figures["space_amplification"] = bed_.SpaceAmplification(data_.live);
      cache_is_cold_ = settled_ = true;
      bed_.Print(figures);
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

  // Writes in an open loop at 80% of the sustainable rate.
  void SustainedOverwrite(std::uint64_t operations) {
    const auto start = SteadyClock::now();
    Overwrite(operations, job_.seed, false);
    const double rate =
        0.8 * Divide(operations, Seconds(AwaitSettled(*data_.engine) - start).count());
    Random random(job_.seed + 17);
    std::atomic<bool> stop = false;
    meter_.Start();
    auto probe = std::async(std::launch::async, [&] { return ProbeDisk(stop); });
    const Timeline timeline = RunOpenLoop(rate, Seconds(job_.sustained_seconds), [&](auto number) {
      data_.engine->Put(data_.maker.Key(random.Below(data_.entries)), data_.maker.Value(number + 1),
                        false);
    });
    stop = true;
    const Histogram& all = timeline.latencies();
    Figures figures = meter_.Read(all.count(), all.count() * data_.maker.bytes());
    figures.merge(all.Quantiles());
    figures["device_sync_max_us"] = probe.get();
    figures["rate_ops_per_second"] = rate;
    figures["seconds_without_progress"] = static_cast<double>(std::ranges::count_if(
        timeline.seconds(), [](const Figures& second) { return second.at("operations") == 0; }));
    bed_.Print(figures, "max_us", "", timeline.seconds());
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
    bed_.Print(figures);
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
    figures["space_amplification"] = bed_.SpaceAmplification(data_.entries);
    cursor.reset();
    AwaitSettled(*data_.engine);
    figures["space_amplification_released"] = bed_.SpaceAmplification(data_.entries);
    bed_.Print(figures);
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
    figures["space_amplification"] = bed_.SpaceAmplification(data_.live);
    if (data_.engine->CompactAll()) {
      AwaitSettled(*data_.engine);
      figures["space_amplification_compacted"] = bed_.SpaceAmplification(data_.live);
    }
    bed_.Print(figures, "space_amplification");
  }

  // Measures the time to open the database and read the last write. A killed child leaves a
  // memtable's worth of log; the memtable size is doubled so that none of it is flushed.
  void Reopen(bool after_kill) {
    const std::size_t record_bytes = data_.maker.bytes() + 12;  // Approximate log overhead.
    const std::uint64_t count =
        std::max<std::uint64_t>(job_.options.memtable_bytes / record_bytes, 1);
    const std::uint64_t end = after_kill ? count : count + count / 2;
    EngineOptions options = bed_.options();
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
    bed_.Print(figures, "open_ms");
  }

  const Job& job_;
  Testbed bed_;
  Dataset& data_ = bed_.data();
  Meter& meter_ = bed_.meter();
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
  if (job.family->run != nullptr) {
    return job.family->run(job);
  }
  Runner runner(job);
  std::uint64_t seed = job.seed;
  for (const Workload& workload : job.family->workloads) {
    runner.Run(workload, seed++);
  }
}

}  // namespace firn::bench
