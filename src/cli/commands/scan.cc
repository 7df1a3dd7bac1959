// SPDX-License-Identifier: Apache-2.0
//
// `firn scan` lists a range of keys.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

constexpr const char* kScanHelp =
    R"(  firn scan
  firn scan --prefix user: --limit 10
  firn scan a b --reverse --keys-only
  firn scan --etcd --prefix /registry/ --keys-only

Without END, the scan reads from START to the last key. To list only a prefix, use --prefix.
With --prefix, START and END must start with the prefix, and select a part of it.
)";

void AddScanCommand(const ClientRoot& root) {
  const StoreCommand command(root, "scan", "List keys and values in order, separated by a tab",
                             kScanHelp, StoreAccess::kRead);
  const SpanFlags span(command, "List");
  const auto& limit = UnsignedOption(command, "--limit", "Maximum number of keys (0: no limit)");
  const bool& reverse = command.Flag("--reverse", "List in descending order");
  const bool& keys_only = command.Flag("--keys-only", "Omit the values");
  const bool& raw = command.Flag("--raw", "Print keys and values unescaped");
  command.argument("--raw").Excludes({"--json"});
  const StaleFlag stale(command);
  command.Run([&, command, span, stale](const ClientContext& context) -> Outcome {
    StoreScan scan{
        .limit = limit, .reverse = reverse, .keys_only = keys_only, .staleness = stale.Read()};
    FIRN_TRY_ASSIGN(scan.keys, span.Read(context, limit == 0));
    return command.WithStore(context, stale.Read(), [&](Store& store) -> Outcome {
      const KeyActions actions{.context = context, .store = store, .is_raw = raw};
      FIRN_TRY_ASSIGN(const std::uint64_t count, actions.Scan(scan));
      if (count == 0) {
        command.PointToOtherApi(context, scan.keys);
      }
      return kOk;
    });
  });
}

}  // namespace firn::cli
