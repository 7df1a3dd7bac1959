// SPDX-License-Identifier: Apache-2.0
//
// `firn add-member` adds a learner.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/client_command.h"

namespace firn::cli {

void AddAddMemberCommand(const ClientRoot& root) {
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

}  // namespace firn::cli
