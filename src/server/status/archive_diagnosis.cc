// SPDX-License-Identifier: Apache-2.0
#include "server/status/archive_diagnosis.h"

#include <chrono>
#include <string>

namespace firn::server {
namespace {

using enum ProblemKind;

constexpr std::chrono::hours kProofAgeMax{3};  // The writer runs a proof every hour.
constexpr const char* kStopOtherWriter =
    "stop the other process that runs with this member's data, then restart this one; a single "
    "node needs --archive-take-over once";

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

void DiagnoseProgress(const MemberArchiveStatus& archive, std::vector<HealthProblem>& problems) {
  const ArchiveHealth& health = archive.health;
  if (const auto age = health.proof_age.value_or(health.status.lag); age > kProofAgeMax) {
    problems.push_back({kArchiveUnproved,
                        "the archive has not been proved restorable for " + RoundedDuration(age),
                        "take a backup, because a restore may fail; then check the object store"});
  } else if (!health.proof_age && health.failures.empty()) {
    problems.push_back({kArchiveLagging, "the archive has not been proved restorable yet",
                        "wait for the first upload and check; `firn status` shows the lag"});
    return;
  }
  if (archive.is_lagging) {
    problems.push_back({kArchiveLagging, "the archive is more than a minute behind",
                        "check this node's connections to the object store and to the leader"});
  }
}

}  // namespace

std::vector<HealthProblem> DiagnoseArchive(const MemberArchiveStatus& archive,
                                           const RecentIncidents& recent) {
  const ArchiveHealth& health = archive.health;
  std::vector<HealthProblem> problems;
  if (health.status.is_stopped) {
    problems.push_back(
        {kArchiveStopped, "another writer has taken the archive over", kStopOtherWriter});
  }
  for (const auto& [duty, error] : health.failures) {
    problems.push_back(
        {.kind = kArchiveFailing,
         .reason = "archiving fails: " + error.context,
         .next_step = health.status.is_stopped ? kStopOtherWriter : AdviceFor(duty, error),
         .subject = std::string(Describe(duty)),
         .error = error.context});
  }
  DiagnoseProgress(archive, problems);
  if (!health.limit_warning.empty()) {
    problems.push_back(ProblemFromSentence(kArchiveOverLimit, health.limit_warning));
  }
  if (recent.has_archive_gap) {
    problems.push_back({kArchiveGap,
                        "the archive's history got a gap in the last hour" +
                            (health.last_gap.empty() ? "" : ": " + health.last_gap),
                        "`firn archive list` shows which moments can be restored; if the backlog "
                        "was full, raise the setting archive-backlog"});
  }
  if (recent.has_archive_loss) {
    problems.push_back({kArchiveLostObjects,
                        "objects of the archive were found missing or damaged in the last hour",
                        "check the bucket's lifecycle rules, and run `firn archive verify`"});
  }
  for (const std::string& sentence : archive.DescribeBorrowing()) {
    problems.push_back(ProblemFromSentence(kArchiveBorrowing, sentence));
  }
  return problems;
}

std::optional<HealthProblem> DiagnoseArchivingMembers(const NodeReport& report) {
  // Without a leader, either the archive misses no write, or this node is the one that is cut off.
  if (report.archive || report.replica.raft.leader == NodeId{}) {
    return std::nullopt;
  }
  std::optional<NodeId> stopped;
  for (const MemberStatus& member : report.replica.members) {
    const auto known = report.has_archive.find(member.id);
    const bool is_known = known != report.has_archive.end();
    if (member.id == report.identity.node || (is_known && !known->second)) {
      continue;
    }
    if (report.activity.ReplicationOf(member.id) != Replication::kUnreachable) {
      return std::nullopt;  // It archives, or it may.
    }
    if (is_known) {
      stopped = member.id;
    }
  }
  if (!stopped) {
    return std::nullopt;
  }
  return HealthProblem{
      kArchiveMemberDown, "archiving has stopped: no member with an archive responds",
      "start " + NodeLabel(*stopped) + "; until then a restore lacks all newer writes"};
}

}  // namespace firn::server
