// SPDX-License-Identifier: Apache-2.0

#include "server/status/health_diagnosis.h"

#include <algorithm>
#include <system_error>

#include "server/status/clock_diagnosis.h"
#include "server/status/latency_diagnosis.h"
#include "server/status/node_report.h"

namespace firn::server {
namespace {

std::optional<HealthProblem> WriteProblem(const ReplicaStatus& status) {
  const std::string reason(WhyWritesFail(status));
  if (reason.empty()) {
    return std::nullopt;
  }
  if (status.write_obstacle == WriteObstacle::kBrokenLink ||
      status.write_obstacle == WriteObstacle::kCutOff) {
    return HealthProblem{"unavailable", reason,
                         "check the MTU and the firewalls between the members' peer addresses"};
  }
  if (status.write_obstacle == WriteObstacle::kHungDisk ||
      status.write_obstacle == WriteObstacle::kFullDisk) {
    return HealthProblem{"unavailable", reason,
                         "check its disk, and point clients at the other members"};
  }
  if (status.is_apply_stuck && status.awaits_cold_row) {
    return HealthProblem{"unavailable", reason + ": one needs cold data",
                         "check the object store, and point clients at the other members"};
  }
  const bool is_lagging = status.write_obstacle == WriteObstacle::kLagging;
  if (status.is_apply_stuck || (is_lagging && !status.is_catching_up)) {
    return HealthProblem{
        "unavailable", reason,
        "check its disk, its log and its connection to the leader, and point clients "
        "at the other members"};
  }
  if (status.raft.leader == NodeId{}) {
    return HealthProblem{"no_quorum", reason,
                         "run `firn status`, and restart or reconnect members until a majority is "
                         "up; if a majority is permanently lost, use `firn recover`"};
  }
  if (status.write_obstacle != WriteObstacle::kNone && !is_lagging) {
    return HealthProblem{"unavailable", reason,
                         "run `firn status`, and check the voters' disks and network"};
  }
  return HealthProblem{"starting", reason, "follow its progress with `firn members`"};
}

}  // namespace

std::optional<HealthProblem> ReplicationProblem(const MemberStatus& member, Replication state) {
  const auto problem = [&member](const char* reason, const std::string& next_step) {
    return HealthProblem{"degraded", NodeLabel(member.id) + reason, next_step, true};
  };
  const auto spaced = [](const char* before, const std::string& address) {
    return address.empty() ? "" : before + address;  // An announced member has none yet.
  };
  const std::string host = spaced(" at ", member.member.client_address);
  switch (state) {
    case Replication::kCurrent: break;
    case Replication::kLagging:
      return problem(" is lagging", "check its disk and its network" + host);
    case Replication::kSnapshot:
      return problem(" is catching up from a snapshot",
                     "let it finish before you restart another member");
    case Replication::kUnreachable:
      return problem(" is not responding",
                     "check that it is running" + host + " and that its peer address" +
                         spaced(" ", member.member.peer_address) + " is reachable");
  }
  return std::nullopt;
}

bool IsLogWriteStalled(const ReplicaStatus& status) {
  constexpr std::uint64_t kStalledWriteTicks = 10;  // One election timeout.
  return status.write_overdue_ticks >= kStalledWriteTicks && !status.needs_space;
}

std::optional<HealthProblem> RepairProblem(const ReplicaStatus& status) {
  if (!status.store_damage.empty()) {
    return HealthProblem{
        "degraded", "the store is damaged: " + status.store_damage,
        "check the disk or archive that has it; the node copies the store of a "
        "healthy member by itself; if there is none, restore an archive or a backup"};
  }
  if (!status.doubt.empty()) {
    return HealthProblem{
        "degraded", "the node may have lost writes that it acknowledged: " + status.doubt,
        "a leader refills its log: start all other members; if they elect no leader even then, no "
        "intact copy remains: restore an archive or a backup, or use `firn recover`"};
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
    return HealthProblem{"unavailable",
                         "the node was removed from its cluster: delete its data, and start it "
                         "with --join and --bootstrap majority",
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
  return WriteProblem(report.replica);
}

namespace {

constexpr const char* kDegraded = "degraded";

void DiagnoseStorage(const NodeReport& report, std::vector<HealthProblem>& problems) {
  if (report.replica.needs_space) {
    problems.push_back({kDegraded, "the disk is full",
                        "free up space or grow the volume; the node resumes automatically"});
  } else if (report.disk && report.disk->free_bytes < report.disk->used_bytes / 19) {
    problems.push_back(
        {kDegraded, "the disk is over 95% full", "free up space or grow the volume"});
  }
  if (IsLogWriteStalled(report.replica)) {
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

const char* AdviceFor(ArchiveDuty duty, const Error& error) {
  switch (duty) {
    case ArchiveDuty::kLog: break;
    case ArchiveDuty::kTables:
      if (error.code == ErrorCode::kCorruption) {
        return "check the disk that has the damaged file; a cluster repairs the member by itself; "
               "on a single node, restore the archive or a backup";
      }
      break;
    case ArchiveDuty::kProof:
      return "a restore may fail: check the object store and its lifecycle rules; the node uploads "
             "lost objects again if it has their data";
    case ArchiveDuty::kColdReads:
      return "check the object store, and bring back objects that were deleted; the node retries "
             "by itself";
    case ArchiveDuty::kRetention:
      return "expired data stays in the store: check that the node may list and delete there";
  }
  return "check the object store and its credentials; the node retries by itself";
}

void DiagnoseArchive(const MemberArchiveStatus& archive, std::vector<HealthProblem>& problems) {
  const ArchiveHealth& health = archive.health;
  for (const auto& [duty, error] : health.failures) {
    problems.push_back({kDegraded, "archiving fails: " + error.context,
                        health.status.is_stopped
                            ? "stop the other process that runs with this member's data, then "
                              "restart this one; a single node needs --archive-take-over once"
                            : AdviceFor(duty, error)});
  }
  if (!health.failures.empty()) {
    return;
  }
  if (!health.proof_age) {
    problems.push_back({kDegraded, "the archive has not been proved restorable yet",
                        "wait for the first upload and check; `firn status` shows the lag"});
  } else if (archive.is_lagging) {
    problems.push_back({kDegraded, "the archive is more than a minute behind",
                        "check this node's connections to the object store and to the leader"});
  }
}

void DiagnoseMembers(const NodeReport& report, std::vector<HealthProblem>& problems) {
  for (const MemberStatus& member : report.replica.members) {
    if (std::optional<HealthProblem> problem =
            ReplicationProblem(member, report.activity.ReplicationOf(member.id))) {
      problems.push_back(*std::move(problem));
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

std::string WhyNotReady(const NodeReport& report) {
  return ReadinessProblem(report).value_or(HealthProblem{}).reason;
}

std::vector<HealthProblem> DiagnoseHealth(const NodeReport& report) {
  std::vector<HealthProblem> problems;
  if (std::optional<HealthProblem> problem = ReadinessProblem(report)) {
    problems.push_back(std::move(*problem));
  }
  DiagnoseStorage(report, problems);
  if (report.archive) {
    DiagnoseArchive(*report.archive, problems);
  }
  DiagnoseMembers(report, problems);
  DiagnoseRequests(report, problems);
  for (const ClockProblem& problem : DiagnoseClocks(report.replica.clock)) {
    problems.push_back({kDegraded, problem.reason, problem.next_step});
  }
  return problems;
}

}  // namespace firn::server
