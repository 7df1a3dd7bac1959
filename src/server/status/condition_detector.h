// SPDX-License-Identifier: Apache-2.0
//
// Notices when a lasting condition of the node begins or ends. The log (condition_log.h) and the
// live page (event_log.h) only put its changes into words. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "replica/replica.h"
#include "server/status/node_report.h"

namespace firn::server {

struct NodeCondition {
  enum class Kind : std::uint8_t {
    kDiskFull,
    kOutOfDescriptors,
    kRepair,
    kMemberDown,
    kMemberSnapshot,
    kMemberLag,
    kWriteStall,
    kLogStall,
    kWriteObstacle,
    kAlarm,
    kArchiveFailure,
    kNodeFailure,
    kClock,
  };

  // These two identify the condition.
  Kind kind;
  std::string subject{};  // A member, an alarm or a clock.
  std::string cause{};
  std::string advice{};
};

struct ConditionChange {
  enum class Step : std::uint8_t { kBegan, kChangedCause, kEnded };

  Step step;
  NodeCondition condition;
};
using ConditionChanges = std::vector<ConditionChange>;

class ConditionDetector {
 public:
  // `clock` outlives the detector.
  explicit ConditionDetector(const Clock& clock) : clock_(clock) {}

  // Checks the disk, descriptors, repairs, commits and clocks. Call every few tens of milliseconds.
  ConditionChanges NoteStatus(const ReplicaStatus& status);
  // Checks the other conditions. Misses one that begins and ends between two reports.
  ConditionChanges NoteReport(const NodeReport& report);

  // A full disk intermittently has free space, until a compaction fills it again.
  static constexpr std::chrono::seconds kDiskRecoveryDelay{10};
  // A member with a bad link keeps losing and finding its leader.
  static constexpr std::chrono::seconds kWriteRecoveryDelay{5};

 private:
  std::vector<NodeCondition> ConditionsIn(const ReplicaStatus& status) const;

  const Clock& clock_;
  std::vector<NodeCondition> from_status_;
  std::vector<NodeCondition> from_report_;
  std::optional<std::chrono::nanoseconds> disk_full_at_;  // When it was last seen full.
  WriteObstacle obstacle_ = WriteObstacle::kNone;  // The latest, until writes have recovered.
  std::chrono::nanoseconds writes_failed_at_{0};
  std::uint64_t store_repairs_ = 0;
  std::uint64_t doubts_ = 0;
};

}  // namespace firn::server
