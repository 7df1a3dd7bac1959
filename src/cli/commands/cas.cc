// SPDX-License-Identifier: Apache-2.0
//
// `firn cas` changes a key if a condition holds.
#include "base/check.h"
#include "cli/client_command.h"
#include "cli/commands/commands.h"

namespace firn::cli {

void AddCasCommand(const ClientRoot& root) {
  const ClientCommand command(root, "cas", "Write or delete a key if a condition holds",
                              "  firn cas lock --if-absent me\n"
                              "  firn cas counter --if-value 7 8\n"
                              "  firn cas lock --if-revision 131072 --delete\n");
  const auto& key = command.Required("KEY", "Key to compare and set");
  const auto& value = command.Option("VALUE", "New value");
  const bool& deletes = command.Flag("--delete", "Delete the key instead of writing it");
  const bool& if_absent = command.Flag("--if-absent", "Require that the key does not exist");
  const auto& if_value = command.Option("--if-value", "Require this current value");
  const auto& if_revision = UnsignedOption(command, "--if-revision", "Require this revision");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    if (int{if_absent} + int{command.Has("--if-value")} + int{command.Has("--if-revision")} != 1) {
      return Error{ErrorCode::kInvalidArgument,
                   "specify exactly one of --if-absent, --if-value and --if-revision"};
    }
    if (command.Has("VALUE") == deletes) {
      return Error{ErrorCode::kInvalidArgument, "specify either a new value or --delete"};
    }
    v1::CompareAndSetRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), context.Decode(key));
    if (if_absent) {
      request.set_absent(true);
    } else if (command.Has("--if-value")) {
      FIRN_TRY_ASSIGN(*request.mutable_value(), context.Decode(if_value));
    } else {
      request.set_revision(if_revision);
    }
    if (deletes) {
      request.set_delete_(true);
    } else {
      FIRN_TRY_ASSIGN(*request.mutable_new_value(), context.Decode(value));
    }
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    if (context.is_json) {
      context.Print(JsonLine({{"applied", response.applied()}, {"revision", response.revision()}}));
    } else if (response.applied()) {
      PrintRevision(context, response.revision());
    } else {
      context.Warn("condition failed");
    }
    return response.applied() ? kOk : kNotFoundOrMismatch;
  });
}

}  // namespace firn::cli
