// SPDX-License-Identifier: Apache-2.0
#include "server/status/member_summary.h"

#include <algorithm>
#include <span>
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

ArchiveSummary SummarizeArchive(const MemberArchiveStatus& archive) {
  const ArchiveHealth& health = archive.health;
  ArchiveSummary summary{.state = health.status.is_stopped   ? "stopped"
                                  : !health.failures.empty() ? "failing"
                                  : !health.proof_age        ? "unproved"
                                  : archive.is_lagging       ? "lagging"
                                                             : "current",
                         .url = archive.url.substr(0, kSummaryReasonBytesMax),
                         .lag_ms = WholeMilliseconds(health.status.lag),
                         .local_bytes = health.status.local_bytes,
                         .cold_bytes = health.status.cold_bytes};
  if (health.proof_age) {
    summary.proof_age_ms = WholeMilliseconds(*health.proof_age);
  }
  return summary;
}

void EncodeSummaryTail(const MemberSummary& summary, std::string& out) {
  for (const auto& [id, progress] : summary.progress) {
    PutVarint(out, progress.lag ? 1 : 0);
  }
  PutVarint(out, summary.archive ? 1 : 0);
  if (const std::optional<ArchiveSummary>& archive = summary.archive) {
    PutString(out, archive->state);
    PutString(out, archive->url);
    PutVarint(out, archive->lag_ms);
    PutVarint(out, archive->proof_age_ms ? *archive->proof_age_ms + 1 : 0);
    PutVarint(out, archive->local_bytes);
    PutVarint(out, archive->cold_bytes);
  }
}

void DecodeSummaryTail(Decoder& in, MemberSummary& summary) {
  for (auto& [id, progress] : summary.progress) {
    if (in.Varint() == 0) {
      progress.lag.reset();
    }
  }
  if (in.Varint() == 0) {
    return;
  }
  ArchiveSummary archive;
  archive.state = in.String();
  archive.url = in.String();
  archive.lag_ms = in.Varint();
  if (const std::uint64_t age = in.Varint(); age > 0) {
    archive.proof_age_ms = age - 1;
  }
  archive.local_bytes = in.Varint();
  archive.cold_bytes = in.Varint();
  summary.archive = std::move(archive);
}

}  // namespace

ShownProblem Show(const HealthProblem& problem) {
  return {std::string(problem.state()), problem.reason, problem.next_step};
}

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
  if (report.archive) {
    summary.archive = SummarizeArchive(*report.archive);
  }
  for (const OperationTotals& kind : recent.requests) {
    summary.requests += kind.count;
  }
  for (const HealthProblem& problem : DiagnoseHealth(report)) {
    if (!IsAboutPeer(problem.kind)) {
      summary.problems.push_back(Show(problem));
    }
  }
  if (raft.role == RaftRole::kLeader) {
    // The members' progress dates from the last tick, so the commit index may be ahead of them all.
    LogIndex commit{};
    for (const MemberStatus& member : report.replica.members) {
      commit = std::max(commit, std::min(member.match, raft.hard.commit));
    }
    for (const MemberStatus& member : report.replica.members) {
      MemberProgress& progress = summary.progress[member.id];
      progress.replication = report.activity.ReplicationOf(member.id);
      if (member.gets_snapshot || member.match != LogIndex{}) {
        progress.lag = LagOf(member, commit);
      }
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
  const std::size_t problems = std::min(summary.problems.size(), kSummaryProblemsMax);
  PutVarint(out, problems);
  for (const ShownProblem& problem : std::span(summary.problems).first(problems)) {
    PutString(out, problem.state);
    PutString(out, problem.reason.substr(0, kSummaryReasonBytesMax));
    PutString(out, problem.next_step);
  }
  PutVarint(out, summary.progress.size());
  for (const auto& [id, progress] : summary.progress) {
    PutVarint(out, id.value);
    PutLittle(out, static_cast<std::uint8_t>(progress.replication));
    PutVarint(out, progress.lag.value_or(0));
  }
  EncodeSummaryTail(summary, out);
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
    ShownProblem problem{std::string(in.String()), std::string(in.String()),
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
  DecodeSummaryTail(in, summary);
  if (!in.ok()) {
    return Error{ErrorCode::kCorruption, "malformed member summary"};
  }
  return summary;
}

}  // namespace firn::server
