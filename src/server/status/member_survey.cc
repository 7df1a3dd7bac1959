// SPDX-License-Identifier: Apache-2.0
#include "server/status/member_survey.h"

#include <algorithm>
#include <vector>

#include "cluster/member/status_queries.h"

namespace firn::server {

void MemberSurvey::Poll(const NodeReport& report) {
  const std::chrono::nanoseconds now = setup_.clock.Now();
  std::vector<MemberStatus> due;
  {
    const MutexLock lock(mutex_);
    std::erase_if(entries_, [&report](const auto& entry) {
      return cluster::FindMember(report.replica, entry.first) == nullptr;
    });
    for (const MemberStatus& member : report.replica.members) {
      if (member.id == report.identity.node) {
        continue;
      }
      Entry& entry = entries_[member.id];
      if (report.activity.ReplicationOf(member.id) == Replication::kUnreachable) {
        entry.has_answered_since_connecting = false;
        entry.due_at = {};
      } else if (!entry.is_calling && (now < watched_until_ || now >= entry.due_at)) {
        entry.is_calling = true;
        due.push_back(member);
      }
    }
  }
  for (const MemberStatus& member : due) {
    setup_.post([this, member] { Ask(member); });
  }
}

void MemberSurvey::Ask(const MemberStatus& member) {
  Result<MemberSummary> summary = setup_.ask(member);
  const std::chrono::nanoseconds now = setup_.clock.Now();
  const MutexLock lock(mutex_);
  Entry& entry = entries_[member.id];
  entry.is_calling = false;
  if (summary) {
    // A member that is starting has no activity to report, and has not opened its archive yet.
    const bool is_starting = summary->window_ms == 0;
    entry.due_at = is_starting ? now : now + kIdleInterval;
    if (!is_starting) {
      entry.has_archive = summary->archive.has_value();
    }
    entry.summary = *std::move(summary);
    entry.answered_at = now;
    entry.has_answered_since_connecting = true;
  }
}

std::map<NodeId, SurveyedMember> MemberSurvey::Read() {
  const std::chrono::nanoseconds now = setup_.clock.Now();
  const MutexLock lock(mutex_);
  watched_until_ = now + kWatchTime;
  std::map<NodeId, SurveyedMember> members;
  for (const auto& [id, entry] : entries_) {
    if (entry.summary) {
      members[id] = {*entry.summary,
                     entry.has_answered_since_connecting && now - entry.answered_at <= kFreshTime};
    }
  }
  return members;
}

std::map<NodeId, bool> MemberSurvey::HasArchive() const {
  const MutexLock lock(mutex_);
  std::map<NodeId, bool> members;
  for (const auto& [id, entry] : entries_) {
    if (entry.has_archive) {
      members[id] = *entry.has_archive;
    }
  }
  return members;
}

}  // namespace firn::server
