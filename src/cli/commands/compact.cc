// SPDX-License-Identifier: Apache-2.0
//
// `firn compact` compacts a node's tables.
#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/store/client_command.h"

namespace firn::cli {

void AddCompactCommand(const ClientRoot& root) {
  const ClientCommand command(root, "compact", "Compact a level of a node into the next level",
                              "  firn compact\n  firn compact --level 1\n  firn compact --all\n");
  const auto& level = command.Option("--level", "Level to compact [0]", 0U, InRange(0, 5));
  const bool& all = command.Flag("--all", "Compact all levels");
  command.argument("--all").Excludes({"--level"});
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::TriggerCompactionRequest request;
    request.set_level(level);
    request.set_all(all);
    FIRN_TRY_ASSIGN(const auto result, context.Call(request));
    return context.PrintResult({{"tables_read", result.tables_read()},
                                {"tables_written", result.tables_written()},
                                {"bytes_read", result.bytes_read()},
                                {"bytes_written", result.bytes_written()}},
                               std::to_string(result.tables_read()) + " tables (" +
                                   text::RoundedSize(result.bytes_read()) + ") became " +
                                   std::to_string(result.tables_written()) + " (" +
                                   text::RoundedSize(result.bytes_written()) + ")\n");
  });
}

}  // namespace firn::cli
