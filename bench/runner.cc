// SPDX-License-Identifier: Apache-2.0
#include "runner.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <optional>

#include "cluster/process_figures.h"
#include "env/posix_descriptor.h"
#include "load.h"
#include "meter.h"

namespace firn::bench {

// --- Everyday scenarios.
//
// Rows that are more than a loop over keys.

struct DailyPlan {
  const Workload& workload;
  Stage& stage;
  Meter& meter;
  const EngineKind& kind;
  const EngineOptions& options;  // For the stage's database.
  std::uint64_t operations = 1;
  double seconds = 60;  // Duration of Sustain.
  std::uint64_t seed = 1;
};

class DailyRows {
 public:
  explicit DailyRows(const DailyPlan& plan) : plan_(plan) {}

  // Finds the sustainable overwrite rate, including background work, then writes at 80% of it in an
  // open loop. Writes are scheduled every 250 us, and latency counts from the scheduled time. The
  // main metric is maximum latency.
  Row Sustain() const;
  // Simulates a queue of 1,000 entries. Each operation appends one, then finds the head with a new
  // cursor, reads it and deletes it.
  Row Queue() const;
  // A cursor slowly scans all entries while they are overwritten. Each operation is one put plus
  // its share of the scan.
  Row LongCursor() const;
  // Deletes 90% of the entries. The main metric is space amplification afterwards.
  Row ThinOut() const;
  // Kills a child after it logs a memtable's worth of writes, with the memtable size doubled.
  // Measures the time to reopen and read the last write. The process must not have opened an engine
  // before.
  Row ReopenKilled() const;
  // Writes some more, closes, opens again.
  Row ReopenClosed() const;

 private:
  double SustainableRate() const;
  void WriteOpenLoop(double rate, Row& row) const;
  EngineOptions LargeMemtable() const;
  std::uint64_t LogEntries() const;
  void FillLog(std::uint64_t begin, std::uint64_t end) const;
  Row MeasureOpen(std::uint64_t last) const;

  const DailyPlan plan_;
};

namespace {

constexpr double kPartOfHighestRate = 0.8;
constexpr std::chrono::microseconds kDueTick{250};
constexpr std::chrono::milliseconds kProbePause{250};
constexpr std::uint64_t kWaitingInQueue = 1000;
constexpr std::uint64_t kQueueOperationsMax = 20'000;
constexpr std::uint64_t kCursorSteps = 100;
constexpr std::uint64_t kKeptOneIn = 10;
constexpr std::size_t kLogRecordBytes = 12;  // Approximate log overhead per entry.

double Micros(SteadyClock::duration time) {
  return std::chrono::duration<double, std::micro>(time).count();
}

// Measures the raw latency of small synced writes on a background thread.
class DiskProbe {
 public:
  explicit DiskProbe(const std::string& directory)
      : path_(directory + "/disk-probe"), thread_([this] { Run(); }) {}
  ~DiskProbe() {
    is_over_ = true;
    thread_.join();
  }
  DiskProbe(const DiskProbe&) = delete;
  DiskProbe& operator=(const DiskProbe&) = delete;

  double longest_us() const { return longest_us_; }

