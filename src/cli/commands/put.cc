// SPDX-License-Identifier: Apache-2.0
//
// `firn put` writes a key.
#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/commands/commands.h"
#include "cli/common/input.h"
#include "cli/store/key_actions.h"
#include "cli/store/store_command.h"

namespace firn::cli {
namespace {

// Reads a value that is not an argument. Refuses what a failed producer leaves, and what 'firn get'
// prints in the notation that a binary key needs.
Result<std::string> ReadValue(const ClientContext& context, const std::string& file, bool is_raw) {
  FIRN_TRY_ASSIGN(std::string value, ReadInput(file, context.streams.in));
  const std::string name = file.empty() || file == "-" ? "standard input" : file;
  if (value.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 name + " is empty, so nothing was written; for an empty value, pass '' as VALUE"};
  }
  if (!is_raw && context.notation != Notation::kLiteral &&
      Read(context.notation, text::TrimRight(value, "\r\n")).value_or(value) != value) {
    return Error{ErrorCode::kInvalidArgument,
                 name +
                     " may be the value itself, or text in the notation of the key: pass --raw to "
                     "store its bytes, and to 'firn get' too if they come from there"};
  }
  return value;
}

}  // namespace

constexpr const char* kPutHelp =
    R"(  firn put user:1 Alice
  firn put photo:7 --file photo.jpg
  echo -n Bob | firn put --data app.db --create user:2
  firn put --keyspace sessions --create --ttl 10m 7 open
  firn put --hex 00ff 01

Standard input and --file are stored byte for byte, with any final newline. Empty input is refused,
because a failed command leaves it. To store an empty value, pass '' as VALUE. --escaped, --hex
and --base64 apply to arguments only, so input that is valid in that notation needs --raw.

--ttl takes a duration of whole seconds. With --ttl never, the key is permanent even in a keyspace
that has a lifetime. With a duration, a key in etcd's API gets a lease of its own, which the server
may extend to its minimum lifetime.
)";

void AddPutCommand(const ClientRoot& root) {
  const StoreCommand command(root, "put", "Write a key", kPutHelp, StoreAccess::kCreate);
  const auto& key_text = command.Required("KEY", "Key to write");
  const auto& value_text = command.Option("VALUE", "Value; read from standard input if omitted");
  const auto& file = command.Option("--file", "Read the value from this file");
  const bool& raw = command.Flag("--raw", "Store the input's bytes, even if they look encoded");
  const TtlFlag ttl_flag(command);
  command.Run([&, command, ttl_flag](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const Ttl ttl, ttl_flag.Read());
    FIRN_TRY_ASSIGN(const std::string key, context.Decode(key_text));
    if (command.Has("VALUE") && !file.empty()) {
      return Error{ErrorCode::kInvalidArgument, "specify either a value or --file, not both"};
    }
    FIRN_TRY_ASSIGN(const std::string value, command.Has("VALUE") ? context.Decode(value_text)
                                                                  : ReadValue(context, file, raw));
    return command.WithStore(context, [&](Store& store) -> Outcome {
      const KeyActions actions{context, store};
      FIRN_TRY(actions.Write({.key = key, .value = value}, ttl));
      return kOk;
    });
  });
}

}  // namespace firn::cli
