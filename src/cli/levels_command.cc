// SPDX-License-Identifier: Apache-2.0
//
// `firn levels` lists a node's tables, or renders a database's levels from its manifest, as text or
// as an HTML page that animates their history. The database may be in use.
#include <algorithm>
#include <array>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/check.h"
#include "cli/client_command.h"
#include "cli/output.h"
#include "db/version/manifest.h"
#include "env/posix_file_system.h"

namespace firn::cli {

namespace {

constexpr std::size_t kCells = 48;

struct Drawing {
  std::vector<VersionEdit> edits;
  // All table boundary keys, sorted. A key's rank determines its position in the drawing.
  std::vector<std::string> bounds;

  double Position(std::string_view key) const {
    const auto at = std::ranges::lower_bound(bounds, key);
    return static_cast<double>(at - bounds.begin()) /
           static_cast<double>(std::max<std::size_t>(1, bounds.size() - 1));
  }
};

// Retries, because a writer may replace the manifest concurrently.
Result<ManifestContent> ReadCurrentManifest(const std::string& directory) {
  const std::shared_ptr<FileSystem> files = PosixFileSystem();
  for (int tries_left = 10;; --tries_left) {
    const Result<SuperSlot> super = Superblock::Read(*files, directory);
    if (!super) {
      return super.error().code == ErrorCode::kNotFound
                 ? Error{ErrorCode::kNotFound, directory + ": no database found"}
                 : super.error();
    }
    Result<ManifestContent> content = ReadManifest(*files, directory, super->durable);
    if (content || content.error().code != ErrorCode::kNotFound || tries_left == 0) {
      return content;
    }
  }
}

Result<Drawing> LoadDrawing(const std::string& directory) {
  if (directory.empty()) {
    return Error{ErrorCode::kInvalidArgument, "--html requires a database directory"};
  }
  FIRN_TRY_ASSIGN(ManifestContent content, ReadCurrentManifest(directory));
  std::set<std::string> bounds;
  for (const VersionEdit& edit : content.edits) {
    for (const VersionEdit::Added& added : edit.added) {
      bounds.emplace(added.table.smallest_key());
      bounds.emplace(added.table.largest_key());
    }
  }
  return Drawing{std::move(content.edits), {bounds.begin(), bounds.end()}};
}

using Tables = std::map<std::pair<int, std::string>, TableMeta>;  // By level and name.

Tables LiveTables(const Drawing& drawing) {
  Tables tables;
  for (const VersionEdit& edit : drawing.edits) {
    for (const VersionEdit::Removed& removed : edit.removed) {
      tables.erase({removed.level, Describe(removed.table)});
    }
    for (const VersionEdit::Added& added : edit.added) {
      tables.insert_or_assign({added.level, Describe(added.table.name)}, added.table);
    }
  }
  return tables;
}

// Marks the cells between the first and last key of a table.
void Mark(std::array<bool, kCells>& cells, const Drawing& drawing, const TableMeta& table) {
  const auto cell = [&](std::string_view key) {
    return static_cast<std::size_t>(drawing.Position(key) * (kCells - 1));
  };
  std::fill(cells.begin() + static_cast<std::ptrdiff_t>(cell(table.smallest_key())),
            cells.begin() + static_cast<std::ptrdiff_t>(cell(table.largest_key())) + 1, true);
}

std::string TextOf(const Drawing& drawing) {
  struct Level {
    std::size_t tables = 0;
    std::uint64_t bytes = 0;
    std::array<bool, kCells> cells{};
  };
  std::map<int, Level> levels;
  std::vector<TextRow> rows{{"LEVEL", "TABLE", "SIZE", "ENTRIES", "DELETES", "WRITES", "KEYS"}};
  for (const auto& [id, table] : LiveTables(drawing)) {
    Level& level = levels[id.first];
    ++level.tables;
    level.bytes += table.bytes();
    Mark(level.cells, drawing, table);
    const TableProperties& properties = table.properties;
    rows.push_back({std::to_string(id.first), id.second, Bytes(table.bytes()),
                    std::to_string(properties.entry_count),
                    std::to_string(properties.tombstone_count),
                    std::to_string(properties.smallest_sequence.value) + " to " +
                        std::to_string(properties.largest_sequence.value),
                    Write(Notation::kEscaped, table.smallest_key()) + " to " +
                        Write(Notation::kEscaped, table.largest_key())});
  }
  std::vector<TextRow> drawn{{"LEVEL", "TABLES", "SIZE", "KEYS, FROM THE FIRST TO THE LAST"}};
  for (const auto& [number, level] : levels) {
    std::string bar;
    for (const bool is_covered : level.cells) {
      bar += is_covered ? "#" : ".";
    }
    drawn.push_back(
        {std::to_string(number), std::to_string(level.tables), Bytes(level.bytes), bar});
  }
  return levels.empty() ? "no tables: all that there is lies in the log\n"
                        : TextTable(drawn) + "\n" + TextTable(rows);
}

Json ToJson(const Drawing& drawing) {
  Json steps = Json::array();
  for (const VersionEdit& edit : drawing.edits) {
    Json removed = Json::array();
    for (const VersionEdit::Removed& each : edit.removed) {
      removed.push_back(Describe(each.table));
    }
    Json added = Json::array();
    for (const auto& [level, table] : edit.added) {
      const TableProperties& properties = table.properties;
      added.push_back({{"name", Describe(table.name)},
                       {"level", level},
                       {"bytes", table.bytes()},
                       {"entries", properties.entry_count},
                       {"deletes", properties.tombstone_count},
                       {"oldest", properties.smallest_sequence.value},
                       {"newest", properties.largest_sequence.value},
                       {"from", Write(Notation::kEscaped, table.smallest_key())},
                       {"to", Write(Notation::kEscaped, table.largest_key())},
                       {"left", drawing.Position(table.smallest_key())},
                       {"right", drawing.Position(table.largest_key())}});
    }
    if (!removed.empty() || !added.empty()) {
      steps.push_back({{"removed", removed}, {"added", added}});
    }
  }
  return steps;
}

constexpr std::string_view kPage =
#include "levels_page.html.inc"
    ;
constexpr std::string_view kMark = "/* steps */";

// Fills in the page template. Escapes < in the JSON, so that a key cannot close the script element.
Result<void> WritePage(const std::string& path, const Json& steps) {
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  const std::size_t mark = kPage.find(kMark);
  file << kPage.substr(0, mark);
  for (const char byte : steps.dump()) {
    file << (byte == '<' ? "\\u003c" : std::string_view(&byte, 1));
  }
  file << kPage.substr(mark + kMark.size());
  file.close();
  return file ? Result<void>() : Error{ErrorCode::kIo, "cannot write " + path};
}

Result<void> DrawLevels(const ClientContext& context, const std::string& directory,
                        const std::string& page) {
  FIRN_TRY_ASSIGN(const Drawing drawing, LoadDrawing(directory));
  if (!page.empty()) {
    return WritePage(page, ToJson(drawing));
  }
  context.Print(context.is_json ? JsonLine({{"steps", ToJson(drawing)}}) : TextOf(drawing));
  return {};
}

Json ToJson(const ClientContext& context, const v1::Level& level) {
  Json tables = Json::array();
  for (const v1::SSTable& table : level.sstables()) {
    Json json{
        {"name", table.name()}, {"size_bytes", table.size_bytes()}, {"entries", table.entries()}};
    AddBytes(json, "min_key", table.min_key(), context.notation);
    AddBytes(json, "max_key", table.max_key(), context.notation);
    tables.push_back(std::move(json));
  }
  return {{"level", level.level()},
          {"sorted", level.sorted()},
          {"total_bytes", level.total_bytes()},
          {"max_bytes", level.max_bytes()},
          {"sstables", tables}};
}

std::string LevelsText(const ClientContext& context, const v1::GetLevelsResponse& response) {
  std::vector<TextRow> levels{{"LEVEL", "TABLES", "SIZE", "LIMIT"}};
  std::vector<TextRow> tables{{"LEVEL", "TABLE", "SIZE", "ENTRIES", "FROM", "TO"}};
  for (const v1::Level& level : response.levels()) {
    levels.push_back({std::to_string(level.level()), std::to_string(level.sstables_size()),
                      Bytes(level.total_bytes()), Bytes(level.max_bytes())});
    for (const v1::SSTable& table : level.sstables()) {
      tables.push_back({std::to_string(level.level()), table.name(), Bytes(table.size_bytes()),
                        std::to_string(table.entries()), context.Encode(table.min_key()),
                        context.Encode(table.max_key())});
    }
  }
  return TextTable(levels) + (tables.size() > 1 ? "\n" + TextTable(tables) : "");
}

}  // namespace

void AddLevelsCommand(const ClientRoot& root) {
  const ClientCommand command(root, "levels", "Show the LSM levels of a node or a local database",
                              "  firn levels\n  firn levels --node 127.0.0.1:7102 --json\n"
                              "  firn levels /var/lib/app --html levels.html\n");
  const auto& directory = command.Option("DIR", "Read this database instead of querying a node");
  const auto& page = command.Option("--html", "Write an HTML animation of the history of DIR");
  command.app().get_option("--html")->type_name("FILE");
  command.Run([&](const ClientContext& context) -> Outcome {
    if (!directory.empty() || !page.empty()) {
      const Result<void> drawn = DrawLevels(context, directory, page);
      if (!drawn) {
        context.Warn(drawn.error().Describe());
      }
      return drawn ? kOk : kFailed;
    }
    FIRN_TRY_ASSIGN(const auto response, context.Call(v1::GetLevelsRequest()));
    Json levels = Json::array();
    for (const v1::Level& level : response.levels()) {
      levels.push_back(ToJson(context, level));
    }
    return context.PrintResult({{"levels", levels}}, LevelsText(context, response));
  });
}

}  // namespace firn::cli
