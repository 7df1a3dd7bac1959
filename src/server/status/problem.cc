// SPDX-License-Identifier: Apache-2.0
#include "server/status/problem.h"

#include <algorithm>

namespace firn::server {

// The manual's table of problems is generated from these rows.
ProblemRow DescribeProblem(ProblemKind kind) {
  constexpr std::string_view kCritical = "critical";  // Requests fail, or data is at risk.
  constexpr std::string_view kWarning = "warning";
  using enum ProblemKind;
  switch (kind) {
    case kNodeFailed: return {"node_failed", kCritical, "failed"};
    case kStarting: return {"starting", kWarning, "starting"};
    case kDraining: return {"draining", kWarning, "draining"};
    case kNotAMember: return {"not_a_member", kCritical, "unavailable"};
    case kNoLeader: return {"no_leader", kCritical, "no_quorum"};
    case kCannotCommit: return {"cannot_commit", kCritical, "unavailable"};
    case kDiskFull: return {"disk_full", kCritical};
    case kDiskFilling: return {"disk_filling", kWarning};
    case kOutOfDescriptors: return {"out_of_descriptors", kCritical};
    case kLogStalled: return {"log_stalled", kWarning};
    case kEtcdAlarm: return {"etcd_alarm", kCritical};
    case kDamaged: return {"damaged", kCritical};
    case kRepaired: return {"repaired", kWarning};
    case kCertificateExpired: return {"certificate_expired", kCritical};
    case kCertificateExpiring: return {"certificate_expiring", kWarning};
    case kCertificateRejected: return {"certificate_rejected", kWarning};
    case kArchiveStopped: return {"archive_stopped", kCritical};
    case kArchiveMemberDown: return {"archive_member_down", kCritical};
    case kArchiveFailing: return {"archive_failing", kWarning};
    case kArchiveUnproved: return {"archive_unproved", kCritical};
    case kArchiveLagging: return {"archive_lagging", kWarning};
    case kArchiveOverLimit: return {"archive_over_limit", kWarning};
    case kArchiveGap: return {"archive_gap", kWarning};
    case kArchiveLostObjects: return {"archive_lost_objects", kWarning};
    case kArchiveBorrowing: return {"archive_borrowing", kWarning};
    case kMemberDown: return {"member_down", kWarning};
    case kMemberCatchingUp: return {"member_catching_up", kWarning};
    case kMemberLagging: return {"member_lagging", kWarning};
    case kRequestsFailing: return {"requests_failing", kWarning};
    case kSlowDisk: return {"slow_disk", kWarning};
    case kWriteStalls: return {"write_stalls", kWarning};
    case kSlowRequests: return {"slow_requests", kWarning};
    case kClockWrong: return {"clock_wrong", kWarning};
    case kClocksDisagree: return {"clocks_disagree", kWarning};
    case kUnsafeBootstrap: return {"unsafe_bootstrap", kWarning};
    case kOldSnapshot: return {"old_snapshot", kWarning};
    case kLimitReached: return {"limit_reached", kWarning};
    case kCount: break;
  }
  return {};
}

HealthProblem ProblemFromSentence(ProblemKind kind, const std::string& sentence) {
  const std::size_t end = std::min(sentence.find_last_of(":;"), sentence.size());
  return {kind, sentence.substr(0, end), sentence.substr(std::min(end + 2, sentence.size()))};
}

}  // namespace firn::server
