// SPDX-License-Identifier: Apache-2.0
#include "server/status/member_summary.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"

namespace firn::server {
namespace {

// These keep a summary far below the size limit of a peer call.
constexpr std::size_t kSummaryProblemsMax = 8;
constexpr std::size_t kSummaryReasonBytesMax = 1'000;

std::uint64_t WholeMilliseconds(std::chrono::nanoseconds duration) {
  return static_cast<std::uint64_t>(duration / std::chrono::milliseconds(1));
}

}  // namespace

MemberSummary SummarizeMember(const NodeReport& report) {
  const ActivitySample& recent = report.activity.recent;
  const RaftState& raft = report.replica.raft;
  MemberSummary summary{.version = report.version,
                        .name = report.name,
                        .page_url = report.page_url,
                        .role = std::string(Name(raft.role)),
                        .applied = report.replica.applied.value,
                        .uptime_seconds = static_cast<std::uint64_t>(report.uptime.count()),
                        .resident_bytes = recent.resident_bytes,
                        .window_ms = WholeMilliseconds(recent.time),
                        .cpu_ms = WholeMilliseconds(recent.cpu_time)};
  for (const OperationTotals& kind : recent.requests) {
    summary.requests += kind.count;
  }
  for (HealthProblem& problem : DiagnoseHealth(report)) {
    if (!problem.is_about_peer && summary.problems.size() < kSummaryProblemsMax) {
      problem.reason.resize(std::min(problem.reason.size(), kSummaryReasonBytesMax));
      summary.problems.push_back(std::move(problem));
    }
  }
  if (raft.role == RaftRole::kLeader) {
    // The members' progress dates from the last tick, so the commit index may be ahead of them all.
    LogIndex commit{};
    for (const MemberStatus& member : report.replica.members) {
      commit = std::max(commit, std::min(member.match, raft.hard.commit));
    }
    for (const MemberStatus& member : report.replica.members) {
      summary.progress[member.id] = {report.activity.ReplicationOf(member.id),
                                     LagOf(member, commit)};
    }
  }
  return summary;
}

std::string Encode(const MemberSummary& summary) {
  std::string out;
  for (const std::string& text : {summary.version, summary.name, summary.page_url, summary.role}) {
    PutString(out, text);
  }
  for (const std::uint64_t number :
       {summary.applied, summary.uptime_seconds, summary.resident_bytes, summary.window_ms,
        summary.cpu_ms, summary.requests}) {
    PutVarint(out, number);
  }
  PutVarint(out, summary.problems.size());
  for (const HealthProblem& problem : summary.problems) {
    PutString(out, problem.state);
    PutString(out, problem.reason);
    PutString(out, problem.next_step);
  }
  PutVarint(out, summary.progress.size());
  for (const auto& [id, progress] : summary.progress) {
    PutVarint(out, id.value);
    PutLittle(out, static_cast<std::uint8_t>(progress.replication));
    PutVarint(out, progress.lag);
  }
  return out;
}

Result<MemberSummary> DecodeMemberSummary(std::string_view bytes) {
  Decoder in(bytes);
  MemberSummary summary;
  for (std::string* text : {&summary.version, &summary.name, &summary.page_url, &summary.role}) {
    *text = in.String();
  }
  for (std::uint64_t* number : {&summary.applied, &summary.uptime_seconds, &summary.resident_bytes,
                                &summary.window_ms, &summary.cpu_ms, &summary.requests}) {
    *number = in.Varint();
  }
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    HealthProblem problem{std::string(in.String()), std::string(in.String()),
                          std::string(in.String())};
    if (summary.problems.size() < kSummaryProblemsMax) {
      summary.problems.push_back(std::move(problem));
    }
  }
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    MemberProgress& progress = summary.progress[{in.Varint()}];
    // A state that a later release adds is some kind of lag.
    const auto state = static_cast<Replication>(in.Little<std::uint8_t>());
    progress.replication = state <= Replication::kUnreachable ? state : Replication::kLagging;
    progress.lag = in.Varint();
  }
  if (!in.ok()) {
    return Error{ErrorCode::kCorruption, "malformed member summary"};
  }
  return summary;
}

}  // namespace firn::server
