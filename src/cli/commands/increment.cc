// SPDX-License-Identifier: Apache-2.0
//
// `firn increment` adds to a number, and prints the sum.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

constexpr const char* kIncrementHelp =
    R"(  firn increment visits
  firn increment stock:7 -3
  firn increment --ttl 10m requests:ann

The value is a 64-bit integer as decimal text, and a missing key counts as 0. The command changes
nothing if the value is anything else, or if the sum would overflow. --ttl applies only if the
command creates the key. etcd's API has no such call.
)";

void AddIncrementCommand(const ClientRoot& root) {
  const StoreCommand command(root, "increment", "Add to a number, and print the sum",
                             kIncrementHelp, StoreAccess::kCreate);
  const auto& key_text = command.Required("KEY", "Key of the number");
  const auto& number_text = command.Option("NUMBER", "Integer to add, which may be negative [1]");
  const TtlFlag ttl_flag(command);
  command.Run([&, command, ttl_flag](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const Ttl ttl, ttl_flag.Read());
    FIRN_TRY_ASSIGN(const std::string key, context.Decode(key_text));
    FIRN_TRY_ASSIGN(const std::int64_t number,
                    ParseIncrement(command.Has("NUMBER") ? number_text : "1"));
    return command.WithStore(context, [&](Store& store) -> Outcome {
      const KeyActions actions{context, store};
      FIRN_TRY(actions.Increment(key, number, ttl));
      return kOk;
    });
  });
}

}  // namespace firn::cli
