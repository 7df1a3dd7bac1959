// SPDX-License-Identifier: Apache-2.0
//
// Simulates the picker and write controller in virtual time, without files. A writer that is faster
// than background work, but obeys throttling, puts new random keys. Compactions run side by side on
// the CPUs that the writer and flushes leave.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <list>
#include <numeric>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "db/compaction/picker.h"
#include "db/compaction/write_controller.h"

namespace firn::endless_load_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;
using std::chrono::seconds;

constexpr std::uint64_t kMebi = std::uint64_t{1} << 20;
constexpr std::uint64_t kTableBytes = 64 * kMebi;  // Of a memtable too.
constexpr std::uint64_t kWriteBytes = 256 << 10;
constexpr std::uint64_t kKeySpace = 100'000'000;
constexpr milliseconds kStep{10};
constexpr double kStepSeconds = 0.01;

// Speeds are bytes per second of one CPU.
struct Machine {
  double cpus = 2;
  std::size_t memtables = 5;
  double table_bytes_per_user_byte = 0.55;
  double writer_speed = 400e6;
  double flush_speed = 450e6;       // User bytes.
  double compaction_speed = 200e6;  // Bytes read.
};

std::string KeyAt(std::uint64_t number) {
  char text[24];
  std::snprintf(text, sizeof text, "%08llu", static_cast<unsigned long long>(number));
  return text;
}

std::uint64_t Scaled(std::uint64_t bytes, double share) {
  return static_cast<std::uint64_t>(static_cast<double>(bytes) * share);
}

class EndlessLoad {
 public:
  explicit EndlessLoad(const Machine& machine) : machine_(machine) {}

  struct Outcome {
    std::vector<double> bytes_by_second{};
    nanoseconds throttled{0};
    nanoseconds longest_stall{0};
    std::size_t level0_tables_max = 0;
    std::uint64_t level0_bytes_max = 0;
    double level1_fullness_max = 0;

    double mean() const {
      return std::reduce(bytes_by_second.begin(), bytes_by_second.end()) /
             static_cast<double>(bytes_by_second.size());
    }
    double slowest() const { return std::ranges::min(bytes_by_second); }
  };
  // These two return the outcome since the last call.
  Outcome WriteFor(seconds duration) {
    for (const nanoseconds end = clock_.Now() + duration; clock_.Now() < end;) {
      Step();
    }
    return std::exchange(outcome_, {});
  }
  Outcome WriteUntil(std::uint64_t bytes) {
    while (written_ < bytes) {
      Step();
    }
    return std::exchange(outcome_, {});
  }

  std::uint64_t debt() const { return CompactionDebt(*version_, limits_); }
  Machine& machine() { return machine_; }
  const LevelLimits& limits() const { return limits_; }

 private:
  struct Job {
    Job(WriteController& controller, CompactionPlan chosen)
        : plan(std::move(chosen)), report(controller, plan) {}

    const CompactionPlan plan;
    WriteController::Job report;
    const std::uint64_t input_bytes = plan.input_bytes();
    const std::uint64_t first_key = std::stoull(plan.range().smallest);
    const std::uint64_t end_key = std::stoull(plan.range().largest) + 1;
    std::uint64_t bytes_read = 0;
    // The installed parts.
    std::uint64_t next_key = first_key;
    std::uint64_t bytes_installed = 0;
    std::size_t tables_replaced = 0;

    double FractionUpTo(std::uint64_t key) const {
      return static_cast<double>(key - first_key) / static_cast<double>(end_key - first_key);
    }
  };

  void Step() {
    const double busy_cpus = Write() + Flush();
    clock_.Advance(kStep);
    Compact(machine_.cpus - busy_cpus);
    if (clock_.Now() % seconds(1) == nanoseconds(0)) {
      outcome_.bytes_by_second.push_back(
          static_cast<double>(written_ - std::exchange(written_before_second_, written_)));
    }
  }

