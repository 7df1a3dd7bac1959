// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/write_rate.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

namespace firn {
namespace {

// At these rates, a default memtable lasts eight minutes and two minutes.
constexpr double kTrickleBytesPerSecond = 128 << 10;
constexpr double kFullLoadBytesPerSecond = 512 << 10;
// Compactions rewrite each byte about ten times, so at this rate dense ones take a third of a CPU.
constexpr double kHeavyBytesPerSecond = 4 << 20;
constexpr double kHeavyBurstBytes = 4 << 20;
// Beyond these limits, a burst is a load of its own rather than one batch of many.
constexpr std::chrono::minutes kBatchPauseMax{1};
constexpr double kShortBurstBytesMax = 64 << 20;
constexpr int kPausesPerWindow = 3;

double BytesAt(double bytes_per_second, std::chrono::duration<double> time) {
  return bytes_per_second * time.count();
}

}  // namespace

void WriteRate::Start(std::chrono::nanoseconds now) {
  now_ = now;
  idle_at_ = now + kShortWindow;
  AddSample(BytesAt(kFullLoadBytesPerSecond, kShortWindow));
}

void WriteRate::Observe(std::chrono::nanoseconds now, std::uint64_t writes, std::uint64_t bytes,
                        bool is_throttled) {
  constexpr std::uint64_t kBytesPerWrite = 64;
  now_ = now;
  bytes += writes * kBytesPerWrite;
  if (bytes != observed_bytes_) {
    const double added =
        std::max(static_cast<double>(bytes - std::exchange(observed_bytes_, bytes)),
                 is_throttled ? BytesAt(kFullLoadBytesPerSecond, kShortWindow) : 0);
    AddSample(added);
    if (added > BytesAt(kTrickleBytesPerSecond, kShortWindow)) {
      NoteBurst(added);
    }
    idle_at_ =
        std::max({std::min(idle_at_, now), EndOfLoadIn(kShortWindow), EndOfLoadIn(LongWindow())});
  }
  const double mean = now < idle_at_ ? std::max(MeanOver(kShortWindow), MeanOver(LongWindow())) : 0;
  load_ = std::clamp(
      (mean - kTrickleBytesPerSecond) / (kFullLoadBytesPerSecond - kTrickleBytesPerSecond), 0.0,
      1.0);
  is_heavy_ = is_throttled || (mean > kHeavyBytesPerSecond && burst_bytes_ > kHeavyBurstBytes);
}

void WriteRate::AddSample(double bytes) {
  samples_.push_back({now_, total_});
  total_ += bytes;
  written_at_ = now_;
  while (now_ - samples_.front().time > kPausesPerWindow * kBatchPauseMax) {
    samples_.pop_front();
  }
}

void WriteRate::NoteBurst(double bytes) {
  const std::chrono::nanoseconds pause = now_ - std::exchange(burst_at_, now_).value_or(now_);
  if (pause >= kShortWindow) {
    std::shift_right(pauses_.begin(), pauses_.end(), 1);
    pauses_.front() = pause;
    burst_bytes_ = 0;
  }
  burst_bytes_ += bytes;
  if (pause > kBatchPauseMax || burst_bytes_ > kShortBurstBytesMax) {
    pauses_ = {};
  }
}

// A pause is usual once three of the recent ones have been as long.
std::chrono::nanoseconds WriteRate::LongWindow() const {
  auto longest_first = pauses_;
  std::ranges::sort(longest_first, std::greater{});
  return std::max<std::chrono::nanoseconds>(kShortWindow, kPausesPerWindow * longest_first[2]);
}

double WriteRate::MeanOver(std::chrono::nanoseconds window) const {
  const auto first = std::ranges::upper_bound(samples_, now_ - window, {}, &Sample::time);
  return first == samples_.end() ? 0 : (total_ - first->total_before) / BytesAt(1, window);
}

// Returns when only a trickle will be left in the window, or 0 if that is so already.
std::chrono::nanoseconds WriteRate::EndOfLoadIn(std::chrono::nanoseconds window) const {
  const auto trickle = std::ranges::lower_bound(
      samples_, total_ - BytesAt(kTrickleBytesPerSecond, window), {}, &Sample::total_before);
  const bool has_load = trickle != samples_.begin() && std::prev(trickle)->time + window > now_;
  return has_load ? std::prev(trickle)->time + window : std::chrono::nanoseconds(0);
}

}  // namespace firn
