// SPDX-License-Identifier: Apache-2.0
//
// A moment in the precision of the stamps. The public Moment has only milliseconds.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "base/stamp.h"
#include "base/text/timestamp.h"
#include "firn/archive.h"

namespace firn {

inline ArchiveTime MillisecondOf(StampTime time) {
  return ArchiveTime(std::chrono::floor<std::chrono::milliseconds>(time));
}

inline std::string DescribeTime(StampTime time) {
  return text::Timestamp(MillisecondOf(time).time_since_epoch());
}

// The caller's clock may be coarser than the stamps, so one reading covers a range of them. A
// restore includes them all, so it has every write that had returned when that clock was read.
struct ClockTick {
  static ClockTick Of(StampTime time) { return {time, time}; }
  static ClockTick Of(ArchiveTime time) {
    constexpr std::chrono::milliseconds kLimit(StampTime::max().count() / 1000 - 1);
    const StampTime start = std::clamp(time.time_since_epoch(), -kLimit, kLimit);
    return {start, start + StampTime(999)};
  }

  bool Holds(StampTime time) const { return first <= time && time <= last; }
  // RFC 3339, with as many digits as select this tick.
  std::string Describe() const {
    std::string text = DescribeTime(first);
    if (first == last) {
      const StampTime rest = first - MillisecondOf(first).time_since_epoch();
      text.insert(text.size() - 1, std::to_string(1000 + rest.count()), 1);
    }
    return text;
  }

  StampTime first{0};
  StampTime last{0};
};

struct ExactMoment {
  static ExactMoment Of(const Moment& moment) {
    return {moment.time ? std::optional(ClockTick::Of(*moment.time)) : std::nullopt,
            moment.sequence};
  }

  std::optional<ClockTick> time{};
  std::optional<std::uint64_t> sequence{};
};

}  // namespace firn