  // These two return the CPUs that they used during the step.
  double Write() {
    const nanoseconds write_time(static_cast<int>(1e9 * kWriteBytes / machine_.writer_speed));
    double writes = 0;
    for (resume_at_ = std::max(resume_at_, clock_.Now());
         resume_at_ < clock_.Now() + kStep && MakeRoom(); ++writes) {
      active_bytes_ += kWriteBytes;
      written_ += kWriteBytes;
      resume_at_ += write_time;
      if (const auto delay = controller_.Charge(kWriteBytes)) {
        resume_at_ = std::max(resume_at_, clock_.Now() + delay->duration);
        outcome_.throttled += delay->duration;
      }
    }
    return writes * kWriteBytes / machine_.writer_speed / kStepSeconds;
  }

  double Flush() {
    if (frozen_ == 0) {
      return 0;
    }
    flush_time_ += kStep;
    if (flush_time_ >= std::chrono::duration<double>(kTableBytes / machine_.flush_speed)) {
      --frozen_;
      VersionEdit edit;
      AddTables(edit, 0, {0, kKeySpace}, Scaled(kTableBytes, machine_.table_bytes_per_user_byte));
      Install(edit);
      controller_.NoteFlushed(std::exchange(flush_time_, {}));
    }
    return 1;
  }

  bool MakeRoom() {
    const bool is_full = active_bytes_ >= kTableBytes;
    if (is_full) {
      ++frozen_;
      active_bytes_ = 0;
    } else if (stall_ == nanoseconds(0)) {
      return true;
    }
    if (frozen_ == machine_.memtables) {
      stall_ += kStep;
      outcome_.longest_stall = std::max(outcome_.longest_stall, stall_);
      return false;
    }
    if (std::exchange(stall_, {}) > nanoseconds(0)) {
      controller_.NoteStall();
    }
    if (frozen_ + 1 == machine_.memtables) {
      controller_.NoteLastMemtable(kTableBytes);
    }
    return true;
  }

  // A job is split into slices of about two tables, each of which can use a CPU.
  void Compact(double cpus) {
    if (std::exchange(has_changed_, false)) {
      StartJobs();
    }
    const auto slices = [](const Job& job) {
      return std::max(1.0, static_cast<double>(job.input_bytes) / (2 * kTableBytes));
    };
    double all_slices = 0;
    for (const Job& job : jobs_) {
      all_slices += slices(job);
    }
    const double cpus_per_slice = std::clamp(cpus / all_slices, 0.0, 1.0);
    jobs_.remove_if([&](Job& job) {
      const auto bytes = static_cast<std::uint64_t>(slices(job) * cpus_per_slice *
                                                    machine_.compaction_speed * kStepSeconds);
      job.report.NoteRead(job.plan.kind == PlanKind::kTrivialMove ? 0 : bytes);
      job.bytes_read += job.plan.kind == PlanKind::kTrivialMove ? job.input_bytes : bytes;
      if (job.bytes_read < job.input_bytes) {
        InstallPart(job);
        return false;
      }
      Finish(job);
      return true;
    });
  }

  void StartJobs() {
    for (const bool is_level0 : {true, false}) {
      const std::size_t jobs_max = is_level0 ? 1 : static_cast<std::size_t>(machine_.cpus) - 1;
      const auto is_alike = [&](const Job& job) {
        return is_level0 == (job.plan.inputs.front().level == 0);
      };
      for (auto count = static_cast<std::size_t>(std::ranges::count_if(jobs_, is_alike));
           count < jobs_max; ++count) {
        auto decision = PickCompaction({.version = *version_,
                                        .limits = limits_,
                                        .accounts = {},
                                        .running = Running(),
                                        .first_level = is_level0 ? 0 : 1,
                                        .last_level = is_level0 ? 0 : kLevelCount - 1});
        if (!decision) {
          break;
        }
        jobs_.emplace_back(controller_, std::move(decision->plan));
      }
    }
  }

