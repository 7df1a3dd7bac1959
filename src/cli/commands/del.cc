// SPDX-License-Identifier: Apache-2.0
//
// `firn del` deletes a key, or the keys of a prefix.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

constexpr const char* kDelHelp =
    R"(  firn del user:1
  firn del --prefix session:
  firn del --data app.db --keyspace cache --prefix '' --yes

Deleting a prefix is atomic, except that a cluster may delete the keys in several batches during an
upgrade. firn.v1 does not report how many keys it has deleted, and etcd's API limits their number.
After deleting a key, the command prints a hint if the cluster's other API has that key.
)";

void AddDelCommand(const ClientRoot& root) {
  const StoreCommand command(root, "del", "Delete a key, or all keys with a prefix", kDelHelp,
                             StoreAccess::kWrite);
  const auto& key_text = command.Option("KEY", "Key to delete");
  const auto& prefix = command.Option("--prefix", "Delete the keys with this prefix");
  const bool& is_confirmed =
      command.Flag("--yes", "Confirm that an empty prefix deletes every key");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    const bool is_prefix = command.Has("--prefix");
    if (command.Has("KEY") == is_prefix) {
      return Error{ErrorCode::kInvalidArgument, "specify either a key or --prefix"};
    }
    FIRN_TRY_ASSIGN(const std::string key, context.Decode(is_prefix ? prefix : key_text));
    return command.WithStore(context, [&](Store& store) -> Outcome {
      const KeyActions actions{context, store};
      if (!is_prefix) {
        FIRN_TRY(actions.Write({.key = key, .is_delete = true}));
        command.PointToOtherApi(context, SpanOfKey(key));  // A delete does not tell of a miss.
        return kOk;
      }
      FIRN_TRY_ASSIGN(const WriteOutcome deleted, actions.DeletePrefix(key, is_confirmed));
      if (deleted.keys == std::uint64_t{0}) {
        command.PointToOtherApi(context, SpanOfPrefix(key));
      }
      return kOk;
    });
  });
}

}  // namespace firn::cli
