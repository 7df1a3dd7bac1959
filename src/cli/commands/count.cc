// SPDX-License-Identifier: Apache-2.0
//
// `firn count` counts a range of keys.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

void AddCountCommand(const ClientRoot& root) {
  const StoreCommand command(root, "count", "Count keys exactly",
                             "  firn count\n"
                             "  firn count --prefix user:\n"
                             "  firn count --data /var/lib/app a b\n",
                             StoreAccess::kRead);
  const SpanFlags span(command, "Count");
  const StaleFlag stale(command);
  command.Run([command, span, stale](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const KeySpan keys, span.Read(context));
    return command.WithStore(context, stale.Read(), [&](Store& store) -> Outcome {
      const KeyActions actions{context, store};
      FIRN_TRY_ASSIGN(const std::uint64_t count, actions.Count(keys, stale.Read()));
      if (count == 0) {
        command.PointToOtherApi(context, keys);
      }
      return kOk;
    });
  });
}

}  // namespace firn::cli
