// SPDX-License-Identifier: Apache-2.0
#include "server/status/event_log.h"

#include <utility>

namespace firn::server {
namespace {

// An empty text makes no event.
struct ConditionTexts {
  std::string_view kind;
  std::string begins;
  std::string ends;
};

ConditionTexts TextsOf(const HealthProblem& condition) {
  using enum ProblemKind;
  const std::string& subject = condition.subject;
  switch (condition.kind) {
    case kDiskFull: return {"disk", "the disk is full", "the disk has space again"};
    case kDamaged: return {"damage", condition.reason, "the repair has finished"};
    case kMemberDown: return {"member", subject + " stopped responding", subject + " is back"};
    case kMemberCatchingUp: return {"snapshot", subject + " is receiving a snapshot", ""};
    case kMemberLagging: return {"member", subject + " began to lag", ""};
    case kWriteStalls:
      return {"stall", "writes began to stall behind flushes or compactions",
              "write stalls have ended"};
    case kLogStalled: return {"stall", "a Raft log write stalled", "Raft log writes have resumed"};
    case kCannotCommit:
      return {"member", "writes cannot commit: " + condition.reason, "writes can commit again"};
    case kEtcdAlarm:
      return {"alarm", "the " + subject + " alarm was raised",
              "the " + subject + " alarm was cleared"};
    case kArchiveFailing:
      return {"archive", "archiving failed: " + condition.error + " (" + subject + ")",
              "archiving has resumed (" + subject + ")"};
    case kNodeFailed: return {"node", "this node failed: " + condition.error, ""};
    case kClockWrong:
    case kClocksDisagree:
      return {"clock", condition.reason, "the problem with " + subject + " has ended"};
    default: return {};
  }
}

}  // namespace

std::vector<NodeEvent> EventLog::Note(const NodeReport& report) {
  if (!report.startup_status.empty()) {
    return {};
  }
  unix_time_ = report.activity.recent.ended_at;
  State now{{}, report.store, report.cluster_level};
  for (const MemberStatus& member : report.replica.members) {
    now.is_learner[member.id] = member.is_learner;
  }
  if (!state_) {
    Add("node", false, "this node started with release " + report.version);
    state_ = now;
  }
  NoteMembership(*state_, now);
  AddConditionEvents();
  if (report.archive) {
    const ArchiveHealth& archive = report.archive->health;
    if (std::exchange(archive_gaps_, archive.status.gaps) < archive.status.gaps) {
      Add("archive", true, "the archive's history has a gap: " + archive.last_gap);
    }
  }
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
  return std::exchange(added_, {});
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
    }
  }
}

void EventLog::NoteConditions(const ConditionChanges& changes) {
  for (const ConditionChange& change : changes) {
    if (change.step != ConditionChange::Step::kChangedCause) {
      pending_.push_back(change);
    }
    if (pending_.size() > kEventsMax) {
      pending_.erase(pending_.begin());
    }
  }
}

void EventLog::AddConditionEvents() {
  for (const auto& [step, condition] : std::exchange(pending_, {})) {
    const bool begins = step == ConditionChange::Step::kBegan;
    const ConditionTexts texts = TextsOf(condition);
    if (const std::string& text = begins ? texts.begins : texts.ends; !text.empty()) {
      Add(texts.kind, begins, text);
    }
  }
}

void EventLog::Add(std::string_view kind, bool is_problem, std::string text) {
  events_.push_back({unix_time_, kind, is_problem, std::move(text)});
  added_.push_back(events_.back());
  if (events_.size() > kEventsMax) {
    events_.pop_front();
  }
}

}  // namespace firn::server
