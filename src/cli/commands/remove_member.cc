// SPDX-License-Identifier: Apache-2.0
//
// `firn remove-member` removes a node from its cluster.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/client_command.h"

namespace firn::cli {

void AddRemoveMemberCommand(const ClientRoot& root) {
  const ClientCommand command(
      root, "remove-member", "Permanently remove a member from the cluster",
      "  firn remove-member 4\n\n"
      "Remove a member before you stop it. The leader refuses if the remaining voters that are\n"
      "up would not form a quorum. Tokens that the member has signed become invalid. The\n"
      "removed node keeps running, and reports that it is not ready.\n");
  const auto& id = command.Required<std::uint64_t>("NODE", "Node ID");
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::RemoveMemberRequest request;
    request.set_node_id(id);
    FIRN_TRY(context.Call(request));
    return context.PrintResult({{"node_id", id}}, NodeName(id) + " is no member any more\n");
  });
}

}  // namespace firn::cli
