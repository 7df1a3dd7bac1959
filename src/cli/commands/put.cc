// SPDX-License-Identifier: Apache-2.0
//
// `firn put` writes a key.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/input.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {

constexpr const char* kPutHelp =
    R"(  firn put user:1 Alice
  firn put photo:7 --file photo.jpg
  echo -n Bob | firn put --data app.db --create user:2
  firn put --keyspace sessions --create --ttl 10m 7 open
  firn put --hex 00ff 01

Standard input and --file are stored byte for byte, with any final newline. Empty input is refused,
because a failed command leaves it. To store an empty value, pass '' as VALUE.

--ttl takes a duration of whole seconds. With --ttl, a key in etcd's API gets a lease of its own,
which the server may extend to its minimum lifetime.
)";

void AddPutCommand(const ClientRoot& root) {
  const StoreCommand command(root, "put", "Write a key", kPutHelp, StoreAccess::kCreate);
  const auto& key_text = command.Required("KEY", "Key to write");
  const auto& value_text = command.Option("VALUE", "Value; read from standard input if omitted");
  const auto& file = command.Option("--file", "Read the value from this file");
  const TtlFlag ttl_flag(command);
  command.Run([&, command, ttl_flag](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const Ttl ttl, ttl_flag.Read());
    FIRN_TRY_ASSIGN(const std::string key, context.Decode(key_text));
    if (command.Has("VALUE") && !file.empty()) {
      return Error{ErrorCode::kInvalidArgument, "specify either a value or --file, not both"};
    }
    FIRN_TRY_ASSIGN(const std::string value, command.Has("VALUE")
                                                 ? context.Decode(value_text)
                                                 : ReadInput(file, context.streams.in));
    if (value.empty() && !command.Has("VALUE")) {  // This is what a failed producer leaves.
      return Error{ErrorCode::kInvalidArgument,
                   (file.empty() || file == "-" ? "standard input" : file) +
                       " is empty, so nothing was written; for an empty value, pass '' as VALUE"};
    }
    return command.WithStore(context, [&](Store& store) -> Outcome {
      const KeyActions actions{context, store};
      FIRN_TRY(actions.Write({.key = key, .value = value}, ttl));
      return kOk;
    });
  });
}

}  // namespace firn::cli
