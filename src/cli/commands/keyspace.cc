// SPDX-License-Identifier: Apache-2.0
//
// `firn keyspace` lists and drops keyspaces.
#include <functional>
#include <string>
#include <vector>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/json_output.h"
#include "cli/store/directory_command.h"
#include "cli/transfer/record.h"

namespace firn::cli {
namespace {

Outcome WithKeyspaces(const DirectoryCommand& command, const ClientContext& context,
                      const std::function<Outcome(Store&)>& action) {
  return RunAndClose(
      command.has_directory() ? command.OpenDirectory() : command.OpenCluster(context), action);
}

JsonObject KeyspaceJson(const ClientContext& context, const std::string& name) {
  JsonObject json;
  AddBytes(json, "keyspace", name, context.notation);
  return json;
}

// Adds the options that are set, under the names that they have in a dump.
JsonObject WithKeyspaceOptions(JsonObject json, const KeyspaceOptions& options) {
  if (options.compression) {
    json.Add("compression", std::string(transfer::kCompressionNames.at(
                                static_cast<std::size_t>(*options.compression))));
  }
  if (options.expire_after && options.expire_after->count() > 0) {
    json.Add("expire_after_ms", options.expire_after->count());
  }
  return json;
}

constexpr const char* kKeyspaceListHelp =
    R"(  firn keyspace list
  firn keyspace list --data app.db

--json also shows each keyspace's compression and lifetime.

A cluster lists only the keyspaces that your roles can access.
)";

void AddKeyspaceListCommand(const ClientRoot& parent) {
  const DirectoryCommand command(parent, "list", "List the keyspaces", kKeyspaceListHelp,
                                 StoreAccess::kRead);
  command.Run([command](const ClientContext& context) {
    return WithKeyspaces(command, context, [&](Store& store) -> Outcome {
      FIRN_TRY_ASSIGN(const std::vector<WantedKeyspace> keyspaces, store.DescribeKeyspaces());
      for (const auto& [name, options] : keyspaces) {
        context.PrintResult(WithKeyspaceOptions(KeyspaceJson(context, name), options),
                            context.Encode(name) + "\n");
      }
      return kOk;
    });
  });
}

void AddKeyspaceDropCommand(const ClientRoot& parent) {
  const DirectoryCommand command(parent, "drop", "Delete a keyspace with its keys and options",
                                 "  firn keyspace drop cache --yes --data app.db\n",
                                 StoreAccess::kWrite);
  const auto& name_text = command.Required("NAME", "Keyspace to drop");
  const bool& is_confirmed = command.Flag("--yes", "Confirm that its keys are deleted");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const std::string name, context.Decode(name_text));
    if (!is_confirmed) {
      return Error{ErrorCode::kInvalidArgument,
                   "this deletes every key of the keyspace; add --yes to confirm"};
    }
    return WithKeyspaces(command, context, [&](Store& store) -> Outcome {
      FIRN_TRY(store.DropKeyspace(name));
      return context.PrintResult(KeyspaceJson(context, name),
                                 "keyspace " + context.Encode(name) + " dropped\n");
    });
  });
}

}  // namespace

void AddKeyspaceCommand(const ClientRoot& root) {
  const Command keyspace = root.firn.Add("keyspace", "List or drop keyspaces", R"(Examples:
  firn keyspace list
  firn keyspace drop cache --yes --data app.db

A write with --keyspace NAME --create creates one.)");
  AddKeyspaceListCommand({keyspace, root.environment});
  AddKeyspaceDropCommand({keyspace, root.environment});
}

}  // namespace firn::cli
