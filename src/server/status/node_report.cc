// SPDX-License-Identifier: Apache-2.0
#include "server/status/node_report.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

namespace firn::server {
namespace {

constexpr std::uint64_t kSlowSyncUs = 20'000;
constexpr std::uint64_t kSlowWriteUs = 50'000;
constexpr std::uint64_t kSlowReadUs = 50'000;
constexpr std::uint64_t kSlowApplyUs = 20'000;
constexpr double kStalledFraction = 0.1;

// "120 ms"
std::string FormatMillis(std::uint64_t microseconds) {
  return std::to_string((microseconds + 500) / 1'000) + " ms";
}

}  // namespace

Measured Measured::Since(const Measured& earlier) const {
  return {.log_writes = log_writes.Since(earlier.log_writes),
          .applies = applies.Since(earlier.applies),
          .groups = groups.Since(earlier.groups),
          .reads = reads.Since(earlier.reads),
          .writes = writes.Since(earlier.writes),
          .write_stalls = write_stalls - earlier.write_stalls};
}

Measured Measure(const NodeTimings& timings, const Statistics& engine) {
  return {.log_writes = timings.replica.log_writes.Get(),
          .applies = timings.replica.applies.Get(),
          .groups = timings.replica.groups.Get(),
          .reads = timings.reads.Get(),
          .writes = timings.writes.Get(),
          .write_stalls = engine.delay_memtables + engine.delay_level0 + engine.delay_debt};
}

std::vector<std::string> DiagnoseLatency(const Measured& recent, std::chrono::nanoseconds time,
                                         bool needs_space) {
  const std::uint64_t sync = recent.log_writes.Quantile(0.5);
  const std::uint64_t write = recent.writes.Quantile(0.5);
  std::vector<std::string> causes;
  if (needs_space) {
    causes.emplace_back(
        "this node's disk is full: it lags until space is freed, then resumes automatically; after "
        "a long outage it needs free space equal to its data size");
  }
  if (sync >= kSlowSyncUs) {
    causes.push_back(
        "this node's disk is slow: it takes about " + FormatMillis(sync) +
        " to sync the log, instead of a few ms; check for competing I/O, or use a faster disk");
  }
  if (write >= kSlowWriteUs && sync < write / 2) {
    causes.push_back("writes take about " + FormatMillis(write) +
                     ", but the local sync takes only " + FormatMillis(sync) +
                     ": followers are slow to respond; check their `firn stats` and the network");
  }
  if (recent.applies.Quantile(0.5) >= kSlowApplyUs) {
    causes.push_back("it takes about " + FormatMillis(recent.applies.Quantile(0.5)) +
                     " to apply a log entry: the CPU is overloaded, or conditional writes are "
                     "reading from disk; check the CPU load, or increase --memory");
  }
  if (recent.write_stalls > kStalledFraction * time) {
    causes.emplace_back(
        "writes are stalled because flushes and compactions cannot keep up: reduce the write rate, "
        "or use a faster disk");
  }
  if (recent.reads.Quantile(0.5) >= kSlowReadUs) {
    causes.push_back("reads take about " + FormatMillis(recent.reads.Quantile(0.5)) +
                     ": increase --memory to cache more data, or check the latency to the leader");
  }
  return causes;
}

void LatencyWindow::Note(const Measured& measured) {
  MutexLock lock(mutex_);
  samples_.push_back(measured);
  if (samples_.size() > static_cast<std::size_t>(kLength / kStep)) {
    samples_.pop_front();
  }
}

Measured LatencyWindow::Since(const Measured& now) const {
  MutexLock lock(mutex_);
  return samples_.empty() ? now : now.Since(samples_.front());
}

// --- Recent activity.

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
                         .written_bytes = written_bytes - earlier.written_bytes};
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
                                  std::chrono::nanoseconds tick) {
  const auto grace = std::max<std::chrono::nanoseconds>(std::chrono::seconds(2), 20 * tick);
  const LogIndex commit = status.raft.hard.commit;
  const MutexLock lock(mutex_);
  const std::map<NodeId, Progress> before = std::exchange(members_, {});
  if (status.raft.role != RaftRole::kLeader) {
    return;
  }
  for (const MemberStatus& member : status.members) {
    const auto known = before.find(member.id);
    Progress progress = known == before.end() ? Progress{now, now, now, commit} : known->second;
    if (member.is_active) {
      progress.heard_at = now;
    }
    if (member.match >= progress.target) {
      progress.current_at = member.match >= commit ? now : progress.target_at;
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

// --- Health.

std::optional<DiskUsage> DiskUsageOf(const std::string& directory) {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(directory, error);
  if (error || space.capacity == 0) {
    return std::nullopt;
  }
  return DiskUsage{.used_bytes = space.capacity - space.free, .free_bytes = space.available};
}

std::optional<HealthProblem> RepairProblem(const ReplicaStatus& status) {
  if (!status.store_damage.empty()) {
    return HealthProblem{"degraded", "the store is damaged: " + status.store_damage,
                         "check the disk; the node copies the store of a healthy member by itself; "
                         "if there is none, restore a backup"};
  }
  if (!status.doubt.empty()) {
    return HealthProblem{
        "degraded", "the node may have lost writes that it acknowledged: " + status.doubt,
        "a leader refills its log: start all other members; if they elect no leader even then, no "
        "intact copy remains: restore a backup, or use `firn recover`"};
  }
  return std::nullopt;
}

std::optional<HealthProblem> ReadinessProblem(const NodeReport& report) {
  if (report.replica.failure) {
    return HealthProblem{"failed", "the node has failed: " + report.replica.failure->Describe(),
                         "check its log and its disk, then restart it"};
  }
  if (!report.startup_status.empty()) {
    return HealthProblem{"starting", report.startup_status,
                         "if this persists, check the node's log"};
  }
  const auto is_this = [&](const MemberStatus& member) {
    return member.id == report.identity.node;
  };
  if (const auto& members = report.replica.members;
      report.was_removed || (!members.empty() && std::ranges::none_of(members, is_this))) {
    return HealthProblem{
        "unavailable",
        "the node was removed from its cluster: delete its data, and start it with --join",
        "point clients at the remaining members"};
  }
  if (!report.claimed_by.empty()) {
    return HealthProblem{"unavailable",
                         report.claimed_by + " considers this node a member; see this node's log",
                         "check that --data and --join are correct"};
  }
  if (report.is_draining) {
    return HealthProblem{"draining", "the node is draining", "point clients at the other members"};
  }
  if (report.replica.is_apply_stuck) {
    return HealthProblem{"unavailable", "the node cannot apply writes to its store",
                         "check its disk and its log, and point clients at the other members"};
  }
  if (report.replica.raft.leader == NodeId{}) {
    return HealthProblem{"no_quorum", "no leader is known",
                         "run `firn status`, and restart or reconnect members until a majority is "
                         "up; if a majority is permanently lost, use `firn recover`"};
  }
  if (report.replica.is_catching_up) {
    return HealthProblem{"starting", "the node is catching up with its cluster",
                         "follow its progress with `firn members`"};
  }
  return std::nullopt;
}

namespace {

constexpr std::string_view kDegraded = "degraded";
constexpr std::uint64_t kStalledWriteTicks = 10;  // One election timeout.

void DiagnoseStorage(const NodeReport& report, std::vector<HealthProblem>& problems) {
  if (report.replica.needs_space) {
    problems.push_back({kDegraded, "the disk is full",
                        "free up space or grow the volume; the node resumes automatically"});
  } else if (report.disk && report.disk->free_bytes < report.disk->used_bytes / 19) {
    problems.push_back(
        {kDegraded, "the disk is over 95% full", "free up space or grow the volume"});
  }
  if (report.replica.write_overdue_ticks >= kStalledWriteTicks && !report.replica.needs_space) {
    problems.push_back(
        {kDegraded, "a Raft log write is stalled", "check the disk for errors and competing I/O"});
  }
  for (const etcd::Alarm& alarm : report.alarms) {
    problems.push_back({kDegraded, "the " + std::string(alarm.name()) + " alarm blocks etcd writes",
                        alarm.type == etcd::Alarm::Type::kNoSpace
                            ? "run etcdctl compact, defrag and alarm disarm, or raise the quota"
                            : "find out why it was raised, then run etcdctl alarm disarm"});
  }
  if (std::optional<HealthProblem> repair = RepairProblem(report.replica)) {
    problems.push_back(*std::move(repair));
  }
}

void DiagnoseMembers(const Activity& activity, std::vector<HealthProblem>& problems) {
  for (const auto& [id, state] : activity.members) {
    const std::string node = "node " + std::to_string(id.value);
    if (state == Replication::kUnreachable) {
      problems.push_back({kDegraded, node + " is not responding",
                          "check that it is running and that its peer address is reachable"});
    } else if (state == Replication::kLagging) {
      problems.push_back({kDegraded, node + " is lagging", "check its disk and its network"});
    } else if (state == Replication::kSnapshot) {
      problems.push_back({kDegraded, node + " is catching up from a snapshot",
                          "let it finish before you restart another member"});
    }
  }
}

void DiagnoseRequests(const NodeReport& report, std::vector<HealthProblem>& problems) {
  for (const OperationTotals& kind : report.activity.recent.requests) {
    if (kind.errors >= 10 && kind.errors * 20 >= kind.count) {
      problems.push_back(
          {kDegraded,
           std::to_string(kind.errors) + " of the last " + std::to_string(kind.count) + " " +
               std::string(kind.kind) + " requests failed",
           "check the node's log, and the status codes in `firn_client_calls_total`"});
    }
  }
  // DiagnoseLatency lists a full disk first, and ends every other cause with a clause of advice.
  for (std::size_t i = report.replica.needs_space ? 1 : 0; i < report.slow_because.size(); ++i) {
    const std::string& cause = report.slow_because[i];
    const std::size_t end = std::min(cause.find_last_of(":;"), cause.size());
    problems.push_back(
        {kDegraded, cause.substr(0, end), cause.substr(std::min(end + 2, cause.size()))});
  }
}

}  // namespace

std::vector<HealthProblem> DiagnoseHealth(const NodeReport& report) {
  std::vector<HealthProblem> problems;
  if (std::optional<HealthProblem> problem = ReadinessProblem(report)) {
    problems.push_back(std::move(*problem));
  }
  DiagnoseStorage(report, problems);
  DiagnoseMembers(report.activity, problems);
  DiagnoseRequests(report, problems);
  return problems;
}

}  // namespace firn::server
