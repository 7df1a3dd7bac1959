// SPDX-License-Identifier: Apache-2.0
#include "cli/levels_drawing.h"

#include <algorithm>
#include <array>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/check.h"
#include "cli/notation.h"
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

  double PlaceOf(std::string_view key) const {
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
                 ? Error{ErrorCode::kNotFound, directory + ": no database in it"}
                 : super.error();
    }
    Result<ManifestContent> content = ReadManifest(*files, directory, super->durable);
    if (content || content.error().code != ErrorCode::kNotFound || tries_left == 0) {
      return content;
    }
  }
}

Result<Drawing> DrawingOf(const std::string& directory) {
  if (directory.empty()) {
    return Error{ErrorCode::kInvalidArgument, "--html needs the directory of a database"};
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

Tables TablesNow(const Drawing& drawing) {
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
    return static_cast<std::size_t>(drawing.PlaceOf(key) * (kCells - 1));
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
  for (const auto& [place, table] : TablesNow(drawing)) {
    Level& level = levels[place.first];
    ++level.tables;
    level.bytes += table.bytes();
    Mark(level.cells, drawing, table);
    const TableProperties& properties = table.properties;
    rows.push_back({std::to_string(place.first), place.second, Bytes(table.bytes()),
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

Json JsonOf(const Drawing& drawing) {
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
                       {"left", drawing.PlaceOf(table.smallest_key())},
                       {"right", drawing.PlaceOf(table.largest_key())}});
    }
    if (!removed.empty() || !added.empty()) {
      steps.push_back({{"removed", removed}, {"added", added}});
    }
  }
  return steps;
}

Result<void> WritePage(const std::string& path, const Json& steps) {
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  file << LevelsPage(steps.dump());
  file.close();
  return file ? Result<void>() : Error{ErrorCode::kIo, path + ": it cannot be written"};
}

}  // namespace

int DrawLevels(const Dialogue& dialogue, const LevelsArguments& arguments) {
  const Result<Drawing> drawing = DrawingOf(arguments.directory);
  const Result<void> done = !drawing                 ? Result<void>(drawing.error())
                            : arguments.page.empty() ? Result<void>()
                                                     : WritePage(arguments.page, JsonOf(*drawing));
  if (!done) {
    std::fprintf(dialogue.streams.err, "levels: %s\n", done.error().Describe().c_str());
    return 1;
  }
  if (arguments.page.empty()) {
    dialogue.Say(dialogue.is_json ? JsonLine({{"steps", JsonOf(*drawing)}}) : TextOf(*drawing));
  }
  return kDone;
}

// --- HTML page.
//
// `firn levels --html` fills in the self-contained template levels_page.html.

namespace {

constexpr std::string_view kPage =
#include "levels_page.html.inc"
    ;
constexpr std::string_view kMark = "/* steps */";

}  // namespace

// Escapes < in the JSON, so that a key cannot close the script element.
std::string LevelsPage(const std::string& steps) {
  const std::size_t place = kPage.find(kMark);
  std::string page(kPage.substr(0, place));
  for (const char byte : steps) {
    byte == '<' ? page.append("\\u003c") : page.append(1, byte);
  }
  return page.append(kPage.substr(place + kMark.size()));
}

}  // namespace firn::cli
