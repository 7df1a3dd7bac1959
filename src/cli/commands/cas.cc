// SPDX-License-Identifier: Apache-2.0
//
// `firn cas` changes a key if a condition holds.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/json_output.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

namespace {

Outcome CompareAndSet(const ClientContext& context, Store& store, const KeyCondition& condition,
                      const StoreEntry& entry, Ttl ttl) {
  FIRN_TRY_ASSIGN(const StoreEntry timed, WithTtl(store, entry, ttl));
  FIRN_TRY_ASSIGN(const WriteOutcome outcome, store.WriteIf(condition, timed));
  if (!outcome.applied && timed.lease != 0) {
    store.RevokeLease(timed.lease);
  }
  if (context.is_json) {
    context.Print(JsonLine({{"applied", outcome.applied}, {"revision", outcome.revision}}));
  } else if (outcome.applied) {
    PrintRevision(context, outcome.revision);
  } else {
    context.Warn("condition failed");
  }
  return outcome.applied ? kOk : kNotFoundOrMismatch;
}

constexpr const char* kCasHelp =
    R"(  firn cas lock --if-absent me
  firn cas counter --if-value 7 8
  firn cas lock --if-revision 131072 --delete

The keys of an embedded database have no revisions, so --if-revision needs a cluster.
)";

}  // namespace

void AddCasCommand(const ClientRoot& root) {
  const StoreCommand command(root, "cas", "Write or delete a key if a condition holds", kCasHelp,
                             StoreAccess::kCreate);
  const auto& key_text = command.Required("KEY", "Key to compare and set");
  const auto& value_text = command.Option("VALUE", "New value");
  const bool& deletes = command.Flag("--delete", "Delete the key instead of writing it");
  const bool& if_absent = command.Flag("--if-absent", "Require that the key does not exist");
  const auto& if_value = command.Option("--if-value", "Require this current value");
  const auto& if_revision = UnsignedOption(command, "--if-revision", "Require this revision");
  const TtlFlag ttl_flag(command);
  command.argument("--ttl").Excludes({"--delete"});
  command.Run([&, command, ttl_flag](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const Ttl ttl, ttl_flag.Read());
    if (int{if_absent} + int{command.Has("--if-value")} + int{command.Has("--if-revision")} != 1) {
      return Error{ErrorCode::kInvalidArgument,
                   "specify exactly one of --if-absent, --if-value and --if-revision"};
    }
    if (command.Has("VALUE") == deletes) {
      return Error{ErrorCode::kInvalidArgument, "specify either a new value or --delete"};
    }
    FIRN_TRY_ASSIGN(const std::string key, context.Decode(key_text));
    KeyCondition condition;
    if (command.Has("--if-value")) {
      FIRN_TRY_ASSIGN(condition.value, context.Decode(if_value));
    } else if (!if_absent) {
      condition.revision = if_revision;
    }
    FIRN_TRY_ASSIGN(const std::string value, context.Decode(value_text));
    return command.WithStore(context, [&](Store& store) {
      return CompareAndSet(context, store, condition,
                           {.key = key, .value = value, .is_delete = deletes}, ttl);
    });
  });
}

}  // namespace firn::cli