  std::vector<PlanBounds> Running() const {
    std::vector<PlanBounds> running;
    for (const Job& job : jobs_) {
      running.emplace_back(job.plan.bounds()).range.smallest = KeyAt(job.next_key);
    }
    return running;
  }

  // A level-0 compaction replaces each table of level 1 as soon as it has read past it.
  void InstallPart(Job& job) {
    if (job.plan.inputs.front().level > 0 || job.plan.inputs.back().level != 1 ||
        job.tables_replaced + 1 >= job.plan.inputs.back().tables.size()) {
      return;
    }
    const TableMeta& table = job.plan.inputs.back().tables[job.tables_replaced]->meta();
    const std::uint64_t end_key = std::stoull(table.properties.largest_key) + 1;
    const double share = job.FractionUpTo(end_key) - job.FractionUpTo(job.next_key);
    std::uint64_t bytes = table.bytes();
    for (const auto& above : job.plan.inputs.front().tables) {
      bytes += Scaled(above->meta().bytes(), share);
    }
    if (job.bytes_read >= job.bytes_installed + bytes) {
      VersionEdit part;
      part.removed.push_back({.level = 1, .table = table.name});
      AddTables(part, 1, {std::exchange(job.next_key, end_key), end_key}, bytes);
      job.bytes_installed += bytes;
      ++job.tables_replaced;
      job.report.NoteInstalled(part);
      Install(part);
    }
  }

  // Keys are unique, so no data is dropped.
  void Finish(const Job& job) {
    VersionEdit edit;
    for (const CompactionInput& input : job.plan.inputs) {
      for (const auto& table :
           std::span(input.tables).subspan(input.level == 1 ? job.tables_replaced : 0)) {
        edit.removed.push_back({.level = input.level, .table = table->meta().name});
      }
    }
    AddTables(edit, job.plan.target_level, {job.next_key, job.end_key},
              job.input_bytes - job.bytes_installed);
    Install(edit);
  }

  // The tables split the keys evenly.
  void AddTables(VersionEdit& edit, int level, std::pair<std::uint64_t, std::uint64_t> keys,
                 std::uint64_t bytes) {
    const auto [first, end] = keys;
    const std::uint64_t count = level == 0 ? 1 : (bytes + kTableBytes - 1) / kTableBytes;
    for (std::uint64_t i = 0; i < count; ++i) {
      TableMeta meta{.name = {.birth_level = level, .number = {++last_table_}}, .properties = {}};
      meta.properties.entry_count = 1;
      meta.properties.file_bytes = bytes / count;
      meta.properties.smallest_key = KeyAt(first + (end - first) * i / count);
      meta.properties.largest_key = KeyAt(first + (end - first) * (i + 1) / count - 1);
      edit.added.push_back({.level = level, .table = std::move(meta)});
    }
  }

  void Install(const VersionEdit& edit) {
    auto version = version_->Apply(edit, nullptr);
    ASSERT_TRUE(version) << version.error().Describe();
    version_ = *version;
    has_changed_ = true;
    controller_.SetSizes(SizesOf(*version_));
    outcome_.level0_tables_max = std::max(outcome_.level0_tables_max, version_->tables(0).size());
    outcome_.level0_bytes_max = std::max(outcome_.level0_bytes_max, version_->bytes(0));
    outcome_.level1_fullness_max =
        std::max(outcome_.level1_fullness_max, Fullness(*version_, 1, limits_));
  }

  Machine machine_;
  const LevelLimits limits_{
      .level0_tables_max = 12, .level0_bytes_max = 512 * kMebi, .level1_bytes_max = 1024 * kMebi};
  ManualClock clock_;
  WriteController controller_{limits_, clock_};
  std::shared_ptr<const Version> version_ = std::make_shared<Version>();
  bool has_changed_ = false;
  std::list<Job> jobs_;
  std::uint64_t last_table_ = 0;

  std::uint64_t written_ = 0;
  std::uint64_t written_before_second_ = 0;
  nanoseconds resume_at_{0};
  nanoseconds stall_{0};
  std::uint64_t active_bytes_ = 0;
  std::size_t frozen_ = 0;
  nanoseconds flush_time_{0};
  Outcome outcome_;
};

