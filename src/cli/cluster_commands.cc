// SPDX-License-Identifier: Apache-2.0
//
// Membership and leadership commands: status, members, transfer, add-member, promote,
// remove-member.
#include <algorithm>
#include <chrono>
#include <vector>

#include "base/check.h"
#include "cli/client_command.h"

namespace firn::cli {
namespace {

using client::Reply;

// Timeout for each node after the first, so that dead nodes do not hold up the table.
constexpr std::chrono::milliseconds kStatusTimeout{1'000};

std::string RoleName(v1::Role role) {
  switch (role) {
    case v1::ROLE_FOLLOWER: return "follower";
    case v1::ROLE_CANDIDATE: return "candidate";
    case v1::ROLE_LEADER: return "leader";
    case v1::ROLE_LEARNER: return "learner";
    default: return "unknown";
  }
}

std::string Uptime(std::uint64_t milliseconds) {
  const std::uint64_t seconds = milliseconds / 1000;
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
  Reply<v1::GetStatusResponse> status;
};

// Returns the status of every member listed in `first`, sorted by id.
std::vector<NodeStatus> QueryMembers(const ClientContext& context,
                                     const v1::GetStatusResponse& first) {
  std::vector<NodeStatus> nodes;
  for (const v1::Member& member : first.members()) {
    if (member.directory_id().empty() && member.client_address().empty()) {  // Not started yet.
      continue;
    }
    if (member.node_id() == first.node_id()) {
      nodes.push_back({member.node_id(), member.client_address(), first});
      continue;
    }
    nodes.push_back(
        {member.node_id(), member.client_address(),
         context.client->Call(v1::GetStatusRequest(),
                              {.timeout = kStatusTimeout, .endpoint = member.client_address()})});
  }
  std::sort(nodes.begin(), nodes.end(),
            [](const NodeStatus& a, const NodeStatus& b) { return a.node < b.node; });
  return nodes;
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

Json ToJson(const NodeStatus& node) {
  Json json{
      {"node_id", node.node}, {"address", node.address}, {"reachable", node.status.has_value()}};
  if (!node.status) {
    json["error"] = node.status.error().Describe();
    return json;
  }
  const v1::GetStatusResponse& status = *node.status;
  json["role"] = RoleName(status.role());
  json["term"] = status.term();
  json["leader_id"] = status.leader_id();
  json["commit_index"] = status.commit_index();
  json["applied_index"] = status.applied_index();
  json["durable_index"] = status.durable_index();
  json["durability"] = status.durability();
  json["version"] = status.version();
  json["uptime_ms"] = status.uptime_ms();
  json["failure"] = status.failure();
  return json;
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
    } else if (!node.status->failure().empty()) {
      text += "node " + std::to_string(node.node) + " stopped: " + node.status->failure() + "\n";
    }
  }
  return text;
}

void AddStatus(const ClientRoot& root) {
  const ClientCommand command(
      root, "status", "Show each node's role and log position",
      "  firn status\n  firn status --json --endpoints 10.0.0.1:7101,10.0.0.2:7101\n");
  command.Run([&](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const auto first, context.Call(v1::GetStatusRequest()));
    const std::vector<NodeStatus> nodes = QueryMembers(context, first);
    Json list = Json::array();
    for (const NodeStatus& node : nodes) {
      list.push_back(ToJson(node));
    }
    return context.PrintResult({{"cluster_id", ClusterName(first.cluster_id())},
                                {"leader_id", first.leader_id()},
                                {"leader_address", first.leader_address()},
                                {"nodes", list}},
                               StatusText(first, nodes));
  });
}

Json ToJson(const v1::Member& member) {
  return {{"node_id", member.node_id()},
          {"learner", member.is_learner()},
          {"peer_address", member.peer_address()},
          {"client_address", member.client_address()},
          {"directory_id", member.directory_id()},
          {"match_index", member.match_index()},
          {"lag", member.lag()},
          {"active", member.is_active()},
          {"gets_snapshot", member.gets_snapshot()}};
}

// Only the leader knows each member's replication progress.
std::string MembersText(const ClientContext& context, const v1::GetStatusResponse& status) {
  if (context.is_json) {
    Json json = Json::array();
    for (const v1::Member& member : status.members()) {
      json.push_back(ToJson(member));
    }
    return JsonLine({{"leader_id", status.leader_id()}, {"members", json}});
  }
  const bool is_leader = status.leader_id() != 0 && status.node_id() == status.leader_id();
  std::vector<TextRow> rows{
      {"NODE", "MEMBER", "CLIENTS", "PEERS", "MATCH", "LAG", "STATE", "DIRECTORY"}};
  for (const v1::Member& member : status.members()) {
    const char* state = member.node_id() == status.leader_id() ? "leads"
                        : !is_leader                           ? "unknown"
                        : member.gets_snapshot()               ? "gets snapshot"
                        : member.is_active()                   ? "active"
                                                               : "silent";
    rows.push_back({std::to_string(member.node_id()), member.is_learner() ? "learner" : "voter",
                    member.client_address(), member.peer_address(),
                    is_leader ? std::to_string(member.match_index()) : "",
                    is_leader ? std::to_string(member.lag()) : "", state, member.directory_id()});
  }
  return TextTable(rows);
}

void AddMembers(const ClientRoot& root) {
  const ClientCommand command(root, "members", "List the members and their replication progress",
                              "  firn members\n");
  command.Run([&](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(auto status, context.Call(v1::GetStatusRequest()));
    if (context.options.endpoint.empty() && !status.leader_address().empty() &&
        status.leader_id() != status.node_id()) {
      Reply<v1::GetStatusResponse> leader = context.client->Call(
          v1::GetStatusRequest(), {.timeout = kStatusTimeout, .endpoint = status.leader_address()});
      if (leader) {
        status = std::move(*leader);
      }
    }
    context.Print(MembersText(context, status));
    if (status.leader_id() == 0) {
      context.Warn("no leader is known, so progress is unavailable; try 'firn status'");
    }
    return kOk;
  });
}

std::string NodeName(std::uint64_t id) { return "node " + std::to_string(id); }

void AddTransfer(const ClientRoot& root) {
  const ClientCommand command(root, "transfer", "Transfer leadership to another node",
                              "  firn transfer\n  firn transfer 3\n");
  const auto& id = command.Option<std::uint64_t>("NODE", "Node ID [the most up-to-date voter]");
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::TransferLeadershipRequest request;
    request.set_node_id(id);
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    return context.PrintResult({{"leader_id", response.leader_id()}},
                               NodeName(response.leader_id()) + " leads\n");
  });
}

