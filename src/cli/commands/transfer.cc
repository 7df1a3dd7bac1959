// SPDX-License-Identifier: Apache-2.0
//
// `firn transfer` moves the leadership.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/client_command.h"

namespace firn::cli {

void AddTransferCommand(const ClientRoot& root) {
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

}  // namespace firn::cli
