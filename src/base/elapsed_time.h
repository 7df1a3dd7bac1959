// SPDX-License-Identifier: Apache-2.0
//
// The time by which lifetimes end and old data is removed (docs/internals/invariants.md I-C11). It
// starts at the wall clock, and then advances with Clock::SinceBoot. A step of the wall clock
// changes only the offset between the two. While the wall clock is right, the offset is 0.
//
//            confirmed             now                  wall
//   ─────────────┼──────── gap ─────┼────── offset ──────┼───►
//     data may be removed    reads hide it
//
// Only the wall clock can measure the gap across a reboot, or a move to another machine. Reads
// count the gap at once, so that sessions end. Nothing is removed by it until it is confirmed, and
// until then a correction of the wall clock withdraws it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/fork.h"
#include "base/mutex.h"

namespace firn {

// The clocks of a machine at one moment.
struct ClockReading {
  std::uint64_t boot = 0;
  std::chrono::microseconds since_boot{0};
  std::chrono::microseconds wall{0};
  bool is_witnessed = false;  // A time server, or another machine, agrees with `wall`.

  static ClockReading Of(const Clock& clock);
};

// The elapsed time at one ClockReading, with all that is needed to continue it in another process
// or on another machine. See docs/internals/format/manifest.md for its stored form.
struct TimeRecord {
  // What is known about the wall clock. Never renumber.
  enum class Wall : std::uint8_t {
    kUnknown = 0,
    kWitnessed = 1,
    kBehind = 2,  // It was set back during a reboot, by an unknown amount.
  };
  static constexpr std::size_t kEncodedBytes = (9 * 8) + 1;

  std::uint64_t boot = 0;  // 0 matches no boot.
  std::chrono::microseconds since_boot{0};
  std::chrono::microseconds confirmed{0};
  std::chrono::milliseconds gap{0};
  std::chrono::milliseconds offset{0};
  // The sum of the steps since the last reboot or witness, less those that have withdrawn a gap.
  std::chrono::milliseconds stepped{0};
  // The part of the gap that a witness can confirm, because its start had a witness too.
  std::chrono::milliseconds witnessable_gap{0};
  // The oldest part of the gap, and how long it has stood without a correction.
  std::chrono::milliseconds standing_gap{0};
  std::chrono::microseconds stood_for{0};
  Wall wall_state = Wall::kUnknown;

  // For new data: the time starts at the wall clock.
  static TimeRecord StartingAt(const ClockReading& reading);
  // For data without a record, whose times are those of a wall clock. All time after `confirmed`
  // becomes a gap. Pass 0 if nothing is known.
  static TimeRecord OfWallTime(std::chrono::milliseconds confirmed);

  std::chrono::microseconds now() const { return confirmed + gap; }
  std::chrono::microseconds wall() const { return now() + offset; }
  // Whether more has changed since `stored` than a later process could work out by itself.
  bool Supersedes(const TimeRecord& stored) const;

  friend bool operator==(const TimeRecord&, const TimeRecord&) = default;
};

std::string Encode(const TimeRecord& record);
// Returns nullopt unless `bytes` are kEncodedBytes long and hold legal values.
std::optional<TimeRecord> DecodeTimeRecord(std::string_view bytes);

// A larger difference between the wall clock and TimeRecord::wall is a step.
inline constexpr std::chrono::milliseconds kClockTolerance{500};
// A gap that no correction has withdrawn for this long needs no witness.
inline constexpr std::chrono::days kGapStandsAfter{30};

// The whole decision: returns the record at a later reading.
TimeRecord Advance(TimeRecord record, const ClockReading& reading);

// Keeps a TimeRecord current. All times are in milliseconds since 1970. Thread-safe.
class ElapsedTime {
 public:
  struct Moment {
    std::chrono::milliseconds now;
    std::chrono::milliseconds offset;  // Add it to a time to get the wall clock's.
  };

  // Continues `stored`, or starts at the wall clock. The clock must outlive all calls.
  explicit ElapsedTime(const Clock& clock, const std::optional<TimeRecord>& stored = std::nullopt);

  // Accurate to a few milliseconds, and as cheap as Clock::UnixNow unless the wall clock has just
  // stepped. The time goes back when a gap is withdrawn.
  Moment Read() {
    const Clock::Coarse coarse = clock_.ReadCoarse();
    const Moment moment = MomentAt(coarse.since_boot);
    if (std::chrono::abs(coarse.wall - moment.now - moment.offset) > kClockTolerance) [[unlikely]] {
      return ReadAfterStep();
    }
    return moment;
  }
  std::chrono::milliseconds Now() { return Read().now; }

  // The other calls take a mutex, and ask the kernel whether its clock is synchronized.

  // Data that has expired by this time may be removed for good. Never later than Now.
  std::chrono::milliseconds ConfirmedNow();
  // What the next process continues. Store it at least whenever it supersedes the stored one.
  TimeRecord Record();
  // Replaces the record, for a process that follows another's time.
  void Continue(const TimeRecord& stored);

  // Another machine's clock has just shown `wall`. It is a witness if it agrees within a minute.
  void NoteWitness(std::chrono::milliseconds wall);
  // The user vouches for the wall clock, which confirms the whole gap.
  void ConfirmGap();

 private:
  Moment MomentAt(std::chrono::nanoseconds since_boot) const {
    return {.now = std::chrono::floor<std::chrono::milliseconds>(
                std::chrono::floor<std::chrono::microseconds>(since_boot) +
                time_at_boot_.load(std::memory_order_relaxed)),
            .offset = offset_.load(std::memory_order_relaxed)};
  }
  Moment ReadAfterStep();
  void Observe(const ClockReading& reading) FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  const ProcessMark mark_;
  // Copies from record_, for Read.
  std::atomic<std::chrono::microseconds> time_at_boot_;
  std::atomic<std::chrono::milliseconds> offset_;

  alignas(64) Mutex mutex_;
  TimeRecord record_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
