// SPDX-License-Identifier: Apache-2.0
//
// `firn del` deletes a key.
#include "base/check.h"
#include "cli/client_command.h"
#include "cli/commands/commands.h"

namespace firn::cli {

void AddDelCommand(const ClientRoot& root) {
  const ClientCommand command(root, "del", "Delete a key", "  firn del user:1\n");
  const auto& key = command.Required("KEY", "Key to delete");
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::DeleteRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), context.Decode(key));
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    return PrintRevision(context, response.revision());
  });
}

}  // namespace firn::cli