 private:
  void Run() {
    const posix::Descriptor file(
        ::open(path_.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
    const std::string page(4096, 'x');
    while (!is_over_) {
      const auto start = SteadyClock::now();
      if (::pwrite(file.get(), page.data(), page.size(), 0) < 0 || ::fdatasync(file.get()) != 0) {
        return;
      }
      longest_us_ = std::max(longest_us_.load(), Micros(SteadyClock::now() - start));
      std::this_thread::sleep_for(kProbePause);
    }
  }

  const std::string path_;
  std::atomic<bool> is_over_ = false;
  std::atomic<double> longest_us_ = 0;
  std::thread thread_;
};

// Collects latencies per second.
class Timeline {
 public:
  void Add(std::chrono::nanoseconds latency) {
    all_.Add(latency);
    second_.Add(latency);
  }
  void EndSecond(std::vector<Second>& seconds) {
    seconds.push_back({.operations = static_cast<double>(second_.count()),
                       .p99_us = Micros(second_.Quantile(0.99)),
                       .max_us = Micros(second_.max())});
    second_ = Histogram();
  }
  const Histogram& all() const { return all_; }

 private:
  Histogram all_;
  Histogram second_;
};

}  // namespace

double DailyRows::SustainableRate() const {
  const auto start = SteadyClock::now();
  const LoadFigures done = RunLoad(
      plan_.stage, {.action = Action::kPut, .operations = plan_.operations, .seed = plan_.seed});
  const auto settled = AwaitSettled(*plan_.stage.engine);
  return static_cast<double>(done.operations) /
         std::chrono::duration<double>(settled - start).count();
}

Row DailyRows::Sustain() const {
  Row row{.name = std::string(plan_.workload.name), .main_figure = "max_us"};
  const double rate = kPartOfHighestRate * SustainableRate();
  WriteOpenLoop(rate, row);
  row.figures["rate_ops_per_second"] = rate;
  row.figures["seconds_without_progress"] = static_cast<double>(std::ranges::count_if(
      row.timeline, [](const Second& second) { return second.operations == 0; }));
  return row;
}

// Does not sleep while behind schedule, so a stall also counts against the operations it delays.
// Seconds spent inside one operation count as seconds without progress.
void DailyRows::WriteOpenLoop(double rate, Row& row) const {
  ::prctl(PR_SET_TIMERSLACK, 1);
  Stage& stage = plan_.stage;
  EntryMaker entries(stage.form);
  Random random(plan_.seed + 17);
  Timeline timeline;
  plan_.meter.Start();
  const DiskProbe probe(std::filesystem::path(plan_.options.directory).parent_path());
  const auto start = SteadyClock::now();
  const auto end = start + std::chrono::duration_cast<SteadyClock::duration>(
                               std::chrono::duration<double>(plan_.seconds));
  auto second_end = start + std::chrono::seconds(1);
  std::uint64_t count = 0;
  for (auto due = start; due < end; due += kDueTick) {
    std::this_thread::sleep_until(due);
    const double wanted = rate * std::chrono::duration<double>(due - start).count();
    while (static_cast<double>(count) < wanted) {
      const std::string_view key = entries.Key(random.Below(stage.entries));
      stage.engine->Put(key, entries.Value(++count), false);
      const auto now = SteadyClock::now();
      timeline.Add(now - due);
      for (; now >= second_end && row.timeline.size() < 100'000;
           second_end += std::chrono::seconds(1)) {
        timeline.EndSecond(row.timeline);
      }
    }
  }
  row.figures = plan_.meter.Take(
      {.operations = count, .user_bytes_written = count * stage.form.bytes(), .seconds = -1});
  row.figures["device_sync_max_us"] = probe.longest_us();
  AddQuantiles(timeline.all(), row.figures);
}

Row DailyRows::Queue() const {
  Engine& engine = *plan_.stage.engine;
  EntryMaker entries(plan_.stage.form);
  std::uint64_t next = 0;
  std::uint64_t digest = 0;
  std::string first;
  auto put = [&] {
    const std::string_view key = entries.Key(next);
    engine.Put(key, entries.Value(next++), false);
  };
  while (next < kWaitingInQueue) {
    put();
  }
  const std::uint64_t operations = std::min(plan_.operations, kQueueOperationsMax);
  Histogram histogram;
  plan_.meter.Start();
  for (std::uint64_t i = 0; i < operations; ++i) {
    const auto start = SteadyClock::now();
    put();
    {
      const auto cursor = engine.NewCursor();
      cursor->SeekToFirst();
      first = cursor->Key();
      cursor->ReadForward(1, digest);
    }
    engine.Delete(first);
    histogram.Add(SteadyClock::now() - start);
  }
  Row row{.name = std::string(plan_.workload.name)};
  row.figures = plan_.meter.Take(
      {.operations = operations, .user_bytes_written = operations * plan_.stage.form.bytes()});
  row.figures["found_share"] = first == entries.Key(operations - 1) ? 1 : 0;
  AddQuantiles(histogram, row.figures);
  return row;
}

Row DailyRows::LongCursor() const {
  Stage& stage = plan_.stage;
  auto cursor = stage.engine->NewCursor();
  cursor->SeekToFirst();
  std::uint64_t digest = 0;
  std::uint64_t seen = 0;
  plan_.meter.Start();
  LoadFigures all;
  for (std::uint64_t step = 0; step <= kCursorSteps; ++step) {
    // Consecutive reads overlap by one entry.
    const std::uint64_t stretch = stage.entries / kCursorSteps;
    const std::uint64_t wanted = step == kCursorSteps ? kToTheEnd : stretch + 1;
    const std::uint64_t read = cursor->ReadForward(wanted, digest);
    seen += read == wanted ? read - 1 : read;
    if (step < kCursorSteps) {
      const LoadFigures done =
          RunLoad(stage, {.action = Action::kPut,
                          .operations = std::max<std::uint64_t>(plan_.operations / kCursorSteps, 1),
                          .is_timed = true,
                          .seed = plan_.seed + step});
      all.operations += done.operations;
      all.bytes_written += done.bytes_written;
      all.histogram.Merge(done.histogram);
    }
  }
  Row row{.name = std::string(plan_.workload.name)};
  row.figures =
      plan_.meter.Take({.operations = all.operations, .user_bytes_written = all.bytes_written});
  AddQuantiles(all.histogram, row.figures);
  const double live = static_cast<double>(stage.entries * stage.form.bytes());
  row.figures["found_share"] = static_cast<double>(seen) / static_cast<double>(stage.entries);
  row.figures["space_amplification"] =
      static_cast<double>(DiskBytes(plan_.options.directory)) / live;
  cursor.reset();
  AwaitSettled(*stage.engine);
  row.figures["space_amplification_released"] =
      static_cast<double>(DiskBytes(plan_.options.directory)) / live;
  return row;
}

Row DailyRows::ThinOut() const {
  Stage& stage = plan_.stage;
  EntryMaker entries(stage.form);
  std::uint64_t deleted = 0;
  Histogram histogram;
  plan_.meter.Start();
  for (std::uint64_t number = 0; number < stage.entries; ++number) {
    if (number % kKeptOneIn != 0) {
      const auto start = SteadyClock::now();
      stage.engine->Delete(entries.Key(number));
      histogram.Add(SteadyClock::now() - start);
      ++deleted;
    }
  }
  Row row{.name = std::string(plan_.workload.name), .main_figure = "space_amplification"};
  row.figures = plan_.meter.Take({.operations = deleted});
  AddQuantiles(histogram, row.figures);
  AwaitSettled(*stage.engine);
  const std::uint64_t kept = (stage.entries + kKeptOneIn - 1) / kKeptOneIn;
  const auto live = static_cast<double>(kept * stage.form.bytes());
  row.figures["space_amplification"] =
      static_cast<double>(DiskBytes(plan_.options.directory)) / live;
  if (stage.engine->CompactAll()) {
    AwaitSettled(*stage.engine);
    row.figures["space_amplification_compacted"] =
        static_cast<double>(DiskBytes(plan_.options.directory)) / live;
  }
  return row;
}

EngineOptions DailyRows::LargeMemtable() const {
  EngineOptions options = plan_.options;
  options.memtable_bytes *= 2;
  return options;
}

// Returns the number of entries whose log is as large as a normal memtable.
std::uint64_t DailyRows::LogEntries() const {
  return std::max<std::uint64_t>(
      plan_.options.memtable_bytes / (plan_.stage.form.bytes() + kLogRecordBytes), 1);
}

void DailyRows::FillLog(std::uint64_t begin, std::uint64_t end) const {
  EntryMaker entries(plan_.stage.form);
  for (std::uint64_t number = begin; number < end; ++number) {
    const std::string_view key = entries.Key(number);
    plan_.stage.engine->Put(key, entries.Value(number), false);
  }
}

Row DailyRows::MeasureOpen(std::uint64_t last) const {
  EntryMaker entries(plan_.stage.form);
  std::uint64_t digest = 0;
  plan_.meter.Start();
  const auto start = SteadyClock::now();
  plan_.stage.engine = plan_.kind.open(LargeMemtable());
  const std::chrono::duration<double, std::milli> until_open = SteadyClock::now() - start;
  const bool found = plan_.stage.engine->Get(entries.Key(last), digest);
  Row row{.name = std::string(plan_.workload.name), .main_figure = "open_ms"};
  row.figures = plan_.meter.Take({.operations = 1});
  row.figures["open_ms"] = row.figures["seconds"] * 1e3;
  row.figures["until_open_ms"] = until_open.count();
  row.figures["found_share"] = found ? 1 : 0;
  return row;
}

Row DailyRows::ReopenKilled() const {
  const std::uint64_t count = LogEntries();
  const pid_t child = ::fork();
  if (child == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    plan_.stage.engine = plan_.kind.open(LargeMemtable());
    FillLog(0, count);
    ::kill(::getpid(), SIGKILL);
  }
  int status = 0;
  if (child < 0 || ::waitpid(child, &status, 0) != child || !WIFSIGNALED(status)) {
    Die("the process that was to be killed ended by itself");
  }
  return MeasureOpen(count - 1);
}

Row DailyRows::ReopenClosed() const {
  const std::uint64_t count = LogEntries();
  FillLog(count, count + count / 2);
  plan_.stage.engine.reset();
  return MeasureOpen(count + count / 2 - 1);
}

// --- Runner.

namespace {

constexpr std::uint64_t kTimedPart = 5;  // The timed pass does 1/kTimedPart as many reads.
constexpr std::uint64_t kTimedMin = 1000;
constexpr std::uint64_t kWarmUpPart = 4;
constexpr std::uint64_t kMeasuredEntriesMin = 10'000;
constexpr std::uint64_t kTimedSeed = 1'000;
constexpr std::uint64_t kWarmUpSeed = 2'000;
constexpr std::uint64_t kWriterSeed = 3'000;

std::uint64_t Scaled(std::uint64_t count, double share) {
  return std::max<std::uint64_t>(static_cast<std::uint64_t>(static_cast<double>(count) * share), 1);
}

// Waits until the file system has freed deleted files. Otherwise a faster engine would carry more
// of that work into the next row.
void SettleDisk(const std::string& directory) {
  const posix::Descriptor descriptor(::open(directory.c_str(), O_RDONLY | O_CLOEXEC));
  if (!descriptor.valid() || ::syncfs(descriptor.get()) != 0) {
    Die("cannot sync " + directory);
  }
}

bool IsSweep(Action action) { return action == Action::kSweep || action == Action::kSweepBack; }

}  // namespace

Runner::Runner(const Job& job, RowSink sink)
    : job_(job), sink_(std::move(sink)), options_(job.options), meter_(job.options.directory) {
  options_.directory += "/database";
  stage_.form = job.form;
  stage_.entries = job.entries;
  stage_.threads = job.threads;
  NanosecondsPerTick();
}

void Runner::Run() {
  for (const Workload& workload : job_.family->workloads) {
    RunOne(workload);
  }
  stage_.engine.reset();
}

void Runner::RunOne(const Workload& workload) {
  stage_.form = job_.form;
  stage_.entries = job_.entries;
  if (workload.value_bytes > 0) {
    stage_.form.value_bytes = workload.value_bytes;
    stage_.entries = Scaled(job_.entries, workload.share);
  }
  sink_.begin(std::string(workload.name));
  if (workload.fresh) {
    OpenFresh();
  }
  const DailyRows daily({.workload = workload,
                         .stage = stage_,
                         .meter = meter_,
                         .kind = *job_.engine,
                         .options = options_,
                         .operations = LoadOf(workload).operations,
                         .seconds = job_.sustained_seconds,
                         .seed = job_.seed});
  using enum Action;
  switch (workload.action) {
    case kCompact: return RunCompact(workload);
    case kSustain: return sink_.end(daily.Sustain());
    case kQueue: return sink_.end(daily.Queue());
    case kLongCursor: return sink_.end(daily.LongCursor());
    case kThinOut: return sink_.end(daily.ThinOut());
    case kReopenKilled: return sink_.end(daily.ReopenKilled());
    case kReopenClosed: return sink_.end(daily.ReopenClosed());
    default: return IsWriting(workload.action) ? RunWriting(workload) : RunReading(workload);
  }
}

void Runner::OpenFresh() {
  stage_.engine.reset();
  std::filesystem::remove_all(options_.directory);
  SettleDisk(job_.options.directory);
  stage_.numbers = 0;
  stage_.engine = job_.engine->open(options_);
  is_settled_ = true;
}

Load Runner::LoadOf(const Workload& workload) const {
  std::uint64_t operations = stage_.entries;
  switch (workload.operations) {
    case Operations::kOfEntries:
      operations = workload.value_bytes > 0 ? stage_.entries : Scaled(job_.entries, workload.share);
      break;
    case Operations::kOfReads: operations = Scaled(job_.reads, workload.share); break;
    case Operations::kOfSyncs: operations = Scaled(job_.syncs, workload.share); break;
  }
  return {
      .action = workload.action,
      .order = workload.order,
      .operations = std::max<std::uint64_t>(operations, stage_.threads),
      .each = workload.each,
      .mix = workload.mix,
      // Otherwise spinning would give compactions extra time. Tiny sets are only smoke tests.
      .wakes = is_settled_ && job_.entries >= kMeasuredEntriesMin,
      .seed = job_.seed + static_cast<std::uint64_t>(&workload - job_.family->workloads.data())};
}

void Runner::RunWriting(const Workload& workload) {
  Load load = LoadOf(workload);
  load.is_timed = true;
  if (workload.action == Action::kMix && is_cold_) {
    WarmUp(load);
  }
  std::optional<SyncLatency> raw;
  if (workload.action == Action::kPutSynced) {
    if (const auto measured = MeasureSync(job_.options.directory, static_cast<int>(job_.syncs));
        measured) {
      raw = *measured;
    }
  }
  const LoadFigures done = RunLoad(stage_, load, [this] { meter_.Start(); });
  Figures figures = meter_.Take({.operations = done.operations,
                                 .user_bytes_written = done.bytes_written,
                                 .seconds = done.seconds});
  AddQuantiles(done.histogram, figures);
  const bool puts_all = workload.action == Action::kPut && workload.fresh;
  if (puts_all) {
    stage_.numbers = stage_.entries;
  }
  const bool knows_live = workload.action == Action::kPut || workload.action == Action::kMix;
  if (knows_live) {
    AddSpace(figures);
  }
  if (done.reads > 0) {
    figures["found_share"] = static_cast<double>(done.found) / static_cast<double>(done.reads);
  }
  const bool has_own_row =
      workload.settling == Settling::kLeaves || workload.settling == Settling::kReports;
  if (has_own_row) {
    Emit(std::string(workload.name), figures);
  }
  if (raw) {
    const double raw_us = static_cast<double>(raw->median.count()) / 1e3;
    sink_.end(Row{.name = std::string(workload.name) + " over a raw loop",
                  .main_figure = "over_raw_loop",
                  .figures = {{"over_raw_loop", figures.at("p50_us") / raw_us},
                              {"raw_sync_p50_us", raw_us}}});
  }
  is_settled_ = workload.settling != Settling::kLeaves;
  is_cold_ = is_settled_;
  if (!is_settled_) {
    return;
  }
  const auto settled = AwaitSettled(*stage_.engine) - meter_.started();
  Figures all = meter_.Take({.operations = done.operations,
                             .user_bytes_written = done.bytes_written,
                             .seconds = std::chrono::duration<double>(settled).count()});
  if (knows_live) {
    AddSpace(all);
  }
  if (workload.settling == Settling::kReports) {
    Emit(std::string(workload.name) + " settled", std::move(all));
  } else if (workload.settling == Settling::kIncludes) {
    AddQuantiles(done.histogram, all);
    Emit(std::string(workload.name), std::move(all));
  }
}

void Runner::RunReading(const Workload& workload) {
  Load load = LoadOf(workload);
  if (is_cold_) {
    WarmUp(load);
  }
  std::optional<BackgroundWriter> writer;
  if (workload.with_writer) {
    writer.emplace(stage_, job_.seed + kWriterSeed);
  }
  const LoadFigures done = RunLoad(stage_, load, [this] { meter_.Start(); });
  Figures figures = meter_.Take({.operations = done.operations, .seconds = done.seconds});
  if (done.reads > 0) {
    figures["found_share"] = static_cast<double>(done.found) / static_cast<double>(done.reads);
  }
  if (!IsSweep(workload.action)) {
    load.operations = std::max(load.operations / kTimedPart, std::min(load.operations, kTimedMin));
    load.seed += kTimedSeed;
    load.is_timed = true;
    AddQuantiles(RunLoad(stage_, load).histogram, figures);
  }
  if (writer) {
    figures["written_by_writer_mib"] = static_cast<double>(writer->Stop()) / (1 << 20);
  }
  Emit(std::string(workload.name), std::move(figures));
}

void Runner::RunCompact(const Workload& workload) {
  meter_.Start();
  if (!stage_.engine->CompactAll()) {
    return;
  }
  Figures figures = meter_.Take({.operations = stage_.entries, .user_bytes_written = LiveBytes()});
  AwaitSettled(*stage_.engine);  // Obsolete files may be deleted slightly later.
  AddSpace(figures);
  is_settled_ = true;
  is_cold_ = true;
  Emit(std::string(workload.name), std::move(figures));
}

// Loads all blocks into the cache or, if they do not fit, the row's hottest ones.
void Runner::WarmUp(const Load& load) {
  Load warm = load;
  warm.action = Action::kSweep;
  warm.wakes = false;
  if (job_.family->larger_than_memory) {
    warm.action = IsWriting(load.action) ? Action::kGet : load.action;
    warm.operations = std::max<std::uint64_t>(load.operations / kWarmUpPart, stage_.threads);
    warm.seed = load.seed + kWarmUpSeed;
  }
  const unsigned threads = stage_.threads;
  stage_.threads = 1;
  RunLoad(stage_, warm);
  stage_.threads = threads;
  is_cold_ = job_.family->larger_than_memory;
}

void Runner::AddSpace(Figures& figures) const {
  const auto live = static_cast<double>(LiveBytes());
  if (live > 0) {
    figures["space_amplification"] = static_cast<double>(DiskBytes(options_.directory)) / live;
  }
}

void Runner::Emit(std::string name, Figures figures) const {
  sink_.end(Row{.name = std::move(name), .figures = std::move(figures)});
}

}  // namespace firn::bench
