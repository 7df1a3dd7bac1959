// SPDX-License-Identifier: Apache-2.0
//
// `firn settle` decides writes whose outcome is unknown.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/write_id.h"
#include "cli/commands/commands.h"
#include "cli/store/client_command.h"
#include "firn/write_outcome.h"

namespace firn::cli {
namespace {

std::pair<int, const char*> ExitCodeAndMeaningOf(firn::WriteOutcome outcome) {
  switch (outcome) {
    case firn::WriteOutcome::kApplied: return {kOk, "do not repeat it"};
    case firn::WriteOutcome::kNeverApplied: return {kNotFoundOrMismatch, "it is safe to repeat it"};
    case firn::WriteOutcome::kForgotten: break;
  }
  return {kOutcomeUnknown,
          "if it was sent to this cluster, it can no longer be applied; read the keys to find out "
          "whether it was"};
}

}  // namespace

void AddSettleCommand(const ClientRoot& root) {
  const ClientCommand command(
      root, "settle", "Find out whether a write with an unknown outcome was applied",
      "  firn settle 7301948226513920-42\n"
      "\nA write that has not been applied yet never will be. Run this as the user who wrote,\n"
      "within an hour. It exits with 0 for applied, 1 for never applied and 5 for forgotten\n"
      "or still unknown, and for several writes with the highest of these.\n"
      "\nA forgotten write can no longer be applied, but it may have been: read its keys.\n");
  const auto& texts =
      command.Required<std::vector<std::string>>("ID", "The write ID from the error");
  command.Run([&](const ClientContext& context) -> Outcome {
    std::vector<WriteId> ids;
    for (const std::string& text : texts) {
      FIRN_TRY_ASSIGN(ids.emplace_back(), ParseWriteId(text));
    }
    int exit_code = kOk;
    for (const WriteId& id : ids) {
      FIRN_TRY_ASSIGN(const auto outcome, context.client->Settle(id, context.options));
      const auto [code, meaning] = ExitCodeAndMeaningOf(outcome);
      const std::string name(Name(outcome));
      context.PrintResult({{"write_id", FormatWriteId(id)}, {"outcome", name}},
                          "write " + FormatWriteId(id) + ": " + name + "; " + meaning + "\n");
      exit_code = std::max(exit_code, code);
    }
    return exit_code;
  });
}

}  // namespace firn::cli
