// SPDX-License-Identifier: Apache-2.0

#include "server/status/health_diagnosis.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/printable.h"
#include "server/status/archive_diagnosis.h"
#include "server/status/certificate_diagnosis.h"
#include "server/status/clock_diagnosis.h"
#include "server/status/latency_diagnosis.h"
#include "server/status/node_report.h"

namespace firn::server {
namespace {

using enum ProblemKind;

std::optional<HealthProblem> WriteProblem(const ReplicaStatus& status) {
  const std::string reason(WhyWritesFail(status));
  if (reason.empty()) {
    return std::nullopt;
  }
  if (status.write_obstacle == WriteObstacle::kBrokenLink ||
      status.write_obstacle == WriteObstacle::kCutOff) {
    return HealthProblem{kCannotCommit, reason,
                         "check the MTU and the firewalls between the members' peer addresses"};
  }
  if (status.write_obstacle == WriteObstacle::kFullDisk) {
    return HealthProblem{kCannotCommit, reason, "free up space or grow the volume"};
  }
  if (status.write_obstacle == WriteObstacle::kHungDisk) {
    return HealthProblem{kCannotCommit, reason,
                         "check its disk, and point clients at the other members"};
  }
  if (status.is_apply_stuck && status.awaits_cold_row) {
    return HealthProblem{kCannotCommit, reason + ": one needs cold data",
                         "check the object store, and point clients at the other members"};
  }
  const bool is_lagging = status.write_obstacle == WriteObstacle::kLagging;
  if (status.is_apply_stuck || (is_lagging && !status.is_catching_up)) {
    return HealthProblem{
        kCannotCommit, reason,
        "check its disk, its log and its connection to the leader, and point clients "
        "at the other members"};
  }
  if (status.raft.leader == NodeId{}) {
    return HealthProblem{kNoLeader, reason,
                         "run `firn status`, and restart or reconnect members until a majority is "
                         "up; if a majority is permanently lost, use `firn recover`"};
  }
  if (status.write_obstacle != WriteObstacle::kNone && !is_lagging) {
    return HealthProblem{kCannotCommit, reason,
                         "run `firn status`, and check the voters' disks and network"};
  }
  return HealthProblem{kStarting, reason, "follow its progress with `firn members`"};
}

std::optional<HealthProblem> ReplicationProblem(const MemberStatus& member, Replication state) {
  const auto problem = [&member](ProblemKind kind, const char* reason,
                                 const std::string& next_step) {
    return HealthProblem{kind, NodeLabel(member.id) + reason, next_step, NodeLabel(member.id)};
  };
  const auto spaced = [](const char* before, const std::string& address) {
    return address.empty() ? "" : before + address;  // An announced member has none yet.
  };
  const std::string host = spaced(" at ", member.member.client_address);
  switch (state) {
    case Replication::kCurrent: break;
    case Replication::kLagging:
      return problem(kMemberLagging, " is lagging", "check its disk and its network" + host);
    case Replication::kSnapshot:
      return problem(kMemberCatchingUp, " is catching up from a snapshot",
                     "let it finish before you restart another member");
    case Replication::kUnreachable:
      return problem(kMemberDown, " is not responding",
                     "check that it is running" + host + " and that its peer address" +
                         spaced(" ", member.member.peer_address) + " is reachable");
  }
  return std::nullopt;
}

}  // namespace

bool IsAboutPeer(ProblemKind kind) {
  return kind == kMemberDown || kind == kMemberCatchingUp || kind == kMemberLagging ||
         kind == kArchiveMemberDown;
}

bool IsRemoved(const NodeReport& report) {
  const std::vector<MemberStatus>& members = report.replica.members;
  return report.was_removed ||
         (!members.empty() &&
          std::ranges::count(members, report.identity.node, &MemberStatus::id) == 0);
}

HealthProblem StartupProblem(const std::string& why) {
  return {kStarting, why, "if this persists, check the node's log"};
}

std::optional<HealthProblem> RepairProblem(const ReplicaStatus& status) {
  if (!status.store_damage.empty()) {
    return HealthProblem{
        kDamaged, "the store is damaged: " + status.store_damage,
        status.members.size() == 1
            ? "check the disk or archive that has it, and restore an archive or a backup: no other "
              "member can repair this node"
            : "check the disk or archive that has it; the node copies the store of a "
              "healthy member by itself; if there is none, restore an archive or a backup"};
  }
  if (!status.doubt.empty()) {
    return HealthProblem{
        kDamaged, "the node may have lost writes that it acknowledged: " + status.doubt,
        "a leader refills its log: start all other members; if they elect no leader even then, no "
        "intact copy remains: restore an archive or a backup, or use `firn recover`"};
  }
  return std::nullopt;
}

std::optional<HealthProblem> ReadinessProblem(const NodeReport& report) {
  if (report.replica.failure) {
    return HealthProblem{.kind = kNodeFailed,
                         .reason = "the node has failed: " + report.replica.failure->Describe(),
                         .next_step = "check its log and its disk, then restart it",
                         .error = report.replica.failure->Describe()};
  }
  if (!report.startup_status.empty()) {
    return StartupProblem(report.startup_status);
  }
  if (IsRemoved(report)) {
    return HealthProblem{kNotAMember,
                         "the node was removed from its cluster: delete its data, and start it "
                         "with --join and --bootstrap majority",
                         "point clients at the remaining members"};
  }
  if (!report.claimed_by.empty()) {
    return HealthProblem{kNotAMember,
                         report.claimed_by + " considers this node a member; see this node's log",
                         "check that --data and --join are correct"};
  }
  if (report.is_draining) {
    return HealthProblem{kDraining, "the node is draining", "point clients at the other members"};
  }
  return WriteProblem(report.replica);
}

namespace {

// A backup or a dump of a large store may rightly take many minutes. The node itself ends a
// snapshot that was not read for an hour.
constexpr std::chrono::minutes kSnapshotAgeMax{30};

using Problems = std::vector<HealthProblem>;

// Several members may raise one alarm, and several ports may have one certificate.
void AddOnce(HealthProblem problem, Problems& problems) {
  if (std::ranges::count(problems, problem) == 0) {
    problems.push_back(std::move(problem));
  }
}

void AddAll(const Problems& found, Problems& problems) {
  for (const HealthProblem& problem : found) {
    AddOnce(problem, problems);
  }
}

bool IsLogWriteStalled(const ReplicaStatus& status) {
  constexpr std::uint64_t kStalledWriteTicks = 10;  // One election timeout.
  return status.write_overdue_ticks >= kStalledWriteTicks && !status.needs_space;
}

void DiagnoseStorage(const NodeReport& report, Problems& problems) {
  if (report.replica.needs_space) {
    problems.push_back({kDiskFull, "the disk is full",
                        "free up space or grow the volume; the node resumes automatically"});
  } else if (report.disk && report.disk->free_bytes < report.disk->used_bytes / 19) {
    problems.push_back(
        {kDiskFilling, "the disk is over 95% full", "free up space or grow the volume"});
  }
  if (IsLogWriteStalled(report.replica)) {
    problems.push_back({kLogStalled, "a Raft log write is stalled",
                        "check the disk for errors and competing I/O"});
  }
  for (const etcd::Alarm& alarm : report.alarms) {
    const std::string name(alarm.name());
    AddOnce({kEtcdAlarm, "the " + name + " alarm blocks etcd writes",
             alarm.type == etcd::Alarm::Type::kNoSpace
                 ? "run etcdctl compact, defrag and alarm disarm, or raise the quota; if the size "
                   "does not fall, `firn snapshot list` shows who keeps the history; upgrade any "
                   "member of release 0.5.0, because it also counts application data"
                 : "find out why it was raised, then run etcdctl alarm disarm",
             name},
            problems);
  }
  if (std::optional<HealthProblem> repair = RepairProblem(report.replica)) {
    problems.push_back(*std::move(repair));
  } else if (report.incidents.has_repair) {
    problems.push_back({kRepaired,
                        "the node replaced its damaged store in the last hour: " +
                            report.replica.store_repairs.last_damage,
                        "check its disk for faults"});
  }
}

void DiagnoseMembers(const NodeReport& report, Problems& problems) {
  if (std::optional<HealthProblem> problem = DiagnoseArchivingMembers(report)) {
    problems.push_back(*std::move(problem));
  }
  for (const MemberStatus& member : report.replica.members) {
    if (std::optional<HealthProblem> problem =
            ReplicationProblem(member, report.activity.ReplicationOf(member.id))) {
      problems.push_back(*std::move(problem));
    }
  }
}

void DiagnoseRequests(const NodeReport& report, Problems& problems) {
  for (const OperationTotals& kind : report.activity.recent.requests) {
    if (kind.errors >= 10 && kind.errors * 20 >= kind.count) {
      problems.push_back(
          {kRequestsFailing,
           std::to_string(kind.errors) + " of the last " + std::to_string(kind.count) + " " +
               std::string(kind.kind) + " requests failed",
           "check the node's log, and the status codes in `firn_client_calls_total`"});
    }
  }
  for (const LatencyCause& cause : report.slow_because) {
    if (cause.kind != kDiskFull) {  // DiagnoseStorage reports that.
      problems.push_back(ProblemFromSentence(cause.kind, cause.sentence));
    }
  }
}

// " of user "ann" at 10.0.0.7". Empty if the owner is concealed.
std::string OwnerText(const SnapshotOwner& owner) {
  if (owner.user.empty()) {
    return owner.address.empty() ? "" : " of the client at " + owner.address;
  }
  return " of user \"" + Printable(owner.user) + "\"" +
         (owner.address.empty() ? "" : " at " + owner.address);
}

void DiagnoseClients(const NodeReport& report, Problems& problems) {
  if (const std::optional<OpenSnapshot>& oldest = report.oldest_snapshot;
      oldest && oldest->age > kSnapshotAgeMax && oldest->writes_since > 0) {
    problems.push_back({kOldSnapshot,
                        "the " + oldest->purpose + OwnerText(oldest->owner) +
                            " has been open for " + RoundedDuration(oldest->age) +
                            ", and keeps overwritten and deleted data on the disk",
                        "have its owner release it, or run `firn snapshot end " + oldest->id +
                            "`; `firn snapshot list` shows all snapshots and their owners"});
  }
  for (const LimitCount& limit : report.incidents.limits) {
    problems.push_back({kLimitReached,
                        "the limit " + std::string(limit.name) + " was reached in the last minute",
                        std::string(limit.advice)});
  }
}

}  // namespace

std::string WhyNotReady(const NodeReport& report) {
  const std::optional<HealthProblem> problem = ReadinessProblem(report);
  return problem ? problem->reason : "";
}

std::vector<HealthProblem> DiagnoseHealth(const NodeReport& report) {
  Problems problems;
  if (std::optional<HealthProblem> problem = ReadinessProblem(report)) {
    problems.push_back(std::move(*problem));
  }
  // No member talks to a removed node, so what it knows of members, alarms and clocks is outdated.
  if (IsRemoved(report)) {
    return problems;
  }
  DiagnoseStorage(report, problems);
  for (const auto& [port, certificate] : report.certificates) {
    AddAll(DiagnoseCertificate(certificate, report.activity.recent.ended_at), problems);
  }
  if (report.archive) {
    AddAll(DiagnoseArchive(*report.archive, report.incidents), problems);
  }
  DiagnoseMembers(report, problems);
  DiagnoseRequests(report, problems);
  AddAll(DiagnoseClocks(report.replica.clock), problems);
  for (const std::string& risk : report.bootstrap_risks) {
    problems.push_back(ProblemFromSentence(kUnsafeBootstrap, risk));
  }
  DiagnoseClients(report, problems);
  return problems;
}

}  // namespace firn::server
