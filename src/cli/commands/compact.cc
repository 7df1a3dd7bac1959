// SPDX-License-Identifier: Apache-2.0
//
// `firn compact` compacts the tables of a node or a database.
#include <algorithm>
#include <optional>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/store/directory_command.h"
#include "cli/store/directory_opener.h"
#include "db/database_handle.h"
#include "db/option_field.h"
#include "db/tree/view.h"

namespace firn::cli {

namespace {

int PrintCompaction(const ClientContext& context, const CompactionResult& result) {
  const std::uint64_t tables_read = result.tables_merged + result.tables_moved;
  const std::uint64_t tables_written = result.tables_written + result.tables_moved;
  return context.PrintResult({{"tables_read", tables_read},
                              {"tables_written", tables_written},
                              {"bytes_read", result.bytes_read},
                              {"bytes_written", result.bytes_written}},
                             std::to_string(tables_read) + " tables (" +
                                 text::RoundedSize(result.bytes_read) + ") became " +
                                 std::to_string(tables_written) + " (" +
                                 text::RoundedSize(result.bytes_written) + ")\n");
}

Outcome CompactNode(const ClientContext& context, std::uint32_t level, bool all) {
  v1::TriggerCompactionRequest request;
  request.set_level(level);
  request.set_all(all);
  FIRN_TRY_ASSIGN(const auto result, context.Call(request));
  return PrintCompaction(context, {.tables_merged = result.tables_read(),
                                   .tables_written = result.tables_written(),
                                   .bytes_read = result.bytes_read(),
                                   .bytes_written = result.bytes_written()});
}

void WarnIfStillPacked(const ClientContext& context, const Database& database) {
  const auto view = internal::DatabaseHandle::Of(database).engine().CurrentViewReference();
  const auto is_packed = [](const auto& file) {
    return file->meta().properties.dense.has_packed_pages;
  };
  if (std::ranges::any_of(view->version->AllFiles(), is_packed)) {
    context.Warn(
        "packed pages remain, which release 0.4.0 cannot read, because the disk lacks room for "
        "larger tables or a keyspace has its own compression dense: free some space, or open that "
        "keyspace with compression lz4, and then repeat this command");
  }
}

Outcome CompactDirectory(const ClientContext& context, const DirectoryCommand& command,
                         std::uint32_t level, const std::string& compression) {
  std::optional<Compression> chosen;
  const OptionField codec(&chosen);
  if (command.Has("--compression") && !codec.Set(compression)) {
    return Error{ErrorCode::kInvalidArgument, "--compression must be " + codec.DescribeType()};
  }
  StoreFlags& flags = command.store_flags();
  flags.opener = &flags.opener->ForCompaction(chosen);
  return RunAndClose(command.OpenDirectory(), [&](Store& store) -> Outcome {
    Database& keys = *store.keyspace();
    FIRN_TRY_ASSIGN(const CompactionResult result,
                    AsReply(command.Has("--level") ? keys.CompactLevel(static_cast<int>(level))
                                                   : keys.CompactRange()));
    if (chosen && *chosen != Compression::kDense && !command.Has("--level") &&
        !command.Has("--keyspace")) {
      WarnIfStillPacked(context, keys);
    }
    return PrintCompaction(context, result);
  });
}

}  // namespace

void AddCompactCommand(const ClientRoot& root) {
  const DirectoryCommand command(
      root, "compact", "Compact the tables of a node or a database",
      "  firn compact\n  firn compact --level 1\n  firn compact --all\n"
      "  firn compact --data /var/lib/app\n\n"
      "A node compacts level 0 into the next level by default. With --data, all levels are\n"
      "compacted by default, which frees the space of deleted and expired keys.\n",
      StoreAccess::kWrite);
  command.AddKeyspaceFlag();
  command.RequireDataFor("--keyspace");
  const auto& level = command.Option("--level", "Level to compact [0]", 0U, InRange(0, 5));
  const bool& all = command.Flag("--all", "Compact all levels");
  command.argument("--all").Excludes({"--level"});
  command.argument("--keyspace").Excludes({"--level"});
  const auto& compression = command.Option(
      "--compression", "Codec for that database: dense, none, lz4 or zstd [as recorded]");
  command.RequireDataFor("--compression");
  command.Run([&, command](const ClientContext& context) {
    return command.has_directory() ? CompactDirectory(context, command, level, compression)
                                   : CompactNode(context, level, all);
  });
}

}  // namespace firn::cli