constexpr Machine kMachines[] = {{}, {.cpus = 4}, {.cpus = 16, .compaction_speed = 40e6}};

TEST(EndlessLoad, KeepsDebtBoundedWithoutStallingWriter) {
  EndlessLoad load({.table_bytes_per_user_byte = 1});
  const EndlessLoad::Outcome burst = load.WriteUntil(std::uint64_t{30} << 30);
  EXPECT_LE(burst.level0_bytes_max, 16 * load.limits().level0_bytes_max);
  EXPECT_LE(burst.level0_tables_max, 11 * load.limits().level0_tables_max);
  EXPECT_LE(burst.level1_fullness_max, 8);
  EXPECT_GE(burst.slowest(), 20e6);

  // Once the levels are full, throughput matches their drain rate.
  const EndlessLoad::Outcome later = load.WriteUntil(std::uint64_t{60} << 30);
  EXPECT_LE(later.level0_bytes_max, 14 * load.limits().level0_bytes_max);
  EXPECT_LE(later.level1_fullness_max, 8);
  EXPECT_GE(later.slowest(), 15e6);
  EXPECT_LE(load.debt(), 60 * load.limits().level1_bytes_max);
}

TEST(EndlessLoad, AbsorbsABurstAtFullSpeed) {
  for (const Machine& machine : kMachines) {
    EXPECT_EQ(EndlessLoad(machine).WriteUntil(20 * kTableBytes).throttled, nanoseconds(0));
  }
}

// While the store is small, its growth lowers the sustainable rate by more than that.
TEST(EndlessLoad, SlowestSecondIsCloseToTheMeanOnceTheStoreIsLarge) {
  for (const Machine& machine : kMachines) {
    EndlessLoad load(machine);
    load.WriteFor(seconds(900));
    const EndlessLoad::Outcome outcome = load.WriteFor(seconds(600));
    EXPECT_GE(outcome.slowest() / outcome.mean(), 0.7) << machine.cpus;
  }
}

TEST(EndlessLoad, RateNeverDropsAbruptly) {
  for (const Machine& machine : kMachines) {
    const std::vector<double> bytes = EndlessLoad(machine).WriteFor(seconds(600)).bytes_by_second;
    double lowest = 1;
    for (std::size_t second = 1; second < bytes.size(); ++second) {
      lowest = std::min(lowest, bytes[second] / bytes[second - 1]);
    }
    EXPECT_GE(lowest, 0.75) << machine.cpus;
  }
}

TEST(EndlessLoad, FollowsADiskThatSlowsDown) {
  EndlessLoad load({});
  load.WriteFor(seconds(900));
  const double before = load.WriteFor(seconds(100)).mean();
  load.machine().compaction_speed /= 4;
  load.WriteFor(seconds(400));
  const EndlessLoad::Outcome after = load.WriteFor(seconds(200));
  EXPECT_NEAR(after.mean() / before, 0.25, 0.1);
  EXPECT_GE(after.slowest() / after.mean(), 0.7);
}

TEST(EndlessLoad, WriterKeepsPaceWithSlowFlushes) {
  for (const std::size_t memtables : {2u, 5u}) {
    EndlessLoad load({.cpus = 16, .memtables = memtables, .flush_speed = 30e6});
    EXPECT_EQ(load.WriteUntil(memtables * kTableBytes).throttled, nanoseconds(0));
    EXPECT_GT(load.WriteFor(seconds(3)).longest_stall, seconds(1));  // The burst ends with a stall.
    const EndlessLoad::Outcome paced = load.WriteFor(seconds(60));
    EXPECT_GE(paced.mean(), 0.98 * 30e6);
    EXPECT_GE(paced.slowest() / paced.mean(), 0.7);
    EXPECT_LE(paced.longest_stall, milliseconds(250));
  }
}

}  // namespace
}  // namespace firn::endless_load_test
