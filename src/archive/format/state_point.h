// SPDX-License-Identifier: Apache-2.0
//
// A state of an archived database.
#pragma once

#include "base/coding.h"
#include "base/stamp.h"
#include "base/strong_id.h"
#include "db/version/version_edit.h"
#include "firn/archive.h"
#include "format/expiry.h"

namespace firn {

struct StatePoint {
  StampTime time{0};
  SequenceNumber sequence{};
  AppliedPoint applied{};  // Empty unless the database is a replica's.
  std::uint64_t era = 0;   // The era to which `time` belongs (base/stamp.h).

  Stamp stamp() const { return {era, time}; }
  void set_stamp(Stamp stamp) {
    era = stamp.era;
    time = stamp.time;
  }
};

inline bool IsOfReplica(const StatePoint& point) { return !point.applied.state.empty(); }

inline void PutPoint(std::string& out, const StatePoint& point) {
  PutVarint(out, static_cast<std::uint64_t>(point.time.count()));
  PutVarint(out, point.sequence.value);
  PutVarint(out, point.applied.index);
  PutString(out, point.applied.state);
  PutVarint(out, point.era);
}

// Version 1 counts milliseconds.
inline std::uint64_t TakeMicroseconds(Decoder& in, std::uint64_t version) {
  return in.Varint() * (version > 1 ? 1 : 1000);
}

inline StatePoint TakePoint(Decoder& in, std::uint64_t version) {
  return {.time = StampTime(static_cast<StampTime::rep>(TakeMicroseconds(in, version))),
          .sequence = {in.Varint()},
          .applied = {.index = in.Varint(), .state = std::string(in.String())},
          .era = version > 1 ? in.Varint() : 0};
}

}  // namespace firn
