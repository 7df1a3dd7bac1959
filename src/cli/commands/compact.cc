// SPDX-License-Identifier: Apache-2.0
//
// `firn compact` compacts the tables of a node or a database.
#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/common/progress_ticker.h"
#include "cli/store/directory_command.h"
#include "cli/store/directory_opener.h"
#include "cli/store/long_call.h"
#include "db/database_handle.h"
#include "db/option_field.h"
#include "db/tree/view.h"

namespace firn::cli {

namespace {

constexpr int kAllLevels = -1;

// The sizes of the tables that a compaction takes, by their level and name.
using InputTables = std::map<std::pair<int, std::string>, std::uint64_t>;

InputTables InputTablesOf(const std::vector<LevelInfo>& levels, int compacted) {
  InputTables tables;
  for (const LevelInfo& level : levels) {
    for (const TableInfo& table : level.tables) {
      if (compacted == kAllLevels || compacted == level.level) {
        tables[{level.level, table.name}] = table.size_bytes;
      }
    }
  }
  return tables;
}

InputTables InputTablesOf(const v1::GetLevelsResponse& response, int compacted) {
  std::vector<LevelInfo> levels;
  for (const v1::Level& level : response.levels()) {
    levels.emplace_back().level = static_cast<int>(level.level());
    for (const v1::SSTable& table : level.sstables()) {
      levels.back().tables.push_back({.name = table.name(), .size_bytes = table.size_bytes()});
    }
  }
  return InputTablesOf(levels, compacted);
}

// Progress is the part of the first tables that has left its level. New writes do not set it back.
WorkDone CompactedBytes(const InputTables& before, const InputTables& now) {
  WorkDone work;
  for (const auto& [table, bytes] : before) {
    work.all += bytes;
    work.done += now.contains(table) ? 0 : bytes;
  }
  return work;
}

// `node` is empty for a directory.
int PrintCompaction(const ClientContext& context, const CompactionResult& result,
                    const std::string& node = "") {
  const std::uint64_t tables_read = result.tables_merged + result.tables_moved;
  const std::uint64_t tables_written = result.tables_written + result.tables_moved;
  JsonObject json{{"tables_read", tables_read},
                  {"tables_written", tables_written},
                  {"bytes_read", result.bytes_read},
                  {"bytes_written", result.bytes_written}};
  std::string text = std::to_string(tables_read) + " tables (" +
                     text::RoundedSize(result.bytes_read) + ") became " +
                     std::to_string(tables_written) + " (" +
                     text::RoundedSize(result.bytes_written) + ")";
  if (!node.empty()) {
    json.Add("node", node);
    text += " on the node at " + Write(Notation::kEscaped, node);
  }
  return context.PrintResult(json, text + "\n");
}

Reply<v1::TriggerCompactionResponse> AwaitCompaction(const ClientContext& context,
                                                     const ChosenNode& node,
                                                     const v1::TriggerCompactionRequest& request,
                                                     bool shows_progress) {
  const int level = request.all() ? kAllLevels : static_cast<int>(request.level());
  const InputTables before = InputTablesOf(node.levels, level);
  const std::uint64_t all = CompactedBytes(before, before).all;
  const auto done = std::make_shared<std::atomic<std::uint64_t>>(0);
  const ProgressTicker ticker(context.streams.err, shows_progress, "compacting " + node.address,
                              [&] { return WorkDone{.done = *done, .all = all}; });
  return RunOnNode(context, node.address, request,
                   [done, before, level](const v1::GetLevelsResponse& levels) {
                     *done = CompactedBytes(before, InputTablesOf(levels, level)).done;
                   });
}

Outcome CompactNode(const ClientContext& context, std::uint32_t level, bool all,
                    bool shows_progress) {
  v1::TriggerCompactionRequest request;
  request.set_level(level);
  request.set_all(all);
  FIRN_TRY_ASSIGN(const ChosenNode node, ChooseNode(context));
  FIRN_TRY_ASSIGN(const auto result, AwaitCompaction(context, node, request, shows_progress));
  return PrintCompaction(context,
                         {.tables_merged = result.tables_read(),
                          .tables_written = result.tables_written(),
                          .bytes_read = result.bytes_read(),
                          .bytes_written = result.bytes_written()},
                         node.address);
}

Result<CompactionResult> CompactDatabase(const ClientContext& context, Database& keys, int level,
                                         bool shows_progress) {
  const InputTables before = InputTablesOf(keys.Levels(), level);
  const ProgressTicker ticker(context.streams.err, shows_progress, "compacting", [&] {
    return CompactedBytes(before, InputTablesOf(keys.Levels(), level));
  });
  return level == kAllLevels ? keys.CompactRange() : keys.CompactLevel(level);
}

Outcome CompactDirectory(const ClientContext& context, const DirectoryCommand& command,
                         std::uint32_t level, const std::string& compression, bool shows_progress) {
  std::optional<Compression> chosen;
  const OptionField codec(&chosen);
  if (command.Has("--compression") && !codec.Set(compression)) {
    return Error{ErrorCode::kInvalidArgument, "--compression must be " + codec.DescribeType()};
  }
  StoreFlags& flags = command.store_flags();
  flags.opener = &flags.opener->ForCompaction(chosen);
  return RunAndClose(command.OpenDirectory(), [&](Store& store) -> Outcome {
    Database& keys = *store.keyspace();
    const int compacted = command.Has("--level") ? static_cast<int>(level) : kAllLevels;
    FIRN_TRY_ASSIGN(const CompactionResult result,
                    AsReply(CompactDatabase(context, keys, compacted, shows_progress)));
    return PrintCompaction(context, result);
  });
}

}  // namespace

void AddCompactCommand(const ClientRoot& root) {
  const DirectoryCommand command(
      root, "compact", "Compact the tables of a node or a database",
      "  firn compact\n  firn compact --level 1\n  firn compact --all\n"
      "  firn compact --data /var/lib/app\n\n"
      "A node compacts level 0 into the next level by default. In a directory, all levels are\n"
      "compacted by default, which frees the space of deleted and expired keys.\n"
      "Compacting all levels also gives the data its dense compression at once, and downloads\n"
      "any cold tables.\n",
      StoreAccess::kWrite);
  command.argument("--timeout").Help(kLongTimeoutHelp);
  command.DescribeNoKeys();
  command.AddKeyspaceFlag();
  command.RequireDataFor("--keyspace");
  const auto& level = command.Option("--level", "Level to compact [0]", 0U, InRange(0, 5));
  const bool& all = command.Flag("--all", "Compact all levels");
  command.argument("--all").Excludes({"--level"});
  command.argument("--keyspace").Excludes({"--level"});
  const auto& compression = command.Option(
      "--compression", "Codec for that database: dense, none, lz4 or zstd [as recorded]");
  command.RequireDataFor("--compression");
  const bool& progress = command.Flag("--progress", "Show progress even without a terminal");
  command.Run([&, command](const ClientContext& context) {
    return command.has_directory()
               ? CompactDirectory(context, command, level, compression, progress)
               : CompactNode(context, level, all, progress);
  });
}

}  // namespace firn::cli
