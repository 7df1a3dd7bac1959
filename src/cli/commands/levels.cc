// SPDX-License-Identifier: Apache-2.0
//
// `firn levels` lists a node's tables, or renders a database's levels from its manifest, as text or
// as an HTML page that animates their history. The database may be in use.
#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
#include <memory>
#include <vector>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/commands/dense_output.h"
#include "cli/common/blob_file_table.h"
#include "cli/common/command_output.h"
#include "cli/common/json_output.h"
#include "cli/common/path_kind.h"
#include "cli/common/text_table.h"
#include "cli/store/client_command.h"
#include "db/directory/directory_format.h"
#include "db/version/key_scale.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "db/version/version.h"
#include "env/posix_file_system.h"
#include "server/status/page/page_files.h"
#include "server/usage/file_sizes.h"

namespace firn::cli {

namespace {

struct LevelShape {
  std::vector<KeyScale::Range> tables;
  std::uint64_t bytes = 0;
};
using Shapes = std::map<int, LevelShape>;

// Adds what dense storage saves to the lists of files, if it saves anything in the store.
class Savings {
 public:
  void Add(const std::string& name, const server::FileSizes& sizes, bool is_live = true) {
    files_[name] = sizes;
    all_.Add(is_live ? sizes : server::FileSizes{});
  }
  const server::FileSizes& all() const { return all_; }

  // Each row but the header has a file's name in this column, and its size in the next.
  std::string Table(std::vector<TextRow> rows, std::size_t name_column) const {
    for (std::size_t i = 0; i < rows.size() && all_.saved_bytes > 0; ++i) {
      TextRow cells{"UNCOMPRESSED", "SAVED"};
      if (i > 0) {
        const server::FileSizes& sizes = files_.at(rows[i][name_column]);
        cells = {text::RoundedSize(sizes.uncompressed_bytes), SavingOf(sizes)};
      }
      rows[i].insert(rows[i].begin() + static_cast<std::ptrdiff_t>(name_column) + 2, cells.begin(),
                     cells.end());
    }
    return TextTable(rows);
  }

  JsonObject With(JsonObject file, const std::string& name) const {
    if (all_.saved_bytes > 0) {
      file.Add("uncompressed_bytes", files_.at(name).uncompressed_bytes);
      file.Add("saved_bytes", files_.at(name).saved_bytes);
    }
    return file;
  }

