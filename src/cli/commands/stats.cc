// SPDX-License-Identifier: Apache-2.0
//
// `firn stats` shows the counters of a node's store. Counters live in the process that has a
// database open, so for a directory it shows what the files tell.
#include <vector>

#include "base/check.h"
#include "base/duration.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/common/json_output.h"
#include "cli/common/path_kind.h"
#include "cli/common/text_table.h"
#include "cli/store/directory_command.h"
#include "cli/store/directory_opener.h"
#include "db/database_handle.h"
#include "db/tree/view.h"
#include "server/usage/file_sizes.h"

namespace firn::cli {

namespace {

std::string Fixed(double number) {
  char text[32];
  std::snprintf(text, sizeof text, "%.2f", number);
  return text;
}

JsonObject ToJson(const v1::GetStorageStatsResponse& stats) {
  JsonArray stalls;
  for (const v1::Stall& stall : stats.stalls()) {
    stalls.Append(JsonObject{
        {"cause", stall.cause()}, {"count", stall.count()}, {"duration_us", stall.duration_us()}});
  }
  JsonArray timings;
  for (const v1::Timing& timing : stats.timings()) {
    timings.Append(JsonObject{{"what", timing.what()},
                              {"count", timing.count()},
                              {"total_us", timing.total_us()},
                              {"median_us", timing.median_us()},
                              {"p99_us", timing.p99_us()},
                              {"recent_median_us", timing.recent_median_us()}});
  }
  return {{"read_amplification", stats.read_amplification()},
          {"write_amplification", stats.write_amplification()},
          {"space_amplification", stats.space_amplification()},
          {"point_reads", stats.point_reads()},
          {"blocks_consulted", stats.blocks_consulted()},
          {"filter_checks", stats.filter_checks()},
          {"filter_rejections", stats.filter_rejections()},
          {"filter_false_positives", stats.filter_false_positives()},
          {"cache_hits", stats.cache_hits()},
          {"cache_misses", stats.cache_misses()},
          {"memory_bytes", stats.memory_bytes()},
          {"memory_budget", stats.memory_budget()},
          {"stalls", stalls},
          {"timings", timings},
          {"slow_because", JsonArray::Of(stats.slow_because())}};
}

// "0.35 ms"
std::string Milliseconds(std::uint64_t microseconds) {
  return Fixed(static_cast<double>(microseconds) / 1000) + " ms";
}

std::string TimingsText(const v1::GetStorageStatsResponse& stats) {
  std::vector<TextRow> rows{{"LATENCY", "COUNT", "MEDIAN", "P99", "RECENT"}};
  for (const v1::Timing& timing : stats.timings()) {
    rows.push_back({timing.what(), std::to_string(timing.count()), Milliseconds(timing.median_us()),
                    Milliseconds(timing.p99_us()), Milliseconds(timing.recent_median_us())});
  }
  std::string text = rows.size() > 1 ? "\n" + TextTable(rows) : "";
  for (const std::string& cause : stats.slow_because()) {
    text += "\ncurrently slow: " + cause;
  }
  return stats.slow_because().empty() ? text : text + "\n";
}

std::string StatsText(const v1::GetStorageStatsResponse& stats) {
  const auto number = [](std::uint64_t value) { return std::to_string(value); };
  std::vector<TextRow> rows{
      {"WHAT", "VALUE", "MEANING"},
      {"read amplification", Fixed(stats.read_amplification()), "blocks consulted per point read"},
      {"write amplification", Fixed(stats.write_amplification()), "bytes written per byte flushed"},
      {"space amplification", Fixed(stats.space_amplification()),
       "bytes on disk per byte of live data"},
      {"point reads", number(stats.point_reads()), ""},
      {"filter checks", number(stats.filter_checks()), ""},
      {"filter rejections", number(stats.filter_rejections()), "table reads avoided"},
      {"filter false positives", number(stats.filter_false_positives()), "unnecessary table reads"},
      {"cache hits", number(stats.cache_hits()), ""},
      {"cache misses", number(stats.cache_misses()), ""},
      {"memory", text::RoundedSize(stats.memory_bytes()),
       "of " + text::RoundedSize(stats.memory_budget())}};
  for (const v1::Stall& stall : stats.stalls()) {
    rows.push_back({"stalls: " + stall.cause(), number(stall.count()),
                    Milliseconds(stall.duration_us()) + " total"});
  }
  return TextTable(rows) + TimingsText(stats);
}

// The same figures as a table and as JSON.
class DirectoryFigures {
 public:
  void Add(const char* name, const JsonValue& value, TextRow row) {
    json_.Add(name, value);
    rows_.push_back(std::move(row));
  }
  void AddCount(const char* name, std::uint64_t count, const char* what, const char* meaning = "") {
    Add(name, count, {what, std::to_string(count), meaning});
  }
  void AddSize(const char* name, std::uint64_t bytes, const char* what, const char* meaning) {
    Add(name, bytes, {what, text::RoundedSize(bytes), meaning});
  }
  int Print(const ClientContext& context) const {
    return context.PrintResult(json_, TextTable(rows_));
  }

