// SPDX-License-Identifier: Apache-2.0
//
// Which keys a mirror has, and one state of them. Both are plain values.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>

#include "db/remote/connection.h"
#include "db/remote/mirror_store.h"
#include "db/remote/spans.h"
#include "firn/limits.h"
#include "format/keyspace.h"

namespace firn::remote {

struct MirroredKeys {
  Span span() const { return SpanOf(IdOf(keyspace), bounds.lower, bounds.upper); }

  bool HasKey(const KeyspaceId& in, std::string_view key) const {
    return in.number == IdOf(keyspace).number && key >= bounds.lower &&
           Precedes(key, bounds.upper) && !MayBeRefused(in, key);
  }
  bool Covers(const Span& read) const {
    return read.is_key ? HasKey(read.keyspace, read.lower)
                       : read.keyspace.number == IdOf(keyspace).number &&
                             read.lower >= bounds.lower && !Precedes(bounds.upper, read.upper);
  }

  // The cluster words the error for these.
  static bool MayBeRefused(const KeyspaceId& in, std::string_view key) {
    return key.size() > kKeyBytesMax - kKeyspacePrefixBytes ||
           (in.number == 0 &&
            (key.empty() || IsKeyspaceKey(key) || key.starts_with("\xff\xff\xff\xff")));
  }

  Keyspaces::Reference keyspace{};
  ScanBounds bounds{};
};

// What the answer to a linearizable read has proved about a copy that has reached its revision.
// Times are on the client's clock.
struct Confirmation {
  // The copy has every write that was acknowledged before this time.
  std::chrono::nanoseconds asked_at = std::chrono::nanoseconds::min();
  std::uint64_t settled_doubts = 0;  // See Mirror::Doubt.
  // The cluster's clock, less the client's, lies between these two.
  std::chrono::milliseconds clock_offset_min = std::chrono::milliseconds::min();
  std::chrono::milliseconds clock_offset_max{0};

  bool is_given() const { return asked_at != std::chrono::nanoseconds::min(); }
};

// A state that the cluster has had: that at `point`, or at a later time of the same revision.
struct MirrorState {
  std::uint64_t ClockMin(std::chrono::nanoseconds now) const {
    return Unsigned(std::chrono::floor<std::chrono::milliseconds>(now) +
                    confirmed.clock_offset_min);
  }
  std::uint64_t ClockMax(std::chrono::nanoseconds now) const {
    return Unsigned(std::chrono::ceil<std::chrono::milliseconds>(now) + confirmed.clock_offset_max);
  }
  static std::uint64_t Unsigned(std::chrono::milliseconds time) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(time.count(), 0));
  }

  std::shared_ptr<const MirrorRows> rows{};
  std::uint64_t copy = 0;  // Counts the mirror's copies. Only states of one copy are comparable.
  ReadPoint point{};
  Confirmation confirmed{};
};

using SharedMirrorState = std::shared_ptr<const MirrorState>;

}  // namespace firn::remote
