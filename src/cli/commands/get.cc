// SPDX-License-Identifier: Apache-2.0
//
// `firn get` reads a key.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

void AddGetCommand(const ClientRoot& root) {
  const StoreCommand command(root, "get", "Read a key",
                             "  firn get user:1\n"
                             "  firn get --etcd /app/config\n"
                             "  firn get --data /var/lib/app --json user:1\n"
                             "  firn get --raw photo:7 > photo.jpg\n",
                             StoreAccess::kRead);
  const auto& key_text = command.Required("KEY", "Key to read");
  const bool& raw = command.Flag("--raw", "Print the value unescaped, without a newline");
  const StaleFlag stale(command);
  command.Run([&, command, stale](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const std::string key, context.Decode(key_text));
    return command.WithStore(context, stale.Read(), [&](Store& store) -> Outcome {
      const KeyActions actions{.context = context, .store = store, .is_raw = raw};
      FIRN_TRY_ASSIGN(const bool is_found, actions.Get(key, stale.Read()));
      if (!is_found && !context.is_json) {
        context.Warn("no such key");
        command.PointToOtherApi(context, SpanOfKey(key));
      }
      return is_found ? kOk : kNotFoundOrMismatch;
    });
  });
}

}  // namespace firn::cli
