// SPDX-License-Identifier: Apache-2.0

#include "server/status/status_page.h"

#include "db/engine.h"
#include "server/status/health_diagnosis.h"
#include "server/status/level_spans.h"
#include "server/status/page_json.h"

namespace firn::server {

namespace {

using Json = PageJson;

Json MembersJson(const NodeReport& report) {
  const RaftState& raft = report.replica.raft;
  Json members = Json::array();
  for (const MemberStatus& member : report.replica.members) {
    members.push_back({{"id", member.id.value},
                       {"directory", member.member.directory},
                       {"peer_address", member.member.peer_address},
                       {"client_address", member.member.client_address},
                       {"is_learner", member.is_learner}});
    if (raft.role == RaftRole::kLeader) {
      members.back()["match"] = member.match.value;
      members.back()["is_active"] = member.is_active;
      members.back()["gets_snapshot"] = member.gets_snapshot;
      members.back()["lag"] = LagOf(member, raft.hard.commit);
      if (const auto state = report.activity.members.find(member.id);
          state != report.activity.members.end()) {
        members.back()["replication"] = Name(state->second);
      }
    }
  }
  return members;
}

Json LevelsJson(const std::vector<LevelInfo>& levels, bool with_spans) {
  Json json = Json::array();
  for (const LevelInfo& level : levels) {
    json.push_back(LevelJson(level));
  }
  if (with_spans) {
    const std::vector<std::vector<LevelSpan>> spans = SpansOf(levels);
    for (std::size_t i = 0; i < levels.size(); ++i) {
      Json& list = json[i]["spans"] = Json::array();
      for (const LevelSpan& span : spans[i]) {
        list.push_back(SpanJson(span));
      }
    }
  }
  return json;
}

Json ArchiveJson(const MemberArchiveStatus& archive) {
  const ArchiveStatus& progress = archive.progress;
  return {{"url", archive.url},
          {"name", archive.name},
          {"lag_seconds", Seconds(progress.lag)},
          {"error", progress.error ? Json(progress.error->Describe()) : Json()},
          {"is_stopped", progress.is_stopped},
          {"gaps", progress.gaps},
          {"backlog_bytes", progress.backlog_bytes},
          {"local_bytes", progress.local_bytes},
          {"cold_bytes", progress.cold_bytes}};
}

Json OperationsJson(const std::vector<OperationTotals>& operations) {
  Json json = Json::object();
  for (const OperationTotals& operation : operations) {
    if (operation.count == 0) {
      continue;
    }
    Json& row = json[std::string(operation.kind)];
    row = {{"count", operation.count}, {"errors", operation.errors}};
    if (operation.latency.count() > 0) {
      row["p50_us"] = operation.latency.Quantile(0.5);
      row["p99_us"] = operation.latency.Quantile(0.99);
    }
  }
  return json;
}

Json ActivityJson(const ActivitySample& sample) {
  return {{"seconds", Seconds(sample.time)},
          {"requests", OperationsJson(sample.requests)},
          {"stages", OperationsJson(sample.stages)},
          {"stall_seconds",
           {{"memtables", Seconds(sample.stalls[0])},
            {"level0", Seconds(sample.stalls[1])},
            {"debt", Seconds(sample.stalls[2])}}},
          {"written_bytes", sample.written_bytes},
          {"cpu_seconds", Seconds(sample.cpu_time)},
          {"resident_bytes", sample.resident_bytes},
          {"end_unix_ms", sample.ended_at.count()}};
}

}  // namespace

std::string RenderStatus(const NodeReport& report, bool with_charts) {
  const ReplicaStatus& replica = report.replica;
  const Statistics& engine = report.engine;
  const Json delays = {
      {{"cause", "flushes are behind"}, {"seconds", Seconds(engine.delay_memtables)}},
      {{"cause", "level 0 is behind"}, {"seconds", Seconds(engine.delay_level0)}},
      {{"cause", "deeper levels are behind"}, {"seconds", Seconds(engine.delay_debt)}}};
  std::string causes;
  for (const std::string& cause : report.slow_because) {
    causes += (causes.empty() ? "" : "; ") + cause;
  }
  const std::string reason = WhyNotReady(report);
  Json status = {{"version", report.version},
                 {"cluster", FormatId(report.identity.cluster)},
                 {"node", report.identity.node.value},
                 {"directory", FormatId(report.identity.directory)},
                 {"durability", report.durability},
                 {"uptime_seconds", report.uptime.count()},
                 {"is_ready", reason.empty()},
                 {"reason", reason},
                 {"slow_because", causes},
                 {"role", Name(replica.raft.role)},
                 {"term", replica.raft.hard.term.value},
                 {"leader", replica.raft.leader.value},
                 {"commit", replica.raft.hard.commit.value},
                 {"durable", replica.durable.value},
                 {"applied", replica.applied.value},
                 {"checksum", FormatId(replica.checksum)},
                 {"waiting_bytes", replica.waiting_bytes},
                 {"failure", replica.failure ? Json(replica.failure->Describe()) : Json()},
                 {"members", MembersJson(report)},
                 {"levels", LevelsJson(report.levels, with_charts)},
                 {"written_bytes", engine.user_bytes},
                 {"delays", delays},
                 {"write_amplification", engine.WriteAmplification()},
                 {"read_amplification", engine.ReadAmplification()},
                 {"memtable_bytes", engine.memtable_bytes},
                 {"disk", nullptr},
                 {"archive", report.archive ? ArchiveJson(*report.archive) : Json()},
                 {"health", HealthJson(DiagnoseHealth(report))},
                 {"recent", ActivityJson(report.activity.recent)}};
  if (report.disk) {
    status["disk"] = {{"used_bytes", report.disk->used_bytes},
                      {"free_bytes", report.disk->free_bytes}};
  }
  if (with_charts) {
    Json& history = status["history"] = Json::array();
    for (const auto& step : report.activity.history) {
      history.push_back(ActivityJson(*step));
    }
  }
  return PageText(status, with_charts ? -1 : 2);
}

}  // namespace firn::server
