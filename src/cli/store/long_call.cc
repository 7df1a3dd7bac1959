// SPDX-License-Identifier: Apache-2.0
#include "cli/store/long_call.h"

#include <optional>

namespace firn::cli {

Reply<Done> AwaitWhileAlive(const LongCall& call) {
  constexpr std::chrono::milliseconds kProbeInterval{1'000};
  std::optional<PendingReply<Done>> probe;
  while (!call.await(kProbeInterval)) {
    if (probe && !probe->Await({})) {
      continue;
    }
    // Any other failure, such as a denied permission, is an answer of the node.
    if (const Reply<Done> alive = probe ? probe->Take() : Done{};
        !alive && alive.error().kind == client::FailureKind::kUnavailable) {
      return alive.error();
    }
    call.probe(probe.emplace().callback());
  }
  return Done{};
}

client::Failure AsUnfinishedWork(client::Failure failure) {
  if (failure.kind == client::FailureKind::kUnknownOutcome) {
    failure.context +=
        "; if the node is running, it finishes the work, and 'firn levels' shows that";
  }
  return failure;
}

Reply<ChosenNode> ChooseNode(const ClientContext& context) {
  ChosenNode node;
  FIRN_TRY_ASSIGN(node.levels,
                  context.client->Call(v1::GetLevelsRequest(), context.options, &node.address));
  return node;
}

}  // namespace firn::cli