 private:
  std::map<std::string, server::FileSizes> files_;
  server::FileSizes all_;
};

// Marks the cells that the spans cover, at least one for each.
std::string BarOf(const std::vector<KeyScale::Span>& spans, long cells) {
  std::string bar(static_cast<std::size_t>(cells), '.');
  for (const KeyScale::Span& span : spans) {
    const long begin = std::min(std::lround(span.left * static_cast<double>(cells)), cells - 1);
    const long end = std::max(std::lround(span.right * static_cast<double>(cells)), begin + 1);
    std::fill(bar.begin() + begin, bar.begin() + end, '#');
  }
  return bar;
}

std::vector<TextRow> SummaryRows(const Shapes& levels) {
  std::vector<KeyScale::Range> tables;
  double total_bytes = 0;
  for (const auto& [number, level] : levels) {
    tables.insert(tables.end(), level.tables.begin(), level.tables.end());
    total_bytes += static_cast<double>(level.bytes);
  }
  const KeyScale scale(tables);
  std::vector<TextRow> rows{{"LEVEL", "TABLES", "SIZE", "SHARE OF BYTES", "KEY COVERAGE"}};
  for (const auto& [number, level] : levels) {
    std::vector<KeyScale::Span> bytes;
    if (level.bytes > 0) {
      bytes.push_back({0, static_cast<double>(level.bytes) / total_bytes});
    }
    std::vector<KeyScale::Span> keys;
    for (const KeyScale::Range& table : level.tables) {
      if (table.entries > 0) {
        keys.push_back(scale.SpanOf(table.first, table.last));
      }
    }
    rows.push_back({std::to_string(number), std::to_string(level.tables.size()),
                    text::RoundedSize(level.bytes), BarOf(bytes, 16), BarOf(keys, 40)});
  }
  return rows;
}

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

using Edits = std::vector<VersionEdit>;
using Tables = std::map<std::pair<int, std::string>, TableMeta>;  // By level and name.

Tables LiveTables(const Edits& edits) {
  Tables tables;
  for (const VersionEdit& edit : edits) {
    for (const VersionEdit::Removed& removed : edit.removed) {
      tables.erase({removed.level, Describe(removed.table)});
    }
    for (const VersionEdit::Added& added : edit.added) {
      tables.insert_or_assign({added.level, Describe(added.table.name)}, added.table);
    }
  }
  return tables;
}

// Also knows the deleted files, which the history lists.
Savings SavingsOf(const Edits& edits) {
  Savings savings;
  for (const VersionEdit& edit : edits) {
    for (const VersionEdit::Added& added : edit.added) {
      savings.Add(Describe(added.table.name), server::SizesOfFile(added.table), /*is_live=*/false);
    }
  }
  for (const auto& [id, file] : LiveTables(edits)) {
    savings.Add(id.second, server::SizesOfFile(file));
  }
  return savings;
}

Savings SavingsOf(const v1::GetLevelsResponse& response) {
  Savings savings;
  const auto add = [&savings](const auto& file) {
    savings.Add(file.name(), {file.uncompressed_bytes(), file.size_bytes(), file.saved_bytes()});
  };
  for (const v1::Level& level : response.levels()) {
    std::ranges::for_each(level.sstables(), add);
  }
  std::ranges::for_each(response.blob_files(), add);
  return savings;
}

Edits WithoutBlobFiles(Edits edits) {
  for (VersionEdit& edit : edits) {
    std::erase_if(edit.removed, [](const auto& removed) { return removed.table.is_blob_file(); });
    std::erase_if(edit.added, [](const auto& added) { return added.table.name.is_blob_file(); });
  }
  return edits;
}

Result<std::vector<BlobFileInfo>> LiveBlobFiles(Edits edits) {
  FIRN_TRY_ASSIGN(VersionEdit all, Combine(std::move(edits)));
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Version> version,
                  Version().Apply(std::move(all), nullptr));
  std::vector<BlobFileInfo> files;
  for (const BlobFile& blob : version->blob_files()) {
    files.push_back(InfoOf(blob));
  }
  return files;
}

JsonArray JsonOfBlobFiles(const std::vector<BlobFileInfo>& files, const Savings& savings) {
  JsonArray json;
  for (const BlobFileInfo& file : files) {
    json.Append(savings.With({{"name", file.name},
                              {"size_bytes", file.size_bytes},
                              {"garbage_bytes", file.garbage_bytes}},
                             file.name));
  }
  return json;
}

std::string TextBelowTables(const std::vector<BlobFileInfo>& files, const Savings& savings) {
  const std::string line = SavingLine(savings.all());
  return (files.empty() ? "" : "\n" + savings.Table(BlobFileRows(files), 0)) +
         (line.empty() ? "" : "\n" + line);
}

KeyScale::Range KeysOf(const TableMeta& table) {
  return {table.smallest_key(), table.largest_key(), table.properties.entry_count};
}

// All steps share the axis of the live tables, so that a table never moves sideways. Deleted tables
// count only if no others are left.
KeyScale ScaleOfHistory(const Edits& edits, const Tables& live) {
  std::vector<KeyScale::Range> ranges;
  for (const auto& [id, table] : live) {
    ranges.push_back(KeysOf(table));
  }
  for (const VersionEdit& edit : edits) {
    for (const VersionEdit::Added& added : edit.added) {
      ranges.push_back(KeysOf(added.table));
      if (!live.empty()) {
        ranges.back().entries = 0;
      }
    }
  }
  return KeyScale(ranges);
}

std::string TextOf(const Tables& live, const Savings& savings) {
  Shapes levels;
  std::vector<TextRow> rows{
      {"LEVEL", "TABLE", "SIZE", "ENTRIES", "TOMBSTONES", "SEQUENCES", "KEY RANGE"}};
  for (const auto& [id, table] : live) {
    levels[id.first].tables.push_back(KeysOf(table));
    levels[id.first].bytes += table.bytes();
    const TableProperties& properties = table.properties;
    rows.push_back({std::to_string(id.first), id.second, text::RoundedSize(table.bytes()),
                    std::to_string(properties.entry_count),
                    std::to_string(properties.tombstone_count),
                    std::to_string(properties.smallest_sequence.value) + " to " +
                        std::to_string(properties.largest_sequence.value),
                    Write(Notation::kEscaped, table.smallest_key()) + " to " +
                        Write(Notation::kEscaped, table.largest_key())});
  }
  return levels.empty() ? "no tables: any data is still in the write-ahead log\n"
                        : TextTable(SummaryRows(levels)) + "\n" + savings.Table(std::move(rows), 1);
}

JsonArray StepsOf(const Edits& edits, const Savings& savings) {
  const Tables live = LiveTables(edits);
  const KeyScale scale = ScaleOfHistory(edits, live);
  JsonArray steps;
  for (const VersionEdit& edit : edits) {
    JsonArray removed;
    for (const VersionEdit::Removed& each : edit.removed) {
      removed.Append(Describe(each.table));
    }
    JsonArray added;
    for (const auto& [level, table] : edit.added) {
      const TableProperties& properties = table.properties;
      const KeyScale::Span span = scale.SpanOf(table.smallest_key(), table.largest_key());
      added.Append(savings.With({{"name", Describe(table.name)},
                                 {"level", level},
                                 {"bytes", table.bytes()},
                                 {"entries", properties.entry_count},
                                 {"deletes", properties.tombstone_count},
                                 {"oldest", properties.smallest_sequence.value},
                                 {"newest", properties.largest_sequence.value},
                                 {"from", Write(Notation::kEscaped, table.smallest_key())},
                                 {"to", Write(Notation::kEscaped, table.largest_key())},
                                 {"left", span.left},
                                 {"right", span.right}},
                                Describe(table.name)));
    }
    if (!removed.empty() || !added.empty()) {
      steps.Append(JsonObject{{"removed", removed}, {"added", added}});
    }
  }
  return steps;
}

Result<void> WritePage(const std::string& path, const JsonArray& steps) {
  std::error_code missing;
  if (!CommandOutput::NamesDescriptor(path) && std::filesystem::file_size(path, missing) > 0 &&
      !missing && !FileStartsWith(*PosixFileSystem(), path, server::LevelsPageStart())) {
    return Error{ErrorCode::kAlreadyExists,
                 path + " is not a page of 'firn levels'; choose another file"};
  }
  return CommandOutput::WriteWhole(path, server::LevelsPage(steps.Text()),
                                   {.overwrites_in_place = true, .creation = {.mode = 0666}});
}

Result<void> DrawLevels(const ClientContext& context, const std::string& path,
                        const std::string& page) {
  if (path.empty()) {
    return Error{ErrorCode::kInvalidArgument, page.empty()
                                                  ? "--data must not be empty"
                                                  : "--html requires a database directory"};
  }
  FIRN_TRY_ASSIGN(const std::string directory, FindTables(path));
  FIRN_TRY_ASSIGN(const ManifestContent manifest, ReadCurrentManifest(directory));
  const Edits edits = WithoutBlobFiles(manifest.edits);
  if (!page.empty()) {
    return WritePage(page, StepsOf(edits, {}));
  }
  const Savings savings = SavingsOf(manifest.edits);
  FIRN_TRY_ASSIGN(const std::vector<BlobFileInfo> blob_files, LiveBlobFiles(manifest.edits));
  context.Print(context.is_json
                    ? JsonLine(WithSaving({{"steps", StepsOf(edits, savings)},
                                           {"blob_files", JsonOfBlobFiles(blob_files, savings)}},
                                          savings.all()))
                    : TextOf(LiveTables(edits), savings) + TextBelowTables(blob_files, savings));
  return {};
}

JsonObject ToJson(const ClientContext& context, const v1::Level& level, const Savings& savings) {
  JsonArray tables;
  for (const v1::SSTable& table : level.sstables()) {
    JsonObject json{
        {"name", table.name()}, {"size_bytes", table.size_bytes()}, {"entries", table.entries()}};
    AddBytes(json, "min_key", table.min_key(), context.notation);
    AddBytes(json, "max_key", table.max_key(), context.notation);
    tables.Append(savings.With(std::move(json), table.name()));
  }
  return {{"level", level.level()},
          {"sorted", level.sorted()},
          {"total_bytes", level.total_bytes()},
          {"max_bytes", level.max_bytes()},
          {"sstables", tables}};
}

std::string LevelsText(const ClientContext& context, const v1::GetLevelsResponse& response,
                       const Savings& savings) {
  Shapes shapes;
  std::map<std::string, std::string> limits{{"LEVEL", "LIMIT"}};  // By the first cell of a row.
  std::vector<TextRow> tables{{"LEVEL", "TABLE", "SIZE", "ENTRIES", "FROM", "TO"}};
  for (const v1::Level& level : response.levels()) {
    LevelShape& shape = shapes[static_cast<int>(level.level())];
    shape.bytes = level.total_bytes();
    limits[std::to_string(level.level())] = text::RoundedSize(level.max_bytes());
    for (const v1::SSTable& table : level.sstables()) {
      shape.tables.push_back({table.min_key(), table.max_key(), table.entries()});
      tables.push_back({std::to_string(level.level()), table.name(),
                        text::RoundedSize(table.size_bytes()), std::to_string(table.entries()),
                        context.Encode(table.min_key()), context.Encode(table.max_key())});
    }
  }
  std::vector<TextRow> levels = SummaryRows(shapes);
  for (TextRow& row : levels) {
    row.insert(row.end() - 2, limits[row.front()]);  // Before the two bars.
  }
  return TextTable(levels) + (tables.size() > 1 ? "\n" + savings.Table(tables, 1) : "");
}

}  // namespace

