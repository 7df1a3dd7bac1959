// SPDX-License-Identifier: Apache-2.0
//
// `firn status` asks every member for its state and its problems.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/common/json_output.h"
#include "cli/common/text_table.h"
#include "cli/store/client_command.h"
#include "cli/store/member_status.h"

namespace firn::cli {

namespace {

std::string RoleName(v1::Role role) {
  switch (role) {
    case v1::ROLE_FOLLOWER: return "follower";
    case v1::ROLE_CANDIDATE: return "candidate";
    case v1::ROLE_LEADER: return "leader";
    case v1::ROLE_LEARNER: return "learner";
    default: return "unknown";
  }
}

std::string Uptime(std::uint64_t uptime_ms) {
  const std::uint64_t seconds = uptime_ms / 1000;
  if (seconds < 60) {
    return std::to_string(seconds) + "s";
  }
  if (seconds < 3600) {
    return std::to_string(seconds / 60) + "m" + std::to_string(seconds % 60) + "s";
  }
  return std::to_string(seconds / 3600) + "h" + std::to_string(seconds / 60 % 60) + "m";
}

struct NodeStatus {
  std::uint64_t node = 0;
  std::string address;
  client::Reply<v1::GetStatusResponse> status;
};

using StatusByEndpoint = std::map<std::string, client::Reply<v1::GetStatusResponse>>;

v1::GetStatusRequest RequestWithProblems() {
  v1::GetStatusRequest request;
  request.set_with_problems(true);
  return request;
}

bool ComparesEndpoints(const ClientContext& context) {
  return context.client_options.endpoints.size() > 1 && context.options.endpoint.empty();
}

// Asks the endpoints that no member advertises, such as mapped ports.
StatusByEndpoint QueryAliases(const ClientContext& context, const v1::GetStatusResponse& first) {
  StatusByEndpoint aliases;
  for (const std::string& endpoint : context.client_options.endpoints) {
    const auto advertises = [&](const v1::Member& each) {
      return each.client_address() == endpoint;
    };
    if (ComparesEndpoints(context) && std::ranges::none_of(first.members(), advertises)) {
      aliases.emplace(endpoint,
                      context.client->Call(RequestWithProblems(),
                                           {.timeout = kStatusTimeout, .endpoint = endpoint}));
    }
  }
  return aliases;
}

// A member's own address may be unreachable from here, so it is asked only if the user has named
// it, or if the member has answered at no other.
client::Reply<v1::GetStatusResponse> QueryMember(const ClientContext& context,
                                                 std::uint64_t cluster, const v1::Member& member,
                                                 const StatusByEndpoint& aliases) {
  const bool is_named =
      std::ranges::count(context.client_options.endpoints, member.client_address()) > 0;
  for (const auto& [endpoint, status] : aliases) {
    if (!is_named && status && status->cluster_id() == cluster &&
        status->node_id() == member.node_id()) {
      return status;
    }
  }
  return context.client->Call(RequestWithProblems(),
                              {.timeout = kStatusTimeout, .endpoint = member.client_address()});
}

// Returns the status of every member listed in `first`, sorted by id.
std::vector<NodeStatus> QueryMembers(const ClientContext& context,
                                     const v1::GetStatusResponse& first,
                                     const StatusByEndpoint& aliases) {
  std::vector<NodeStatus> nodes;
  for (const v1::Member& member : first.members()) {
    if (member.directory_id().empty() && member.client_address().empty()) {  // Not started yet.
      continue;
    }
    if (member.node_id() == first.node_id()) {
      nodes.push_back({member.node_id(), member.client_address(), first});
      continue;
    }
    nodes.push_back({member.node_id(), member.client_address(),
                     QueryMember(context, first.cluster_id(), member, aliases)});
  }
  std::sort(nodes.begin(), nodes.end(),
            [](const NodeStatus& a, const NodeStatus& b) { return a.node < b.node; });
  return nodes;
}

// The endpoints that answer as members, by cluster.
using ClusterEndpoints = std::map<std::uint64_t, std::vector<std::string>>;

Error DifferentClusters(const ClusterEndpoints& clusters) {
  std::string text = "the endpoints belong to different clusters: ";
  for (const auto& [cluster, endpoints] : clusters) {
    for (const std::string& endpoint : endpoints) {
      text += endpoint + (&endpoint == &endpoints.back() ? "" : ", ");
    }
    text += " to " + ClusterName(cluster) + "; ";
  }
  return {ErrorCode::kConflict,
          text + "correct --endpoints, or stop the nodes of the cluster with the wrong data"};
}

// The copy of a cluster's only member keeps the cluster's id, so the nodes' ids are compared too.
Result<void> CheckEndpoints(const ClientContext& context, const std::vector<NodeStatus>& nodes,
                            const StatusByEndpoint& aliases) {
  if (!ComparesEndpoints(context)) {
    return {};
  }
  ClusterEndpoints clusters;
  std::map<std::uint64_t, std::string> peer_addresses;
  Result<void> copies;
  for (const std::string& endpoint : context.client_options.endpoints) {
    const auto known = std::ranges::find(nodes, endpoint, &NodeStatus::address);
    const client::Reply<v1::GetStatusResponse>& status =
        known != nodes.end() ? known->status : aliases.at(endpoint);
    if (!status || status->cluster_id() == 0) {
      continue;
    }
    clusters[status->cluster_id()].push_back(endpoint);
    if (const std::string& first =
            peer_addresses.try_emplace(status->node_id(), status->peer_address()).first->second;
        first != status->peer_address()) {
      copies = Error{ErrorCode::kConflict,
                     NodeName(status->node_id()) + " runs twice, with the peer addresses " + first +
                         " and " + status->peer_address() +
                         ": correct --endpoints, or stop the node on the copied disk"};
    }
  }
  return clusters.size() > 1 ? DifferentClusters(clusters) : copies;
}

// A member is not reachable if another node answers at its address, as behind a load balancer.
void DiscardStrangers(std::uint64_t cluster, std::vector<NodeStatus>& nodes) {
  for (NodeStatus& node : nodes) {
    if (!node.status || node.status->cluster_id() == 0) {
      continue;
    }
    if (node.status->cluster_id() != cluster) {
      node.status = client::Failure{
          client::FailureKind::kUnavailable,
          node.address + " belongs to cluster " + ClusterName(node.status->cluster_id())};
    } else if (node.status->node_id() != node.node) {
      node.status = client::Failure{client::FailureKind::kUnavailable,
                                    node.address + " leads to " + NodeName(node.status->node_id())};
    }
  }
}

TextRow RowOf(const NodeStatus& node) {
  TextRow row{std::to_string(node.node), node.address};
  if (!node.status) {
    row.insert(row.end(), {"unreachable", "", "", "", "", ""});
    return row;
  }
  const v1::GetStatusResponse& status = *node.status;
  row.insert(row.end(), {status.failure().empty() ? RoleName(status.role()) : "stopped",
                         std::to_string(status.term()), std::to_string(status.commit_index()),
                         std::to_string(status.applied_index()),
                         std::to_string(status.durable_index()), Uptime(status.uptime_ms())});
  return row;
}

JsonArray ToJson(const v1::ProblemList& list) {
  JsonArray json;
  for (const v1::Problem& problem : list.problems()) {
    json.Append(JsonObject{{"name", problem.name()},
                           {"severity", problem.severity()},
                           {"reason", problem.reason()},
                           {"next_step", problem.next_step()}});
  }
  return json;
}

JsonObject ToJson(const NodeStatus& node) {
  JsonObject json{
      {"node_id", node.node}, {"address", node.address}, {"reachable", node.status.has_value()}};
  if (!node.status) {
    json.Add("error", node.status.error().Describe());
    return json;
  }
  const v1::GetStatusResponse& status = *node.status;
  json.Add("role", RoleName(status.role()));
  json.Add("term", status.term());
  json.Add("leader_id", status.leader_id());
  json.Add("commit_index", status.commit_index());
  json.Add("applied_index", status.applied_index());
  json.Add("durable_index", status.durable_index());
  json.Add("durability", status.durability());
  json.Add("version", status.version());
  if (status.has_cluster_level()) {
    json.Add("supported_level", status.supported_level());
    json.Add("cluster_level", status.cluster_level().level());
  }
  json.Add("uptime_ms", status.uptime_ms());
  json.Add("failure", status.failure());
  if (const v1::Archive& archive = status.archive(); status.has_archive()) {
    JsonObject failures;
    for (const v1::ArchiveFailure& failure : archive.failures()) {
      failures.Add(failure.duty(), failure.error());
    }
    json.Add("archive",
             JsonObject{{"url", archive.url()},
                        {"name", archive.name()},
                        {"lag_ms", archive.lag_ms()},
                        {"error", archive.error()},
                        {"stopped", archive.is_stopped()},
                        {"local_bytes", archive.local_bytes()},
                        {"cold_bytes", archive.cold_bytes()},
                        {"failures", std::move(failures)},
                        {"proof_age_ms",
                         archive.is_proved() ? JsonValue(archive.proof_age_ms()) : JsonValue()},
                        {"gaps", archive.gaps()},
                        {"last_gap", archive.last_gap()},
                        {"losses", archive.losses()}});
  }
  if (!status.write_problem().empty()) {
    json.Add("write_problem", status.write_problem());
  }
  JsonArray warnings;
  for (const std::string& warning : status.warnings()) {
    warnings.Append(warning);
  }
  if (!status.warnings().empty()) {
    json.Add("warnings", warnings);
  }
  if (status.has_problem_list()) {
    json.Add("problems", ToJson(status.problem_list()));
  }
  return json;
}

// " archives to s3://bucket/firn, lag 0.4s"
std::string ArchiveText(const v1::Archive& archive) {
  const std::uint64_t lag = archive.lag_ms();
  std::string text = (archive.is_stopped() ? " has stopped archiving to " : " archives to ") +
                     (archive.url().empty() ? "a URL that only users see" : archive.url()) +
                     ", lag " + std::to_string(lag / 1000) + "." + std::to_string(lag / 100 % 10) +
                     "s";
  if (archive.cold_bytes() > 0) {
    text += ", " + text::RoundedSize(archive.local_bytes()) + " local and " +
            text::RoundedSize(archive.cold_bytes()) + " cold";
  }
  if (!archive.error().empty()) {
    text += ": " + archive.error();
  }
  for (const v1::ArchiveFailure& failure : archive.failures()) {
    if (failure.error() != archive.error()) {
      text += "\n  " + failure.duty() + ": " + failure.error();
    }
  }
  if (archive.is_proved()) {
    text += "\n  proved restorable " + std::to_string(archive.proof_age_ms() / 1000) + "s ago";
  }
  if (archive.gaps() > 0) {
    text += "\n  gaps in the history: " + std::to_string(archive.gaps()) +
            "; the last: " + archive.last_gap();
  }
  if (archive.losses() > 0) {
    text += "\n  losses of objects: " + std::to_string(archive.losses()) +
            "; run 'firn archive verify'";
  }
  return text;
}

// Only a member itself tells whether it archives.
bool MayHaveStoppedArchiving(const std::vector<NodeStatus>& nodes) {
  const auto is_down = [](const NodeStatus& node) { return !node.status; };
  const auto archives = [](const NodeStatus& node) {
    return node.status && node.status->has_archive();
  };
  return std::ranges::any_of(nodes, is_down) && std::ranges::none_of(nodes, archives);
}

// "warning from node 1, node 2: ..."
std::string WarningsText(const std::vector<NodeStatus>& nodes) {
  std::map<std::string, std::string> senders;
  for (const NodeStatus& node : nodes) {
    if (node.status) {
      for (const std::string& warning : node.status->warnings()) {
        std::string& names = senders[warning];
        names += (names.empty() ? "" : ", ") + NodeName(node.node);
      }
    }
  }
  std::string text;
  for (const auto& [warning, names] : senders) {
    text.append("warning from ").append(names).append(": ").append(warning).append("\n");
  }
  return text;
}

// The nodes that have answered but are not in the member list, because they wait for a cluster,
// have just joined it, were removed, or belong to another. Their problems count too.
std::vector<NodeStatus> UnlistedNodes(const v1::GetStatusResponse& first,
                                      const std::vector<NodeStatus>& nodes,
                                      const StatusByEndpoint& aliases) {
  const auto is_listed = [&](const v1::GetStatusResponse& status) {
    return status.cluster_id() == first.cluster_id() &&
           std::ranges::count(nodes, status.node_id(), &NodeStatus::node) > 0;
  };
  std::vector<NodeStatus> unlisted;
  for (const auto& [endpoint, status] : aliases) {
    if (status && !is_listed(*status)) {
      unlisted.push_back({status->node_id(), endpoint, status});
    }
  }
  if (!is_listed(first) && std::ranges::count(unlisted, first.node_id(), &NodeStatus::node) == 0) {
    unlisted.push_back({first.node_id(), "", first});
  }
  return unlisted;
}

v1::ProblemList ProblemsOf(const std::vector<NodeStatus>& answering) {
  v1::ProblemList all;
  for (const NodeStatus& node : answering) {
    all.MergeFrom(node.status->problem_list());
  }
  return all;
}

// Silence proves nothing: a member may be unreachable, or too old to list its problems.
bool HasNoProblem(const NodeStatus& node) {
  return node.status && node.status->has_problem_list() &&
         node.status->problem_list().problems().empty();
}

// Lists each problem once, with the nodes that report it. Critical ones come first.
std::string ProblemsText(std::vector<NodeStatus> nodes, const std::vector<NodeStatus>& unlisted) {
  const std::size_t members = nodes.size();
  nodes.insert(nodes.end(), unlisted.begin(), unlisted.end());
  struct Reported {
    const v1::Problem* problem;
    std::string senders;
  };
  std::vector<Reported> all;
  std::string silent;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const NodeStatus& node = nodes[i];
    if (!node.status) {
      continue;
    }
    const std::string name = i >= members && !node.address.empty() ? node.address
                             : node.node == 0                      ? "this node"
                                                                   : NodeName(node.node);
    if (!node.status->has_problem_list()) {
      silent += name + " is too old to list its problems: see its live page\n";
    }
    for (const v1::Problem& problem : node.status->problem_list().problems()) {
      const auto same = std::ranges::find_if(all, [&problem](const Reported& each) {
        return each.problem->reason() == problem.reason() &&
               each.problem->next_step() == problem.next_step();
      });
      if (same == all.end()) {
        all.push_back({&problem, name});
      } else {
        same->senders += ", " + name;
      }
    }
  }
  std::string critical;
  std::string others;
  for (const auto& [problem, senders] : all) {
    (problem->severity() == "critical" ? critical : others) +=
        "problem " + problem->name() + " (" + problem->severity() + ") from " + senders + ": " +
        problem->reason() + "\n  next step: " + problem->next_step() + "\n";
  }
  return critical + others + silent;
}

// Such a member may start and serve, until the first entry that its release does not know. It
// cannot report that itself.
std::string OutdatedMembersText(const std::vector<NodeStatus>& nodes) {
  std::uint64_t level = 0;
  for (const NodeStatus& node : nodes) {
    level = std::max(level, node.status ? node.status->cluster_level().level() : 0);
  }
  std::string text;
  for (const NodeStatus& node : nodes) {
    if (node.status && node.status->supported_level() < level) {
      text += NodeName(node.node) + " does not support cluster level " + std::to_string(level) +
              ", and can stop at any write\n  next step: upgrade it; its data is intact\n";
    }
  }
  return text;
}

std::string StatusText(const v1::GetStatusResponse& first, const std::vector<NodeStatus>& nodes) {
  std::string text = "cluster " + ClusterName(first.cluster_id()) + ", " +
                     (first.leader_id() == 0 ? std::string("no leader is known")
                                             : "led by node " + std::to_string(first.leader_id())) +
                     ", acknowledges at durability '" + first.durability() + "', version " +
                     first.version() + "\n";
  std::vector<TextRow> rows{
      {"NODE", "ADDRESS", "ROLE", "TERM", "COMMIT", "APPLIED", "DURABLE", "UP"}};
  for (const NodeStatus& node : nodes) {
    rows.push_back(RowOf(node));
  }
  text += TextTable(rows);
  for (const NodeStatus& node : nodes) {
    if (!node.status) {
      text += "node " + std::to_string(node.node) + ": " + node.status.error().Describe() + "\n";
      continue;
    }
    if (!node.status->failure().empty()) {
      text += "node " + std::to_string(node.node) + " stopped: " + node.status->failure() + "\n";
    }
    if (node.status->has_archive()) {
      text += NodeName(node.node) + ArchiveText(node.status->archive()) + "\n";
    }
    if (node.status->version() != first.version()) {
      text +=
          "node " + std::to_string(node.node) + " runs version " + node.status->version() + "\n";
    }
  }
  if (MayHaveStoppedArchiving(nodes)) {
    text += "no member that responds has an archive\n";
  }
  if (first.has_cluster_level()) {
    text += "cluster level " + std::to_string(first.cluster_level().level()) + " of " +
            std::to_string(first.supported_level()) + "\n";
  }
  for (const NodeStatus& node : nodes) {
    if (node.status && !node.status->write_problem().empty()) {
      text += NodeName(node.node) + " cannot commit writes: " + node.status->write_problem() + "\n";
    }
  }
  if (nodes.empty() && !first.failure().empty()) {  // It waits for a cluster.
    text += first.failure() + "\n";
  }
  return text + WarningsText(nodes);
}

}  // namespace

