// SPDX-License-Identifier: Apache-2.0
//
// Commands for one node's storage: stats, flush, compact, backup.
#include <unistd.h>

#include <cerrno>
#include <optional>
#include <vector>

#include "base/check.h"
#include "cli/atomic_file.h"
#include "cli/client_command.h"
#include "replica/backup/backup_format.h"

namespace firn::cli {
namespace {

std::string Fixed(double number) {
  char text[32];
  std::snprintf(text, sizeof text, "%.2f", number);
  return text;
}

Json ToJson(const v1::GetStorageStatsResponse& stats) {
  Json stalls = Json::array();
  for (const v1::Stall& stall : stats.stalls()) {
    stalls.push_back(
        {{"cause", stall.cause()}, {"count", stall.count()}, {"duration_us", stall.duration_us()}});
  }
  Json timings = Json::array();
  for (const v1::Timing& timing : stats.timings()) {
    timings.push_back({{"what", timing.what()},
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
          {"slow_because", stats.slow_because()}};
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
      {"memory", Bytes(stats.memory_bytes()), "of " + Bytes(stats.memory_budget())}};
  for (const v1::Stall& stall : stats.stalls()) {
    rows.push_back({"stalls: " + stall.cause(), number(stall.count()),
                    Milliseconds(stall.duration_us()) + " total"});
  }
  return TextTable(rows) + TimingsText(stats);
}

void AddStats(const ClientRoot& root) {
  const ClientCommand command(root, "stats", "Show a node's storage statistics and latencies",
                              "  firn stats\n");
  command.Run([&](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const auto stats, context.Call(v1::GetStorageStatsRequest()));
    return context.PrintResult(ToJson(stats), StatsText(stats));
  });
}

void AddFlush(const ClientRoot& root) {
  const ClientCommand command(root, "flush", "Flush a node's memtables", "  firn flush\n");
  command.Run([&](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const auto table, context.Call(v1::FlushMemTableRequest()));
    const std::string text = table.sstable() + ": " + std::to_string(table.entries()) +
                             " entries, " + Bytes(table.size_bytes()) + "\n";
    return context.PrintResult({{"sstable", table.sstable()},
                                {"entries", table.entries()},
                                {"size_bytes", table.size_bytes()}},
                               table.sstable().empty() ? "nothing to flush\n" : text);
  });
}

void AddCompact(const ClientRoot& root) {
  const ClientCommand command(root, "compact", "Compact a level of a node into the next level",
                              "  firn compact\n  firn compact --level 1\n  firn compact --all\n");
  const auto& level = command.Option("--level", "Level to compact [0]", 0U, CLI::Range(0, 5));
  const bool& all = command.Flag("--all", "Compact all levels");
  command.app().get_option("--all")->excludes("--level");
  command.Run([&](const ClientContext& context) -> Outcome {
    v1::TriggerCompactionRequest request;
    request.set_level(level);
    request.set_all(all);
    FIRN_TRY_ASSIGN(const auto result, context.Call(request));
    return context.PrintResult({{"tables_read", result.tables_read()},
                                {"tables_written", result.tables_written()},
                                {"bytes_read", result.bytes_read()},
                                {"bytes_written", result.bytes_written()}},
                               std::to_string(result.tables_read()) + " tables (" +
                                   Bytes(result.bytes_read()) + ") became " +
                                   std::to_string(result.tables_written()) + " (" +
                                   Bytes(result.bytes_written()) + ")\n");
  });
}

// Streams a backup to `file`, or to standard output if there is none. `reader` verifies it.
Outcome DownloadBackup(const ClientContext& context, std::optional<AtomicFile>& file,
                       BackupReader& reader, bool show_progress) {
  ProgressLine progress(context.streams.err, show_progress);
  client::BackupStream backup = context.client->Backup(context.options);
  while (true) {
    FIRN_TRY_ASSIGN(const std::optional<std::string> chunk, backup.Next());
    if (!chunk) {
      break;
    }
    FIRN_TRY(reader.Take(*chunk));
    progress.Show(reader.file_bytes(), reader.head() ? reader.head()->bytes : 0);
    if (file) {
      FIRN_TRY(file->Append(*chunk));
    } else if (std::fwrite(chunk->data(), chunk->size(), 1, context.streams.out) != 1 ||
               std::fflush(context.streams.out) != 0) {
      return posix::SyncError("write", "standard output", errno);
    }
  }
  FIRN_TRY(reader.End());
  if (file) {
    FIRN_TRY(file->Finish());
  }
  return kOk;
}

void AddBackup(const ClientRoot& root) {
  const ClientCommand command(
      root, "backup", "Save an online backup of the store",
      "  firn backup monday.firn\n"
      "  firn backup - --node 10.0.0.2:7101 | zstd > monday.firn.zst\n"
      "  firn restore monday.firn --data /var/lib/firn\n\n"
      "The backup contains every write acknowledged before it starts. The file is\n"
      "renamed into place once it is complete and synced.\n");
  command.app()
      .get_option("--timeout")
      ->description("Seconds to wait for each response [120 once the transfer has started]");
  const auto& path = command.Required("FILE", "Output file, or - for standard output");
  const bool& force = command.Flag("--force", "Overwrite an existing file");
  const bool& progress = command.Flag("--progress", "Show progress even without a terminal");
  command.Run([&](const ClientContext& context) -> Outcome {
    KeepNewFilesPrivate();
    std::optional<AtomicFile> file;
    if (path != "-") {
      FIRN_TRY_ASSIGN(AtomicFile created, AtomicFile::Begin(path, force));
      file.emplace(std::move(created));
    } else if (::isatty(::fileno(context.streams.out)) == 1) {
      return Error{ErrorCode::kInvalidArgument,
                   "standard output is a terminal: specify a file or use a pipe"};
    }
    BackupReader::Visitor discard;
    BackupReader reader("the backup", discard);
    const int exit_code = context.Report(DownloadBackup(context, file, reader, progress));
    if (exit_code != kOk && !file && reader.offset() > 0) {
      context.Warn("the output is truncated, and 'firn restore' will reject it");
    }
    if (exit_code != kOk || !file) {
      return exit_code;
    }
    const BackupHead& head = *reader.head();
    const std::string cluster = ClusterName(head.cluster);
    return context.PrintResult({{"file", path},
                                {"size_bytes", reader.offset()},
                                {"cluster_id", cluster},
                                {"index", head.index},
                                {"term", head.term},
                                {"revision", head.revision}},
                               path + ": " + Bytes(reader.offset()) + ", cluster " + cluster +
                                   " up to revision " + std::to_string(head.revision) + "\n");
  });
}

}  // namespace

void AddStorageCommands(const ClientRoot& root) {
  AddStats(root);
  AddFlush(root);
  AddCompact(root);
  AddBackup(root);
}

}  // namespace firn::cli