 private:
  JsonObject json_;
  std::vector<TextRow> rows_{{"WHAT", "VALUE", "MEANING"}};
};

Result<DirectoryFigures> MeasureFigures(const StoreFlags& flags) {
  FIRN_TRY_ASSIGN(const std::string directory, FindTables(flags.directory));
  FIRN_TRY_ASSIGN(const std::shared_ptr<Engine> engine, flags.opener->OpenUnchanged(directory));
  const Database database = DatabaseOf(engine);
  FIRN_TRY_ASSIGN(const std::vector<std::string> keyspaces, database.Keyspaces());
  FIRN_TRY_ASSIGN(const std::chrono::seconds retention, ReadChangeRetention(directory));
  std::uint64_t tables = 0;
  std::uint64_t entries = 0;
  for (const LevelInfo& level : database.Levels()) {
    tables += level.tables.size();
    for (const TableInfo& table : level.tables) {
      entries += table.entries;
    }
  }
  const server::FileSizes sizes = server::SizesOfAllFiles(*engine);
  const double amplification = server::SpaceAmplification(*engine);
  DirectoryFigures figures;
  figures.AddCount("sequence", engine->LatestSequence().value, "sequence", "of the last write");
  figures.AddCount("keyspaces", keyspaces.size(), "keyspaces");
  figures.AddCount("tables", tables, "tables");
  figures.AddCount("blob_files", database.BlobFiles().size(), "blob files");
  figures.AddCount("entries", entries, "entries", "in tables, with old versions and tombstones");
  figures.AddSize("stored_bytes", sizes.stored_bytes, "stored", "all tables and blob files");
  figures.AddSize("uncompressed_bytes", sizes.uncompressed_bytes, "uncompressed",
                  "their keys and values");
  figures.AddSize("unflushed_bytes", UnflushedBytes(*engine->CurrentViewReference()), "unflushed",
                  "only in the write-ahead log");
  figures.Add("space_amplification", amplification,
              {"space amplification", Fixed(amplification), "bytes on disk per byte of live data"});
  figures.Add("change_retention_seconds", retention.count(),
              {"change retention", retention.count() > 0 ? FormatDuration(retention) : "none",
               "how far back 'firn watch' can start"});
  return figures;
}

}  // namespace

void AddStatsCommand(const ClientRoot& root) {
  const DirectoryCommand command(
      root, "stats", "Show the storage statistics of a node or a database",
      "  firn stats\n  firn stats --data /var/lib/app\n\n"
      "A node reports its counters and latencies. A directory stores none, so --data shows what\n"
      "its files hold.\n\n"
      "RECENT is the median latency of the last 30 seconds. Stalls for 'memtables' mean that\n"
      "all memtables wait for a flush. Stalls for 'level 0' or 'compaction debt' mean that\n"
      "levels stay above their size limits. A leader then throttles writes, and a follower\n"
      "applies them more slowly. The limit of level 0 grows with the memtable size.\n",
      StoreAccess::kRead);
  command.Run([command](const ClientContext& context) -> Outcome {
    if (command.has_directory()) {
      FIRN_TRY_ASSIGN(const DirectoryFigures figures,
                      AsReply(MeasureFigures(command.store_flags())));
      return figures.Print(context);
    }
    FIRN_TRY_ASSIGN(const auto stats, context.Call(v1::GetStorageStatsRequest()));
    return context.PrintResult(ToJson(stats), StatsText(stats));
  });
}

}  // namespace firn::cli
