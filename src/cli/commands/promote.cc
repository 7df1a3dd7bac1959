// SPDX-License-Identifier: Apache-2.0
//
// `firn promote` makes a learner a voter.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/client_command.h"

namespace firn::cli {

void AddPromoteCommand(const ClientRoot& root) {
  const ClientCommand command(
      root, "promote", "Promote a learner to a voter",
      "  firn promote 4\n  firn promote 4 --replace 2\n\n"
      "A learner has caught up when its store is at most two election timeouts and 16 MiB\n"
      "behind the leader's. If the learner is down or still lags, the command exits with 4, and\n"
      "you can retry it. The only voter of a cluster cannot be replaced in one step.\n"
      "\n"
      "A node that joins without the setting 'learner' is promoted automatically, once it has\n"
      "caught up and all voters respond.\n");
  const auto& id = command.Required<std::uint64_t>("NODE", "ID of a learner that has caught up");
  const auto& replaces =
      command.Option<std::uint64_t>("--replace", "Remove this voter in the same step", 0,
                                    InRange(std::uint64_t{1}, UINT64_MAX).Unlisted());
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

}  // namespace firn::cli
