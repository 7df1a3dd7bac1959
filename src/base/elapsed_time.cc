// SPDX-License-Identifier: Apache-2.0
#include "base/elapsed_time.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"

namespace firn {
namespace {

using std::chrono::floor;
using std::chrono::microseconds;
using std::chrono::milliseconds;
using enum TimeRecord::Wall;

constexpr milliseconds kZero{0};
// Firn is younger than this date, so a clock that shows an earlier one has not been set.
constexpr milliseconds kEarliestDate = std::chrono::seconds(1'546'300'800);  // 2019-01-01

void RemoveFromGap(TimeRecord& record, milliseconds part) {
  record.gap -= part;
  record.witnessable_gap = std::min(record.witnessable_gap, record.gap);
  record.standing_gap = std::min(record.standing_gap, record.gap);
}

void Confirm(TimeRecord& record, milliseconds part) {
  record.confirmed += part;
  RemoveFromGap(record, part);
}

// Within one boot, the kernel has counted the time, whether or not a process was running.
//
// Linux and macOS slew both clocks alike. Elsewhere they drift apart, and the offset of a right
// clock must stay 0, or absolute times would not round-trip. So the time itself follows a small
// difference, but by at most a thousandth, which is twice the rate of NTP's slew.
void CountUptime(TimeRecord& record, const ClockReading& reading) {
  constexpr milliseconds kJitter{2};
  const microseconds elapsed = reading.since_boot - record.since_boot;
  record.confirmed += elapsed;
  record.stood_for += elapsed;
  const microseconds drift = reading.wall - record.wall();
  if (std::chrono::abs(drift) > kJitter && std::chrono::abs(drift) <= kClockTolerance) {
    record.confirmed += std::clamp(drift, -elapsed / 1000, elapsed / 1000);
  }
}

// Returns how much of the wall clock's advance across a reboot is time that has passed. The rest
// is a step. In doubt, too little is better: keys then only live longer.
milliseconds DowntimeOf(const TimeRecord& record, microseconds wall) {
  const milliseconds advance = floor<milliseconds>(wall - record.wall());
  if (advance < kZero || (record.wall() < kEarliestDate && wall >= kEarliestDate)) {
    return kZero;
  }
  // A clock that was set back, and now shows at least its former time, was behind.
  const milliseconds behind = std::max(-record.stepped, kZero);
  if (advance + kClockTolerance < behind) {
    return advance;
  }
  return record.wall_state == kBehind ? kZero : std::max(advance - behind, kZero);
}

// The uptime of the new boot proves nothing, because the data may have come from another machine.
void CountDowntime(TimeRecord& record, const ClockReading& reading) {
  // One wrong reading must not make a gap stand, but programs that see each boot only for a moment
  // must get there.
  constexpr milliseconds kCreditMax = std::chrono::days(1);
  const milliseconds downtime = DowntimeOf(record, reading.wall);
  record.gap += downtime;
  record.stood_for += std::min(downtime, kCreditMax);
  // If the clock was behind at the start of the gap, the gap is too long although its end is right.
  record.witnessable_gap = record.wall_state == kWitnessed ? downtime : kZero;
  record.stepped = std::min(record.stepped, kZero);
  const bool is_behind =
      record.wall_state == kBehind || reading.wall + kClockTolerance < record.wall();
  record.wall_state = is_behind ? kBehind : kUnknown;
}

// A step forward never counts: it may correct a clock that was behind when a lifetime began. A step
// back shows that the gap was too long, unless it only undoes a step forward.
void FollowStep(TimeRecord& record, microseconds wall) {
  if (std::chrono::abs(wall - record.wall()) <= kClockTolerance) {
    return;
  }
  const auto step = std::chrono::round<milliseconds>(wall - record.wall());
  const milliseconds withdrawn =
      std::clamp(std::min(-step, -step - record.stepped), kZero, record.gap);
  record.witnessable_gap -= std::min(withdrawn, record.witnessable_gap);
  RemoveFromGap(record, withdrawn);
  record.stepped += step + withdrawn;
  record.offset += step + withdrawn;
  if (std::chrono::abs(record.offset) <= kClockTolerance) {  // The clock is right again.
    record.offset = kZero;
  }
  if (record.wall_state == kWitnessed || record.stepped >= -kClockTolerance) {
    record.wall_state = kUnknown;
  }
}

// Without this rule, a machine that never has a witness would keep expired data longer with each
// reboot, and for ever if each run of a program has a boot of its own.
void ConfirmStandingGap(TimeRecord& record) {
  if (record.stood_for >= kGapStandsAfter) {
    Confirm(record, std::exchange(record.standing_gap, kZero));
  }
  if (record.standing_gap == kZero) {
    record.standing_gap = record.gap;
    record.stood_for = kZero;
  }
}

}  // namespace

TimeRecord Advance(TimeRecord record, const ClockReading& reading) {
  if (record.confirmed == kZero && record.boot == 0) {  // Nothing is known.
    record.confirmed = std::clamp<microseconds>(reading.wall, kZero, kEarliestDate);
  }
  // A virtual machine that is restored from an image keeps its boot ID, but its uptime goes back.
  if (reading.boot == record.boot && reading.since_boot >= record.since_boot) {
    CountUptime(record, reading);
  } else {
    CountDowntime(record, reading);
  }
  record.boot = reading.boot;
  record.since_boot = reading.since_boot;
  FollowStep(record, reading.wall);
  if (reading.is_witnessed) {
    Confirm(record, std::exchange(record.witnessable_gap, kZero));
    record.stepped = kZero;
    record.wall_state = kWitnessed;
  }
  ConfirmStandingGap(record);
  return record;
}

// The witness is asked first, so that it never vouches for a reading from before a correction. A
// thread that is preempted between the clocks would see a step, so it reads them again.
ClockReading ClockReading::Of(const Clock& clock) {
  constexpr int kAttemptsMax = 8;
  constexpr microseconds kPauseMax{200};
  ClockReading reading{.boot = clock.BootId(), .is_witnessed = clock.IsSynchronized()};
  reading.since_boot = floor<microseconds>(clock.SinceBoot());
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    reading.wall = clock.ExactUnixNow();
    const microseconds before =
        std::exchange(reading.since_boot, floor<microseconds>(clock.SinceBoot()));
    if (reading.since_boot - before <= kPauseMax) {
      break;
    }
  }
  return reading;
}

TimeRecord TimeRecord::StartingAt(const ClockReading& reading) {
  return Advance({.boot = reading.boot,
                  .since_boot = reading.since_boot,
                  .confirmed = std::max<microseconds>(reading.wall, kZero)},
                 reading);
}

TimeRecord TimeRecord::OfWallTime(milliseconds confirmed) {
  constexpr milliseconds kLatestDate = std::chrono::years(10'000);
  return {.confirmed = std::clamp(confirmed, kZero, kLatestDate), .wall_state = kWitnessed};
}

bool TimeRecord::Supersedes(const TimeRecord& stored) const {
  return boot != stored.boot || gap != stored.gap || offset != stored.offset ||
         stepped != stored.stepped || wall_state != stored.wall_state;
}

std::string Encode(const TimeRecord& record) {
  std::string out;
  PutLittle(out, record.boot);
  for (const std::int64_t field :
       {record.since_boot.count(), record.confirmed.count(), record.gap.count(),
        record.offset.count(), record.stepped.count(), record.witnessable_gap.count(),
        record.standing_gap.count(), record.stood_for.count()}) {
    PutLittle(out, static_cast<std::uint64_t>(field));
  }
  out.push_back(static_cast<char>(record.wall_state));
  return out;
}

std::optional<TimeRecord> DecodeTimeRecord(std::string_view bytes) {
  Decoder in(bytes);
  bool is_legal = bytes.size() == TimeRecord::kEncodedBytes;
  const auto take = [&]<typename Unit>(Unit& field, bool is_signed = false) {
    constexpr Unit kMax = std::chrono::years(20'000);  // No sum of the fields overflows.
    field = Unit(static_cast<std::int64_t>(in.Little<std::uint64_t>()));
    is_legal = is_legal && field <= kMax && field >= (is_signed ? -kMax : Unit(0));
  };
  TimeRecord record{.boot = in.Little<std::uint64_t>()};
  take(record.since_boot);
  take(record.confirmed);
  take(record.gap);
  take(record.offset, /*is_signed=*/true);
  take(record.stepped, /*is_signed=*/true);
  take(record.witnessable_gap);
  take(record.standing_gap);
  take(record.stood_for);
  record.wall_state = static_cast<TimeRecord::Wall>(in.Little<std::uint8_t>());
  is_legal = is_legal && record.wall_state <= kBehind &&
             std::max(record.witnessable_gap, record.standing_gap) <= record.gap;
  return is_legal ? std::optional(record) : std::nullopt;
}

ElapsedTime::ElapsedTime(const Clock& clock, const std::optional<TimeRecord>& stored)
    : clock_(clock) {
  Continue(stored ? *stored : TimeRecord::StartingAt(ClockReading::Of(clock)));
}

void ElapsedTime::Observe(const ClockReading& reading) {
  record_ = Advance(record_, reading);
  // Readers keep the cache line unless a value changes.
  if (const microseconds at_boot = record_.now() - record_.since_boot;
      at_boot != time_at_boot_.load() || record_.offset != offset_.load()) {
    time_at_boot_ = at_boot;
    offset_ = record_.offset;
  }
}

// In a forked child, a thread of the parent may have held the mutex.
ElapsedTime::Moment ElapsedTime::ReadAfterStep() {
  if (!mark_.is_inherited()) {
    Record();
  }
  return MomentAt(clock_.ReadCoarse().since_boot);
}

milliseconds ElapsedTime::ConfirmedNow() {
  const MutexLock lock(mutex_);
  Observe(ClockReading::Of(clock_));
  return MomentAt(clock_.ReadCoarse().since_boot).now - record_.gap;
}

TimeRecord ElapsedTime::Record() {
  const MutexLock lock(mutex_);
  Observe(ClockReading::Of(clock_));
  return record_;
}

void ElapsedTime::Continue(const TimeRecord& stored) {
  const MutexLock lock(mutex_);
  record_ = stored;
  Observe(ClockReading::Of(clock_));
}

void ElapsedTime::NoteWitness(milliseconds wall) {
  constexpr std::chrono::minutes kDisagreementMax{1};
  const MutexLock lock(mutex_);
  ClockReading reading = ClockReading::Of(clock_);
  reading.is_witnessed |=
      std::chrono::abs(floor<milliseconds>(reading.wall) - wall) <= kDisagreementMax;
  Observe(reading);
}

void ElapsedTime::ConfirmGap() {
  const MutexLock lock(mutex_);
  Observe(ClockReading::Of(clock_));
  Confirm(record_, record_.gap);
}

}  // namespace firn
