// SPDX-License-Identifier: Apache-2.0
//
// The one list of the problems that a node can report. DiagnoseHealth finds them, and `firn
// status`, the gauge firn_problem and the live page show what it has found.
//
// To add a kind, give it a row in problem.cc, a rule in docs/monitoring/alerts.yml, and a meaning
// in docs/reference/health.md. Tests fail until it has all three.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace firn::server {

enum class ProblemKind : std::uint8_t {
  kNodeFailed,
  kStarting,
  kDraining,
  kNotAMember,
  kNoLeader,
  kCannotCommit,
  kDiskFull,
  kDiskFilling,
  kOutOfDescriptors,
  kLogStalled,
  kEtcdAlarm,
  kDamaged,
  kRepaired,
  kCertificateExpired,
  kCertificateExpiring,
  kCertificateRejected,
  kArchiveStopped,
  kArchiveMemberDown,
  kArchiveFailing,
  kArchiveUnproved,
  kArchiveLagging,
  kArchiveOverLimit,
  kArchiveGap,
  kArchiveLostObjects,
  kArchiveBorrowing,
  kMemberDown,
  kMemberCatchingUp,
  kMemberLagging,
  kRequestsFailing,
  kSlowDisk,
  kWriteStalls,
  kSlowRequests,
  kClockWrong,
  kClocksDisagree,
  kUnsafeBootstrap,
  kOldSnapshot,
  kLimitReached,
  kCount,
};

struct ProblemRow {
  std::string_view name;      // The metric's label, which never changes.
  std::string_view severity;  // That of its alert: "critical" or "warning".
  // The node's verdict if this is its most urgent problem. Only a "degraded" node is ready.
  std::string_view state = "degraded";
};
ProblemRow DescribeProblem(ProblemKind kind);

struct HealthProblem {
  ProblemKind kind;
  std::string reason{};
  std::string next_step{};
  // Tells apart the problems of one kind, and stays the same while a problem lasts: a member, an
  // alarm, a clock or a duty of the archive.
  std::string subject{};
  std::string error{};  // The error that `reason` quotes, if an event quotes it too.

  std::string_view state() const { return DescribeProblem(kind).state; }
  friend bool operator==(const HealthProblem&, const HealthProblem&) = default;
};

// Splits a sentence whose last clause, after a colon or a semicolon, is the next step.
HealthProblem ProblemFromSentence(ProblemKind kind, const std::string& sentence);

// Who reads the problems. While users are disabled, every admitted caller is an administrator.
enum class Audience : std::uint8_t {
  kAnonymous,
  kUser,           // Also sees the archive's URL and errors.
  kAdministrator,  // Also sees the owners of snapshots.
};

}  // namespace firn::server
