// SPDX-License-Identifier: Apache-2.0
#include "server/status/event_log.h"

#include <numeric>
#include <utility>

#include "server/status/health_diagnosis.h"

namespace firn::server {
namespace {

// Within the recent window of 30 seconds.
constexpr std::chrono::milliseconds kNotableStall{300};

void AddMemberConditions(const NodeReport& report, EventLog::Conditions& conditions) {
  for (const auto& [id, state] : report.activity.members) {
    const std::string node = NodeLabel(id);
    if (state == Replication::kUnreachable) {
      conditions["down " + node] = {"member", node + " stopped responding", node + " is back"};
    } else if (state == Replication::kSnapshot) {
      conditions["snapshot " + node] = {"snapshot", node + " is receiving a snapshot", ""};
    } else if (state == Replication::kLagging) {
      conditions["lag " + node] = {"member", node + " began to lag", ""};
    }
  }
}

void AddStorageConditions(const NodeReport& report, EventLog::Conditions& conditions) {
  const auto& stalls = report.activity.recent.stalls;
  if (std::reduce(stalls.begin(), stalls.end()) >= kNotableStall) {
    conditions["stall"] = {"stall", "writes began to stall behind flushes or compactions",
                           "write stalls have ended"};
  }
  if (IsLogWriteStalled(report.replica)) {
    conditions["log"] = {"stall", "a Raft log write stalled", "Raft log writes have resumed"};
  }
  if (report.replica.needs_space) {
    conditions["disk"] = {"disk", "the disk is full", "the disk has space again"};
  }
  for (const etcd::Alarm& alarm : report.alarms) {
    const std::string name = "the " + std::string(alarm.name()) + " alarm";
    conditions[name] = {"alarm", name + " was raised", name + " was cleared"};
  }
  if (const std::optional<HealthProblem> repair = RepairProblem(report.replica)) {
    conditions["repair"] = {"damage", repair->reason, "the repair has finished"};
  }
  if (report.archive && report.archive->progress.error) {
    conditions["archive"] = {"archive",
                             "archiving failed: " + report.archive->progress.error->context,
                             "archiving has resumed"};
  }
  if (report.replica.failure) {
    conditions["failure"] = {"node", "this node failed: " + report.replica.failure->Describe(), ""};
  }
}

}  // namespace

void EventLog::Note(const NodeReport& report) {
  if (!report.startup_status.empty()) {
    return;
  }
  unix_time_ = report.activity.recent.ended_at;
  State now{{}, {}, report.store, report.cluster_level};
  for (const MemberStatus& member : report.replica.members) {
    now.is_learner[member.id] = member.is_learner;
  }
  if (!state_) {
    Add("node", false, "this node started with release " + report.version);
    state_ = now;
  }
  AddMemberConditions(report, now.conditions);
  AddStorageConditions(report, now.conditions);
  NoteMembership(*state_, now);
  NoteConditions(*state_, now);
  const RaftState& raft = report.replica.raft;
  const bool has_leader = raft.leader != NodeId{};
  if (has_leader && (!had_leader_ || raft.hard.term != leader_term_)) {
    Add("election", false,
        NodeLabel(raft.leader) + " leads in term " + std::to_string(raft.hard.term.value));
    leader_term_ = raft.hard.term;
  } else if (!has_leader && had_leader_) {
    Add("election", true, "this node lost its leader");
  }
  had_leader_ = has_leader;
  if (now.store != state_->store) {
    Add("snapshot", false, "this node installed a snapshot");
  }
  if (now.cluster_level > state_->cluster_level) {
    Add("node", false, "the cluster level rose to " + std::to_string(now.cluster_level));
  }
  state_ = std::move(now);
}

void EventLog::NoteMembership(const State& before, const State& now) {
  if (before.is_learner.empty()) {  // This node has just joined, and learns of the others.
    return;
  }
  for (const auto& [id, is_learner] : now.is_learner) {
    const auto known = before.is_learner.find(id);
    if (known == before.is_learner.end()) {
      Add("member", false, NodeLabel(id) + (is_learner ? " joined as a learner" : " joined"));
    } else if (known->second && !is_learner) {
      Add("member", false, NodeLabel(id) + " became a voter");
    }
  }
  for (const auto& [id, is_learner] : before.is_learner) {
    if (!now.is_learner.contains(id)) {
      Add("member", false, NodeLabel(id) + " was removed");
      state_->conditions.erase("down " + NodeLabel(id));  // It is not back.
    }
  }
}

void EventLog::NoteConditions(const State& before, const State& now) {
  for (const auto& [name, condition] : before.conditions) {
    if (!now.conditions.contains(name) && !condition.ends.empty()) {
      Add(condition.kind, false, condition.ends);
    }
  }
  for (const auto& [name, condition] : now.conditions) {
    if (!before.conditions.contains(name)) {
      Add(condition.kind, true, condition.begins);
    }
  }
}

void EventLog::Add(std::string_view kind, bool is_problem, std::string text) {
  events_.push_back({unix_time_, kind, is_problem, std::move(text)});
  if (events_.size() > kEventsMax) {
    events_.pop_front();
  }
}

}  // namespace firn::server
