// SPDX-License-Identifier: Apache-2.0
//
// `firn get` reads a key.
#include <unistd.h>

#include <cstdio>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

constexpr const char* kGetHelp =
    R"(  firn get user:1
  firn get --etcd /app/config
  firn get --data /var/lib/app --json user:1
  firn get photo:7 > photo.jpg

A pipe or a file gets the exact bytes of the value, without a newline, so 'firn put' reads them back
unchanged. A terminal gets one line of escaped text. --escaped, --hex and --base64 print a line
to any output, unless you add --raw.

A read on a cluster is linearizable, unless --stale allows older data. If the key is missing, the
command looks for it in the cluster's other API and prints a hint, unless you pass --json.

For a key that expires, --json adds "expires", a time in UTC. In etcd's API it adds "lease", and the
remaining seconds in "lease_ttl", which --stale omits.
)";

void AddGetCommand(const ClientRoot& root) {
  const StoreCommand command(root, "get", "Read a key", kGetHelp, StoreAccess::kRead);
  const auto& key_text = command.Required("KEY", "Key to read");
  const bool& raw = command.Flag("--raw", "Print the exact bytes even to a terminal");
  const StaleFlag stale(command);
  command.Run([&, command, stale](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const std::string key, context.Decode(key_text));
    const bool is_raw = raw || (context.notation == Notation::kLiteral &&
                                ::isatty(::fileno(context.streams.out)) == 0);
    return command.WithStore(context, stale.Read(), [&](Store& store) -> Outcome {
      const KeyActions actions{.context = context, .store = store, .is_raw = is_raw};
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
