// SPDX-License-Identifier: Apache-2.0
#include "server/status/cluster_page.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "server/status/health_diagnosis.h"
#include "server/status/page_json.h"

namespace firn::server {
namespace {

// One member, from this node's connections, its own summary and that of the leader.
struct MemberView {
  const MemberStatus& member;
  const MemberSummary* last = nullptr;     // Possibly outdated.
  const MemberSummary* current = nullptr;  // Null unless the member has just responded.
  Replication replication = Replication::kCurrent;
  std::optional<std::uint64_t> lag{};

  bool is_down() const { return replication == Replication::kUnreachable && current == nullptr; }
};

std::vector<MemberView> ViewsOf(const ClusterReport& report, const MemberSummary& own) {
  std::vector<MemberView> views;
  const MemberSummary* leader = nullptr;
  for (const MemberStatus& member : report.node.replica.members) {
    MemberView view{.member = member, .replication = report.node.activity.ReplicationOf(member.id)};
    if (member.id == report.node.identity.node) {
      view.last = view.current = &own;
    } else if (const auto other = report.others.find(member.id); other != report.others.end()) {
      view.last = &other->second.summary;
      const bool is_up = other->second.is_fresh && view.replication != Replication::kUnreachable;
      view.current = is_up ? view.last : nullptr;
    }
    leader = member.id == report.node.replica.raft.leader ? view.current : leader;
    views.push_back(view);
  }
  for (MemberView& view : views) {
    if (leader != nullptr && leader->progress.contains(view.member.id)) {
      const MemberProgress& progress = leader->progress.at(view.member.id);
      view.replication = std::max(view.replication, progress.replication);
      view.lag = progress.lag;
    }
  }
  return views;
}

std::string StateOf(const MemberView& view) {
  const bool has_problems = view.current != nullptr && !view.current->problems.empty();
  if (has_problems && view.replication != Replication::kSnapshot) {
    return view.current->problems.front().state;
  }
  if (view.replication != Replication::kCurrent) {
    return std::string(Name(view.replication));
  }
  return view.current != nullptr && !view.current->version.empty() ? "healthy" : "connected";
}

// Only this node's own Raft state names the leader, so that there are never two.
const char* RoleOf(const MemberView& view, NodeId leader) {
  if (view.member.is_learner) {
    return "learner";
  }
  if (view.is_down()) {
    return "voter";
  }
  if (leader != NodeId{}) {
    return view.member.id == leader ? "leader" : "follower";
  }
  return view.current != nullptr && view.current->role.ends_with("candidate") ? "candidate"
                                                                              : "voter";
}

JsonValue TextOrNull(const std::string& text) {
  return text.empty() ? JsonValue() : JsonValue(text);
}

// Only the URL outlasts a summary.
JsonValue MemberArchiveJson(const MemberView& view) {
  if (view.last == nullptr || !view.last->archive) {
    return {};
  }
  const ArchiveSummary& archive = *view.last->archive;
  JsonObject json = {{"url", TextOrNull(archive.url)},
                     {"state", view.current != nullptr ? archive.state
                               : view.is_down()        ? "unreachable"
                                                       : "connected"}};
  if (view.current != nullptr) {
    const auto seconds = [](std::uint64_t ms) {
      return JsonValue(static_cast<double>(ms) / 1'000);
    };
    json.Add("lag_seconds", seconds(archive.lag_ms));
    json.Add("proof_age_seconds",
             archive.proof_age_ms ? seconds(*archive.proof_age_ms) : JsonValue());
    json.Add("local_bytes", archive.local_bytes);
    json.Add("cold_bytes", archive.cold_bytes);
  }
  return json;
}

JsonObject MemberJson(const MemberView& view, NodeId leader) {
  const MemberSummary unknown;
  const MemberSummary& last = view.last != nullptr ? *view.last : unknown;
  JsonObject json = {{"id", std::to_string(view.member.id.value)},
                     {"name", TextOrNull(last.name.empty() ? view.member.member.name : last.name)},
                     {"role", RoleOf(view, leader)},
                     {"state", StateOf(view)},
                     {"lag", view.lag ? JsonValue(*view.lag) : JsonValue()},
                     {"client_address", view.member.member.client_address},
                     {"url", TextOrNull(last.page_url)},
                     {"version", TextOrNull(last.version)},
                     {"archive", MemberArchiveJson(view)},
                     {"is_older", view.last != nullptr && last.version.empty()}};
  if (view.current != nullptr) {
    json.Add("applied", last.applied);
  }
  if (view.current != nullptr && last.window_ms > 0) {
    const auto window = static_cast<double>(last.window_ms);
    json.Add("uptime_seconds", last.uptime_seconds);
    json.Add("requests_per_second", 1'000 * static_cast<double>(last.requests) / window);
    json.Add("cpu_cores", static_cast<double>(last.cpu_ms) / window);
    json.Add("resident_bytes", last.resident_bytes);
  }
  return json;
}

// This node's problems come first. Those of the others only degrade its verdict.
std::vector<ShownProblem> ClusterProblems(NodeReport node, const std::vector<MemberView>& views,
                                          const MemberSummary& own) {
  for (const MemberView& view : views) {  // A follower's page also shows what the leader sees.
    node.activity.members[view.member.id] = view.replication;
  }
  std::vector<ShownProblem> problems;
  for (const HealthProblem& problem : DiagnoseHealth(node)) {
    problems.push_back(Show(problem));
  }
  for (const MemberView& view : views) {
    if (view.current == nullptr || view.current == &own) {
      continue;
    }
    for (const ShownProblem& problem : view.current->problems) {
      const bool is_shared =
          problem.state == "no_quorum" && std::ranges::count(own.problems, problem) > 0;
      if (!is_shared) {
        problems.push_back({"degraded", NodeLabel(view.member.id) + " reports: " + problem.reason,
                            problem.next_step});
      }
    }
  }
  return problems;
}

}  // namespace

std::string RenderCluster(const ClusterReport& report) {
  const NodeReport& node = report.node;
  const NodeId leader = node.replica.raft.leader;
  const MemberSummary own = SummarizeMember(node);
  const std::vector<MemberView> views = ViewsOf(report, own);
  JsonArray members;
  for (const MemberView& view : views) {
    members.Append(MemberJson(view, leader));
  }
  JsonArray events;
  for (const NodeEvent& event : report.events) {
    events.Append(JsonObject{{"unix_ms", event.unix_time.count()},
                             {"kind", event.kind},
                             {"is_problem", event.is_problem},
                             {"text", event.text}});
  }
  const auto id_or_null = [](NodeId id) {
    return id == NodeId{} ? JsonValue() : JsonValue(std::to_string(id.value));
  };
  return PageText({{"cluster", FormatId(node.identity.cluster)},
                   {"node", id_or_null(node.identity.node)},
                   {"leader", id_or_null(leader)},
                   {"level", node.cluster_level},
                   {"supported_level", kClusterLevel},
                   {"health", HealthJson(ClusterProblems(node, views, own))},
                   {"members", members},
                   {"events", events}});
}

}  // namespace firn::server
