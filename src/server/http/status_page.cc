// SPDX-License-Identifier: Apache-2.0
#include <algorithm>

#include "base/json_writer.h"
#include "server/http/node_report.h"

namespace firn::server {
namespace {

void WriteMember(JsonWriter& json, const MemberStatus& member, bool is_leaders_view) {
  json.BeginObject();
  json.Integer("id", member.id.value);
  json.Text("directory", member.member.directory);
  json.Text("peer_address", member.member.peer_address);
  json.Text("client_address", member.member.client_address);
  json.Boolean("is_learner", member.is_learner);
  if (is_leaders_view) {
    json.Integer("match", member.match.value);
    json.Boolean("is_active", member.is_active);
    json.Boolean("gets_snapshot", member.gets_snapshot);
  }
  json.EndObject();
}

void WriteRaft(JsonWriter& json, const ReplicaStatus& replica) {
  json.Text("role", Name(replica.raft.role));
  json.Integer("term", replica.raft.hard.term.value);
  json.Integer("leader", replica.raft.leader.value);
  json.Integer("commit", replica.raft.hard.commit.value);
  json.Integer("durable", replica.durable.value);
  json.Integer("applied", replica.applied.value);
  json.Text("checksum", FormatId(replica.checksum));
  json.Integer("waiting_bytes", replica.waiting_bytes);
  if (replica.failure) {
    json.Text("failure", replica.failure->Describe());
  } else {
    json.Null("failure");
  }
  json.BeginArray("members");
  for (const MemberStatus& member : replica.members) {
    WriteMember(json, member, replica.raft.role == RaftRole::kLeader);
  }
  json.EndArray();
}

void WriteLevels(JsonWriter& json, const std::vector<LevelInfo>& levels) {
  json.BeginArray("levels");
  for (const LevelInfo& level : levels) {
    json.BeginObject();
    json.SignedInteger("level", level.level);
    json.Integer("tables", level.tables.size());
    json.Integer("total_bytes", level.total_bytes);
    json.Integer("max_bytes", level.max_bytes);
    json.EndObject();
  }
  json.EndArray();
}

void WriteDelays(JsonWriter& json, const Statistics& engine) {
  const std::pair<const char*, std::chrono::nanoseconds> delays[] = {
      {"flushes are behind", engine.delay_memtables},
      {"level 0 is behind", engine.delay_level0},
      {"deeper levels are behind", engine.delay_debt}};
  json.BeginArray("delays");
  for (const auto& [cause, time] : delays) {
    json.BeginObject();
    json.Text("cause", cause);
    json.Real("seconds", std::chrono::duration<double>(time).count());
    json.EndObject();
  }
  json.EndArray();
}

}  // namespace

std::string WhyNotReady(const NodeReport& report) {
  if (report.replica.failure) {
    return "the node has stopped taking part: " + report.replica.failure->Describe();
  }
  if (!report.awaits.empty()) {
    return report.awaits;
  }
  const auto is_this = [&](const MemberStatus& member) {
    return member.id == report.identity.node;
  };
  if (const auto& members = report.replica.members;
      report.was_removed || (!members.empty() && std::ranges::none_of(members, is_this))) {
    return "the node was removed from its cluster: delete its data, and start it with --join";
  }
  if (!report.claimed_by.empty()) {
    return report.claimed_by + " takes this node for a member of its own; see its log";
  }
  if (report.is_draining) {
    return "the node is draining";
  }
  if (report.replica.raft.leader == NodeId{}) {
    return "no leader is known";
  }
  if (report.replica.is_catching_up) {
    return "the node is catching up with its cluster";
  }
  return {};
}

std::string RenderStatus(const NodeReport& report) {
  std::string text;
  JsonWriter json(text);
  json.BeginObject();
  json.Text("version", report.version);
  json.Text("cluster", FormatId(report.identity.cluster));
  json.Integer("node", report.identity.node.value);
  json.Text("directory", FormatId(report.identity.directory));
  json.Text("durability", report.durability);
  json.SignedInteger("uptime_seconds", report.uptime.count());
  const std::string reason = WhyNotReady(report);
  json.Boolean("is_ready", reason.empty());
  json.Text("reason", reason);
  std::string causes;
  for (const std::string& cause : report.slow_because) {
    causes += (causes.empty() ? "" : "; ") + cause;
  }
  json.Text("slow_because", causes);
  WriteRaft(json, report.replica);
  WriteLevels(json, report.levels);
  json.Integer("written_bytes", report.engine.user_bytes);
  WriteDelays(json, report.engine);
  json.Real("write_amplification", report.engine.WriteAmplification());
  json.Real("read_amplification", report.engine.ReadAmplification());
  json.EndObject();
  text += '\n';
  return text;
}

}  // namespace firn::server