void AddLevelsCommand(const ClientRoot& root) {
  const ClientCommand command(root, "levels", "Show the LSM levels of a node or a local database",
                              "  firn levels\n  firn levels --node 127.0.0.1:7102 --json\n"
                              "  firn levels --data /var/lib/app --html levels.html\n");
  auto& directory =
      DirectoryArgument(command, "Database directory, or a cluster's URL", /*is_required=*/false);
  command.UseDataAsLocation(directory);
  const auto& page = command.Option("--html", "Write an HTML animation of the history of DIR");
  command.argument("--html").Placeholder("FILE");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    if (command.Has("--data") || !page.empty()) {
      const Result<void> drawn = DrawLevels(context, directory, page);
      if (!drawn) {
        context.Warn(drawn.error().Describe());
      }
      return drawn ? kOk : kFailed;
    }
    FIRN_TRY_ASSIGN(const auto response, context.Call(v1::GetLevelsRequest()));
    const Savings savings = SavingsOf(response);
    JsonArray levels;
    for (const v1::Level& level : response.levels()) {
      levels.Append(ToJson(context, level, savings));
    }
    std::vector<BlobFileInfo> blob_files;
    for (const v1::BlobFile& file : response.blob_files()) {
      blob_files.push_back({file.name(), file.size_bytes(), file.garbage_bytes()});
    }
    return context.PrintResult(
        WithSaving({{"levels", levels}, {"blob_files", JsonOfBlobFiles(blob_files, savings)}},
                   savings.all()),
        LevelsText(context, response, savings) + TextBelowTables(blob_files, savings));
  });
}

}  // namespace firn::cli