void AddStatusCommand(const ClientRoot& root) {
  const ClientCommand command(
      root, "status", "Show each node's role, log position and problems",
      "  firn status\n  firn status --json --endpoints 10.0.0.1:7101,10.0.0.2:7101\n"
      "  firn status --strict\n\n"
      "The output ends with the problems of all members, each with a next step. Problems do not\n"
      "change the exit code, unless you pass --strict.\n"
      "\n"
      "If APPLIED trails COMMIT, the node's store cannot keep up, for example because all\n"
      "memtables wait for a flush. If TERM grows, the leader has changed.\n"
      "\n"
      "In 'cluster level 9 of 10', the second number is the highest level that the answering\n"
      "node supports. The level rises by itself once every member answers and supports it.\n"
      "\n"
      "Given several endpoints, the command exits with 6 if they belong to different clusters,\n"
      "or if one member runs at two peer addresses.\n");
  const bool& is_strict =
      command.Flag("--strict", "Exit with 1 unless every member responds and reports no problem");
  command.Run([&](const ClientContext& context) -> Outcome {
    FIRN_TRY(LogInForStatus(context, 2 * kStatusTimeout));
    // Health checks name a node. If a waiting one failed them, its peers might never start.
    FIRN_TRY_ASSIGN(const auto first,
                    context.options.endpoint.empty()
                        ? AskMemberStatus(context, context.options, nullptr, RequestWithProblems())
                        : context.Call(RequestWithProblems()));
    const StatusByEndpoint aliases = QueryAliases(context, first);
    std::vector<NodeStatus> nodes = QueryMembers(context, first, aliases);
    const Result<void> checked = CheckEndpoints(context, nodes, aliases);
    DiscardStrangers(first.cluster_id(), nodes);
    JsonArray list;
    for (const NodeStatus& node : nodes) {
      list.Append(ToJson(node));
    }
    const std::vector<NodeStatus> unlisted = UnlistedNodes(first, nodes, aliases);
    const std::string outdated = OutdatedMembersText(nodes);
    const bool is_healthy =
        checked && unlisted.empty() && outdated.empty() && std::ranges::all_of(nodes, HasNoProblem);
    JsonObject json{{"cluster_id", ClusterName(first.cluster_id())},
                    {"leader_id", first.leader_id()},
                    {"leader_address", first.leader_address()},
                    {"nodes", list},
                    {"healthy", is_healthy}};
    if (!unlisted.empty()) {
      json.Add("problems", ToJson(ProblemsOf(unlisted)));
    }
    const int printed = context.PrintResult(
        json, StatusText(first, nodes) +
                  (is_healthy ? "no member has a problem\n" : ProblemsText(nodes, unlisted)) +
                  outdated);
    FIRN_TRY(checked);
    if (is_strict && !is_healthy) {
      context.Warn("not every member is known to be healthy");
      return kNotFoundOrMismatch;
    }
    return printed;
  });
}

}  // namespace firn::cli