void AddAddMember(const ClientRoot& root) {
  const ClientCommand command(
      root, "add-member", "Add a learner ('firn serve --join' does this automatically)",
      "  firn add-member --peer 10.0.0.4:7201 --client 10.0.0.4:7101 --directory "
      "0123456789abcdef\n");
  const auto& peer_address = command.Required("--peer", "Peer address (host:port)");
  const auto& client_address = command.Required("--client", "Client address (host:port)");
  const auto& directory_id = command.Required("--directory", "Data directory ID (16 hex digits)");
  const auto& id = command.Option<std::uint64_t>("--id", "Node ID [assigned by the leader]");
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::AddMemberRequest request;
    request.set_node_id(id);
    request.set_peer_address(peer_address);
    request.set_client_address(client_address);
    request.set_directory_id(directory_id);
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    return context.PrintResult(
        {{"cluster_id", ClusterName(response.cluster_id())}, {"node_id", response.node_id()}},
        NodeName(response.node_id()) + " follows without a vote; firn promote gives it one\n");
  });
}

void AddPromote(const ClientRoot& root) {
  const ClientCommand command(root, "promote", "Promote a learner to a voter",
                              "  firn promote 4\n  firn promote 4 --replace 2\n");
  const auto& id = command.Required<std::uint64_t>("NODE", "ID of a learner that has caught up");
  const auto& replaces =
      command.Option<std::uint64_t>("--replace", "Remove this voter in the same step", 0,
                                    CLI::Range(std::uint64_t{1}, UINT64_MAX).description(""));
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::PromoteMemberRequest request;
    request.set_node_id(id);
    request.set_replaces(replaces);
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    if (replaces == 0) {
      return context.PrintResult({{"node_id", id}}, NodeName(id) + " votes\n");
    }
    const bool is_replaced = response.replaced() == replaces;
    const char* text =
        is_replaced
            ? " votes in place of node "
            : " votes, but the leader's release cannot replace a voter: run firn remove-member ";
    context.PrintResult({{"node_id", id}, {"replaced", response.replaced()}},
                        NodeName(id) + text + std::to_string(replaces) + "\n");
    return is_replaced ? kOk : kOtherFailure;
  });
}

void AddRemoveMember(const ClientRoot& root) {
  const ClientCommand command(root, "remove-member", "Permanently remove a member from the cluster",
                              "  firn remove-member 4\n");
  const auto& id = command.Required<std::uint64_t>("NODE", "Node ID");
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::RemoveMemberRequest request;
    request.set_node_id(id);
    FIRN_TRY(context.Call(request));
    return context.PrintResult({{"node_id", id}}, NodeName(id) + " is no member any more\n");
  });
}

}  // namespace

void AddClusterCommands(const ClientRoot& root) {
  AddStatus(root);
  AddMembers(root);
  AddTransfer(root);
  AddAddMember(root);
  AddPromote(root);
  AddRemoveMember(root);
}

}  // namespace firn::cli
