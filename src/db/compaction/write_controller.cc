// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/write_controller.h"

#include <algorithm>
#include <cmath>

#include "db/compaction/damage.h"

namespace firn {
namespace {

using std::chrono::duration;
using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;

// Pressure rises from 0 at `soft` to 1 at `hard`.
struct Ramp {
  double soft;
  double hard;
};
// Multiples of the level-0 triggers (bytes and tables) and of the level-1 target size.
constexpr Ramp kPaceLevel0Bytes = {.soft = 1.25, .hard = 2};
constexpr Ramp kPaceLevel0Tables = {.soft = 2, .hard = 4};
constexpr Ramp kPaceDebt = {.soft = 5, .hard = 15};
// Absorbing a burst and compacting it once is cheaper than compacting it repeatedly.
constexpr Ramp kLevel0Bytes = {.soft = 4, .hard = 8};
constexpr Ramp kLevel0Tables = {.soft = 2.5, .hard = 5.5};
constexpr Ramp kDebt = {.soft = 20, .hard = 60};

// The fraction of the drain rate that writers get at full pressure. A large backlog must shrink
// even while one long compaction works through it.
constexpr double kLeastShareOfPace = 0.75;
constexpr double kLeastShareOfLevel = 0.25;

constexpr double kSmoothingSeconds = 5;
constexpr double kRateMin = 1e6;
// At the same rate, many short pauses affect more writes than a few long ones: 1 in 1,000 writes of
// 420 bytes paused for 1 ms, but 1 in 50 writes of 1 KB for 0.25 ms. Pauses are therefore long
// enough to be rare. If records are too large for that, they pause briefly and often instead.
// Delays above kLongestPause are split, unless a single record costs more, because all records
// might be that large.
constexpr int kWritesForAPause = 1500;
constexpr nanoseconds kRarePauseMin = milliseconds(4);
constexpr nanoseconds kFrequentPause = microseconds(250);
constexpr nanoseconds kLongestPause = milliseconds(20);
constexpr nanoseconds kLongestPauseOfLargeRecords = std::chrono::seconds(1);

double Climb(const Ramp& ramp, double multiple) {
  return std::clamp((multiple - ramp.soft) / (ramp.hard - ramp.soft), 0.0, 1.0);
}

double Multiple(std::uint64_t value, std::uint64_t unit) {
  return static_cast<double>(value) / static_cast<double>(unit);
}

void Smooth(double& rate, std::uint64_t bytes, nanoseconds took) {
  const double seconds = std::max(1e-6, duration<double>(took).count());
  const double weight = 1 - std::exp(-seconds / kSmoothingSeconds);
  rate = std::max(rate + weight * (static_cast<double>(bytes) / seconds - rate), kRateMin);
}

// A level-0 compaction also reads all of level 1.
double ShareOfLevel0(const Version& version) {
  const auto level0 = static_cast<double>(version.bytes(0));
  return level0 > 0 ? level0 / (level0 + static_cast<double>(version.bytes(1))) : 1;
}

// A byte that enters level 1 moves down through every overfull level, each time rewriting its share
// of the next.
double ShareOfDebt(const Version& version, const LevelLimits& limits) {
  double read = 0;
  for (int level = 1; level + 1 < kLevelCount && Fullness(version, level, limits) > 1; ++level) {
    read += 1 + static_cast<double>(version.bytes(level + 1)) /
                    static_cast<double>(version.bytes(level));
  }
  return read > 0 ? 1 / read : 1;
}

}  // namespace

WritePressure PressureOf(const Version& version, const LevelLimits& limits,
                         bool compactions_enabled) {
  const Level0Load load = LoadOfLevel0(version);
  const double bytes = Multiple(load.bytes, limits.MaxBytes(0));
  const double tables = Multiple(load.tables, limits.level0_tables_max);
  const double debt = Multiple(CompactionDebt(version, limits), limits.MaxBytes(1));
  const double level0_pace =
      std::max(Climb(kPaceLevel0Bytes, bytes), Climb(kPaceLevel0Tables, tables));
  const double debt_pace = Climb(kPaceDebt, debt);
  WritePressure pressure{
      .pace = std::max(level0_pace, debt_pace),
      .pace_cause = level0_pace >= debt_pace ? DelayCause::kLevel0 : DelayCause::kDebt};
  if (compactions_enabled) {
    const double level0 = std::max(Climb(kLevel0Bytes, bytes), Climb(kLevel0Tables, tables));
    // A waiting level 0 depends on how fast level 1 drains.
    const double waiting = Level0Waits(version, limits) ? level0 : 0;
    pressure.level0 = {.value = level0, .share = ShareOfLevel0(version)};
    pressure.debt = {.value = std::max(Climb(kDebt, debt), waiting),
                     .share = ShareOfDebt(version, limits)};
  }
  return pressure;
}

double AllowedRate(double pressure, double drain_bytes_per_second, double least_share) {
  return drain_bytes_per_second * (1 / pressure - 1 + least_share);
}

void WriteController::SetPressure(WritePressure pressure) {
  MutexLock lock(mutex_);
  pressure_ = pressure;
  under_pressure_.store(pressure.pace > 0 || pressure.level0.value > 0 || pressure.debt.value > 0,
                        std::memory_order_relaxed);
}

void WriteController::NoteFlushed(const Work& work) {
  MutexLock lock(mutex_);
  Smooth(written_rate_, work.bytes_written, work.took);
}

void WriteController::NoteCompactionDone(DelayCause part, const Work& work) {
  MutexLock lock(mutex_);
  Smooth(written_rate_, work.bytes_written, work.took);
  Smooth(read_rates_[static_cast<std::size_t>(part)], work.bytes_read, work.took);
}

std::optional<WriteController::Limit> WriteController::CurrentLimit() const {
  std::optional<Limit> slowest;
  auto consider = [&slowest](double pressure, double drain, double least_share, DelayCause cause) {
    if (pressure <= 0) {
      return;
    }
    const double rate = AllowedRate(pressure, drain, least_share);
    if (!slowest || rate < slowest->bytes_per_second) {
      slowest = {.bytes_per_second = rate, .cause = cause};
    }
  };
  const WritePressure::Part& level0 = pressure_.level0;
  const WritePressure::Part& debt = pressure_.debt;
  consider(pressure_.pace, written_rate_, kLeastShareOfPace, pressure_.pace_cause);
  consider(level0.value, level0.share * read_rates_[0], kLeastShareOfLevel, DelayCause::kLevel0);
  consider(debt.value, debt.share * read_rates_[1], kLeastShareOfLevel, DelayCause::kDebt);
  return slowest;
}

nanoseconds WriteController::Limit::CostOf(std::uint64_t bytes) const {
  return nanoseconds(
      static_cast<std::int64_t>(static_cast<double>(bytes) / bytes_per_second * 1e9));
}

std::optional<WriteController::Delay> WriteController::ChargeInBursts(std::uint64_t bytes,
                                                                      nanoseconds now) {
  constexpr nanoseconds kBurst = milliseconds(50);
  MutexLock lock(mutex_);
  const std::optional<Limit> limit = CurrentLimit();
  if (!limit) {
    return std::nullopt;
  }
  next_free_ =
      std::min(std::max(next_free_, now) + limit->CostOf(bytes), now + kLongestPauseOfLargeRecords);
  const nanoseconds wait = next_free_ - now - kBurst;
  return wait < kBurst / 2 ? std::nullopt : std::optional(Delay{wait, limit->cause});
}

std::optional<WriteController::Delay> WriteController::Charge(std::uint64_t bytes,
                                                              nanoseconds now) {
  MutexLock lock(mutex_);
  const std::optional<Limit> limit = CurrentLimit();
  if (!limit) {
    return std::nullopt;
  }
  const nanoseconds cost = limit->CostOf(bytes);
  next_free_ = std::max(next_free_, now) + cost;
  const nanoseconds wait = next_free_ - now;
  const nanoseconds rare = std::max(kRarePauseMin, kWritesForAPause * cost);
  if (wait < (rare <= kLongestPause ? rare : kFrequentPause)) {
    return std::nullopt;
  }
  return Delay{
      .duration = std::min(wait, std::clamp(cost, kLongestPause, kLongestPauseOfLargeRecords)),
      .cause = limit->cause};
}

}  // namespace firn
