// SPDX-License-Identifier: Apache-2.0

#include "server/status/activity_tracker.h"

#include <algorithm>
#include <system_error>

#include "server/status/latency_diagnosis.h"

namespace firn::server {

std::string_view Name(Replication replication) {
  constexpr std::array kNames = {"current", "lagging", "snapshot", "unreachable"};
  return kNames[static_cast<std::size_t>(replication)];
}

std::uint64_t LagOf(const MemberStatus& member, LogIndex commit) {
  return std::max(commit, member.match).value - member.match.value;
}

ActivitySample ActivitySample::Since(const ActivitySample& earlier) const {
  const auto subtract = [](std::vector<OperationTotals> now,
                           const std::vector<OperationTotals>& then) {
    for (std::size_t i = 0; i < std::min(now.size(), then.size()); ++i) {
      now[i].count -= then[i].count;
      now[i].errors -= then[i].errors;
      now[i].latency = now[i].latency.Since(then[i].latency);
    }
    return now;
  };
  ActivitySample between{.time = time - earlier.time,
                         .requests = subtract(requests, earlier.requests),
                         .stages = subtract(stages, earlier.stages),
                         .written_bytes = written_bytes - earlier.written_bytes,
                         .cpu_time = std::max(cpu_time, earlier.cpu_time) - earlier.cpu_time,
                         .commits = commits - earlier.commits,
                         .conflicts = conflicts - earlier.conflicts,
                         .resident_bytes = resident_bytes,
                         .ended_at = ended_at};
  std::ranges::transform(stalls, earlier.stalls, between.stalls.begin(), std::minus());
  // Installing a snapshot replaces the engine, whose counters restart at zero.
  if (written_bytes < earlier.written_bytes || std::ranges::min(between.stalls).count() < 0) {
    between.written_bytes = written_bytes;
    between.stalls = stalls;
  }
  return between;
}

ActivitySample SampleActivity(std::chrono::nanoseconds uptime,
                              std::vector<OperationTotals> requests, const ReplicaTimings& timings,
                              const Statistics& engine) {
  const auto stage = [](std::string_view kind, const Histogram::Values& latency) {
    return OperationTotals{.kind = kind, .count = latency.count(), .latency = latency};
  };
  return {.time = uptime,
          .requests = std::move(requests),
          .stages = {stage("log write", timings.log_writes.Get()),
                     stage("apply", timings.applies.Get())},
          .stalls = {engine.delay_memtables, engine.delay_level0, engine.delay_debt},
          .written_bytes = engine.user_bytes};
}

void ActivityTracker::Note(ActivitySample totals) {
  const MutexLock lock(mutex_);
  totals.cpu_time = std::max(totals.cpu_time, totals_.back().cpu_time);  // 0 if it was unreadable.
  history_.push_back(std::make_shared<const ActivitySample>(totals.Since(totals_.back())));
  if (history_.size() > kSteps) {
    history_.pop_front();
  }
  totals_.push_back(std::move(totals));
  if (std::ssize(totals_) > LatencyWindow::kLength / LatencyWindow::kStep + 1) {
    totals_.pop_front();
  }
}

void ActivityTracker::NoteMembers(const ReplicaStatus& status, std::chrono::nanoseconds now,
                                  std::chrono::nanoseconds tick,
                                  const std::function<bool(NodeId)>& is_connected) {
  const auto grace = std::max<std::chrono::nanoseconds>(std::chrono::seconds(2), 20 * tick);
  const LogIndex commit = status.raft.hard.commit;
  const MutexLock lock(mutex_);
  const std::map<NodeId, Progress> before = std::exchange(members_, {});
  const bool is_leader = status.raft.role == RaftRole::kLeader;
  for (const MemberStatus& member : status.members) {
    const auto known = before.find(member.id);
    Progress progress = known == before.end() ? Progress{now, now, now, commit} : known->second;
    if (is_leader ? member.is_active : is_connected(member.id)) {
      progress.heard_at = now;
    }
    if (!is_leader || member.match >= progress.target) {
      progress.current_at = !is_leader || member.match >= commit ? now : progress.target_at;
      progress.target_at = now;
      progress.target = commit;
    }
    if (now - progress.heard_at > grace) {
      progress.state = Replication::kUnreachable;
    } else if (member.gets_snapshot) {
      progress.state = Replication::kSnapshot;
    } else {
      progress.state =
          now - progress.current_at > 2 * grace ? Replication::kLagging : Replication::kCurrent;
    }
    members_.emplace(member.id, progress);
  }
}

Activity ActivityTracker::Get(const ActivitySample& totals) const {
  const MutexLock lock(mutex_);
  Activity activity{.recent = totals.Since(totals_.front()),
                    .history = {history_.begin(), history_.end()}};
  for (const auto& [id, progress] : members_) {
    activity.members.emplace(id, progress.state);
  }
  return activity;
}

}  // namespace firn::server
