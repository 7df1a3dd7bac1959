// SPDX-License-Identifier: Apache-2.0
#include "server/status/condition_detector.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

#include "cluster/member/status_queries.h"
#include "env/descriptor_table.h"
#include "server/status/clock_diagnosis.h"
#include "server/status/health_diagnosis.h"

namespace firn::server {
namespace {

using enum ProblemKind;

// Within the recent window of 30 seconds.
constexpr std::chrono::milliseconds kNotableStall{300};

const HealthProblem* FindCondition(const std::vector<HealthProblem>& conditions,
                                   const HealthProblem& wanted) {
  for (const HealthProblem& condition : conditions) {
    if (condition.kind == wanted.kind && condition.subject == wanted.subject) {
      return &condition;
    }
  }
  return nullptr;
}

// Replaces `active`, and appends the differences to `changes`, ends first.
void UpdateConditions(std::vector<HealthProblem>& active, std::vector<HealthProblem> now,
                      ConditionChanges& changes) {
  using enum ConditionChange::Step;
  for (const HealthProblem& condition : active) {
    if (FindCondition(now, condition) == nullptr) {
      changes.push_back({kEnded, condition});
    }
  }
  for (const HealthProblem& condition : now) {
    const HealthProblem* before = FindCondition(active, condition);
    if (before == nullptr || before->reason != condition.reason) {
      changes.push_back({before == nullptr ? kBegan : kChangedCause, condition});
    }
  }
  active = std::move(now);
}

std::vector<HealthProblem> ReportedConditions(const NodeReport& report) {
  constexpr std::array kKinds = {kMemberDown, kMemberCatchingUp, kMemberLagging, kLogStalled,
                                 kEtcdAlarm,  kArchiveFailing,   kNodeFailed};
  std::vector<HealthProblem> conditions = DiagnoseHealth(report);
  std::erase_if(conditions, [&kKinds](const HealthProblem& condition) {
    return std::ranges::count(kKinds, condition.kind) == 0;
  });
  // Stalls are worth an event long before they degrade the node.
  const auto& stalls = report.activity.recent.stalls;
  if (std::reduce(stalls.begin(), stalls.end()) >= kNotableStall) {
    conditions.push_back({kWriteStalls});
  }
  return conditions;
}

}  // namespace

std::vector<HealthProblem> ConditionDetector::ConditionsIn(const ReplicaStatus& status) const {
  std::vector<HealthProblem> conditions;
  if (disk_full_at_ && clock_.Now() - *disk_full_at_ < kDiskRecoveryDelay) {
    conditions.push_back({kDiskFull});
  }
  if (posix::LacksDescriptors()) {
    conditions.push_back({kOutOfDescriptors});
  }
  if (const std::optional<HealthProblem> problem = RepairProblem(status)) {
    conditions.push_back(*problem);
  }
  if (obstacle_ != WriteObstacle::kNone) {
    conditions.push_back({kCannotCommit, std::string(Describe(obstacle_))});
  }
  // An error near the threshold must not begin and end with each reading.
  const bool is_reported = std::ranges::any_of(from_status_, IsAboutClocks, &HealthProblem::kind);
  for (const HealthProblem& problem :
       DiagnoseClocks(status.clock, kNotableClockError / (is_reported ? 2 : 1))) {
    conditions.push_back(problem);
  }
  return conditions;
}

ConditionChanges ConditionDetector::NoteStatus(const ReplicaStatus& status) {
  if (cluster::IsDiskFull(status)) {
    disk_full_at_ = clock_.Now();
  }
  if (status.write_obstacle != WriteObstacle::kNone) {
    obstacle_ = status.write_obstacle;
  }
  if (!WhyWritesFail(status).empty()) {
    writes_failed_at_ = clock_.Now();
  } else if (clock_.Now() - writes_failed_at_ >= kWriteRecoveryDelay) {
    obstacle_ = WriteObstacle::kNone;
  }
  ConditionChanges changes;
  // A log or a small store can be repaired between two calls, or before the first.
  if (store_repairs_ != status.store_repairs.count || doubts_ != status.doubts.count) {
    ReplicaStatus before = status;
    if (std::exchange(store_repairs_, status.store_repairs.count) != status.store_repairs.count) {
      before.store_damage = status.store_repairs.last_damage;
    }
    if (std::exchange(doubts_, status.doubts.count) != status.doubts.count) {
      before.doubt = status.doubts.last_damage;
    }
    UpdateConditions(from_status_, ConditionsIn(before), changes);
  }
  UpdateConditions(from_status_, ConditionsIn(status), changes);
  return changes;
}

ConditionChanges ConditionDetector::NoteReport(const NodeReport& report) {
  ConditionChanges changes;
  UpdateConditions(from_report_, ReportedConditions(report), changes);
  if (IsRemoved(report)) {  // The node no longer learns whether a condition ends.
    std::erase_if(changes, [](const ConditionChange& change) {
      return change.step == ConditionChange::Step::kEnded;
    });
  }
  // A removed member is not back.
  std::erase_if(changes, [&report](const ConditionChange& change) {
    return change.condition.kind == kMemberDown &&
           std::ranges::none_of(report.replica.members, [&change](const MemberStatus& member) {
             return NodeLabel(member.id) == change.condition.subject;
           });
  });
  return changes;
}

}  // namespace firn::server
