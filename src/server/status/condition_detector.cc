// SPDX-License-Identifier: Apache-2.0
#include "server/status/condition_detector.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "cluster/member/status_queries.h"
#include "env/descriptor_table.h"
#include "server/status/clock_diagnosis.h"
#include "server/status/health_diagnosis.h"

namespace firn::server {
namespace {

// Within the recent window of 30 seconds.
constexpr std::chrono::milliseconds kNotableStall{300};

const NodeCondition* FindCondition(const std::vector<NodeCondition>& conditions,
                                   const NodeCondition& wanted) {
  for (const NodeCondition& condition : conditions) {
    if (condition.kind == wanted.kind && condition.subject == wanted.subject) {
      return &condition;
    }
  }
  return nullptr;
}

// Replaces `active`, and appends the differences to `changes`, ends first.
void UpdateConditions(std::vector<NodeCondition>& active, std::vector<NodeCondition> now,
                      ConditionChanges& changes) {
  using enum ConditionChange::Step;
  for (const NodeCondition& condition : active) {
    if (FindCondition(now, condition) == nullptr) {
      changes.push_back({kEnded, condition});
    }
  }
  for (const NodeCondition& condition : now) {
    const NodeCondition* before = FindCondition(active, condition);
    if (before == nullptr || before->cause != condition.cause) {
      changes.push_back({before == nullptr ? kBegan : kChangedCause, condition});
    }
  }
  active = std::move(now);
}

std::vector<NodeCondition> ReportedConditions(const NodeReport& report) {
  using enum NodeCondition::Kind;
  std::vector<NodeCondition> conditions;
  for (const auto& [id, state] : report.activity.members) {
    if (state == Replication::kUnreachable) {
      conditions.push_back({kMemberDown, NodeLabel(id)});
    } else if (state == Replication::kSnapshot) {
      conditions.push_back({kMemberSnapshot, NodeLabel(id)});
    } else if (state == Replication::kLagging) {
      conditions.push_back({kMemberLag, NodeLabel(id)});
    }
  }
  const auto& stalls = report.activity.recent.stalls;
  if (std::reduce(stalls.begin(), stalls.end()) >= kNotableStall) {
    conditions.push_back({kWriteStall});
  }
  if (IsLogWriteStalled(report.replica)) {
    conditions.push_back({kLogStall});
  }
  for (const etcd::Alarm& alarm : report.alarms) {  // Several members may raise the same one.
    if (NodeCondition raised{kAlarm, std::string(alarm.name())};
        FindCondition(conditions, raised) == nullptr) {
      conditions.push_back(std::move(raised));
    }
  }
  if (report.archive) {
    for (const auto& [duty, error] : report.archive->health.failures) {
      conditions.push_back({.kind = kArchiveFailure,
                            .subject = std::string(Describe(duty)),
                            .cause = error.context});
    }
  }
  if (report.replica.failure) {
    conditions.push_back({.kind = kNodeFailure, .cause = report.replica.failure->Describe()});
  }
  return conditions;
}

}  // namespace

std::vector<NodeCondition> ConditionDetector::ConditionsIn(const ReplicaStatus& status) const {
  using enum NodeCondition::Kind;
  std::vector<NodeCondition> conditions;
  if (disk_full_at_ && clock_.Now() - *disk_full_at_ < kDiskRecoveryDelay) {
    conditions.push_back({kDiskFull});
  }
  if (posix::LacksDescriptors()) {
    conditions.push_back({kOutOfDescriptors});
  }
  if (const std::optional<HealthProblem> problem = RepairProblem(status)) {
    conditions.push_back({.kind = kRepair, .cause = problem->reason, .advice = problem->next_step});
  }
  if (obstacle_ != WriteObstacle::kNone) {
    conditions.push_back({.kind = kWriteObstacle, .cause = std::string(Describe(obstacle_))});
  }
  // An error near the threshold must not begin and end with each reading.
  const bool is_reported = std::ranges::count(from_status_, kClock, &NodeCondition::kind) > 0;
  for (const ClockProblem& problem :
       DiagnoseClocks(status.clock, kNotableClockError / (is_reported ? 2 : 1))) {
    conditions.push_back({kClock, problem.subject, problem.reason, problem.next_step});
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
  // A removed member is not back.
  std::erase_if(changes, [&report](const ConditionChange& change) {
    return change.condition.kind == NodeCondition::Kind::kMemberDown &&
           std::ranges::none_of(report.replica.members, [&change](const MemberStatus& member) {
             return NodeLabel(member.id) == change.condition.subject;
           });
  });
  return changes;
}

}  // namespace firn::server
