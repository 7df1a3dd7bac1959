// SPDX-License-Identifier: Apache-2.0
//
// `firn put` writes a key.
#include "base/check.h"
#include "cli/client_command.h"
#include "cli/commands/commands.h"
#include "cli/input.h"

namespace firn::cli {

void AddPutCommand(const ClientRoot& root) {
  const ClientCommand command(root, "put", "Write a key",
                              "  firn put user:1 Alice\n"
                              "  firn put photo:7 --file photo.jpg\n"
                              "  echo -n Bob | firn put user:2\n"
                              "  firn put --hex 00ff 01\n");
  const auto& key = command.Required("KEY", "Key to write");
  const auto& value = command.Option("VALUE", "Value; read from standard input if omitted");
  const auto& file = command.Option("--file", "Read the value from this file");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    v1::PutRequest request;
    FIRN_TRY_ASSIGN(*request.mutable_key(), context.Decode(key));
    if (!command.Has("VALUE")) {
      FIRN_TRY_ASSIGN(*request.mutable_value(), ReadInput(file, context.streams.in));
    } else if (file.empty()) {
      FIRN_TRY_ASSIGN(*request.mutable_value(), context.Decode(value));
    } else {
      return Error{ErrorCode::kInvalidArgument, "specify either a value or --file, not both"};
    }
    FIRN_TRY_ASSIGN(const auto response, context.Call(request));
    return PrintRevision(context, response.revision());
  });
}

}  // namespace firn::cli
