// SPDX-License-Identifier: Apache-2.0
#include "db/statistics.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "db/tree/view.h"
#include "db/version/damage.h"
#include "firn/statistics.h"

namespace firn {

namespace {

std::uint64_t Value(const Counter& counter) { return counter.load(std::memory_order_relaxed); }

double Ratio(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}

}  // namespace

std::string_view Name(MirrorStatus::State state) {
  switch (state) {
    case MirrorStatus::State::kCopying: return "copying";
    case MirrorStatus::State::kCurrent: return "current";
    case MirrorStatus::State::kBehind: return "behind";
    case MirrorStatus::State::kStopped: break;
  }
  return "stopped";
}

double Statistics::WriteAmplification() const {
  return Ratio(flush_bytes_written + compaction_bytes_written, user_bytes);
}

double Statistics::ReadAmplification() const { return Ratio(blocks_consulted, gets); }

std::string Describe(const Statistics& s) {
  std::string text;
  auto line = [&text](std::string_view name, const std::string& value) {
    text.append(name).append(": ").append(value).append("\n");
  };
  auto count = [&line](std::string_view name, std::uint64_t value) {
    line(name, std::to_string(value));
  };
  count("writes", s.writes);
  count("user_bytes", s.user_bytes);
  count("wal_bytes", s.wal_bytes);
  count("wal_syncs", s.wal_syncs);
  count("memtable_bytes", s.memtable_bytes);
  count("write_delays", s.write_delays);
  count("delay_memtables_ns", static_cast<std::uint64_t>(s.delay_memtables.count()));
  count("delay_level0_ns", static_cast<std::uint64_t>(s.delay_level0.count()));
  count("delay_debt_ns", static_cast<std::uint64_t>(s.delay_debt.count()));
  count("flushes", s.flushes);
  count("flush_bytes_written", s.flush_bytes_written);
  count("compactions", s.compactions);
  count("compactions_pending", s.compactions_pending);
  count("compaction_bytes_read", s.compaction_bytes_read);
  count("compaction_bytes_written", s.compaction_bytes_written);
  count("compaction_entries_dropped", s.compaction_entries_dropped);
  count("gets", s.gets);
  count("gets_found", s.gets_found);
  count("memtable_hits", s.memtable_hits);
  count("filter_checks", s.filter_checks);
  count("filter_useful", s.filter_useful);
  count("filter_false_positives", s.filter_false_positives);
  count("blocks_consulted", s.blocks_consulted);
  count("cache_hits", s.cache_hits);
  count("cache_misses", s.cache_misses);
  count("cache_bytes", s.cache_bytes);
  count("table_bytes_read", s.table_bytes_read);
  count("damaged_tables", s.damaged_tables);
  count("tables_to_delete", s.tables_to_delete);
  line("write_amplification", std::to_string(s.WriteAmplification()));
  line("read_amplification", std::to_string(s.ReadAmplification()));
  return text;
}

void AddWriteStatistics(const WriteCounters& writes, const LogCounters& log, Statistics& s) {
  s.writes = Value(writes.writes);
  s.user_bytes = Value(writes.user_bytes);
  s.wal_bytes = log.appended_bytes;
  s.wal_syncs = log.syncs;
  s.write_delays = Value(writes.delays);
  s.delay_memtables = std::chrono::nanoseconds(Value(writes.delay_memtables_ns));
  s.delay_level0 = std::chrono::nanoseconds(Value(writes.delay_level0_ns));
  s.delay_debt = std::chrono::nanoseconds(Value(writes.delay_debt_ns));

  s.flushes = Value(writes.flushes);
  s.flush_bytes_written = Value(writes.flush_bytes_written);
  s.compactions = Value(writes.compactions);
  s.compaction_bytes_read = Value(writes.compaction_bytes_read);
  s.compaction_bytes_written = Value(writes.compaction_bytes_written);
  s.compaction_entries_dropped = Value(writes.compaction_entries_dropped);
}

Statistics ReadStatistics(const EngineState& state, const ReadCounters& reads) {
  Statistics s;
  const std::shared_ptr<const View> view = state.view();
  s.memtable_bytes = view->active->memory_bytes() + state.memory->FrozenBytes(view->active.get()) +
                     state.memory->spare_chunk_bytes() + state.memory->range_tombstone_bytes();
  s.gets = reads.Sum(ReadEvent::kGets);
  s.gets_found = reads.Sum(ReadEvent::kGetsFound);
  s.memtable_hits = reads.Sum(ReadEvent::kMemtableHits);
  const TableCounters& tables = state.memory->cache()->counters();
  s.filter_useful = tables.Sum(TableCounter::kFilterUseful);
  s.filter_checks = s.filter_useful + tables.Sum(TableCounter::kFilterPassed);
  s.filter_false_positives = tables.Sum(TableCounter::kFilterFalsePositives);
  s.blocks_consulted = tables.Sum(TableCounter::kBlocksSearched);
  s.cache_hits = tables.Sum(TableCounter::kCacheHits);
  s.cache_misses = tables.Sum(TableCounter::kCacheMisses);
  s.table_bytes_read = tables.Sum(TableCounter::kFileBytesRead);
  s.cache_bytes = state.memory->cache()->used_bytes();
  s.damaged_tables = CountDamagedTables(*view->version, state.tree.damage());
  s.tables_to_delete = state.tree.tables_to_delete();
  return s;
}

std::vector<LevelInfo> ListLevels(const EngineState& state) {
  const std::shared_ptr<const Version> version = state.view()->version;
  std::vector<LevelInfo> levels;
  for (int level = 0; level < kLevelCount; ++level) {
    LevelInfo info{.level = level,
                   .tables = {},
                   .total_bytes = version->bytes(level),
                   .max_bytes = state.setup.limits.MaxBytes(level),
                   .sorted = level > 0};
    for (const auto& table : version->tables(level)) {
      info.tables.push_back(InfoOf(table->meta()));
      // Separated values do not count against the limit, so they add to both sizes.
      const std::uint64_t separated = version->blobs().StoredBytesOf(table->meta());
      info.total_bytes += separated;
      info.max_bytes += std::min(separated, UINT64_MAX - info.max_bytes);
    }
    // The limit counts what dense tables save.
    const std::uint64_t saved = version->quick_bytes(level) - version->bytes(level);
    info.max_bytes -= std::min(saved, info.max_bytes - 1);
    levels.push_back(std::move(info));
  }
  for (const auto& table : version->empty_tables()) {
    levels[0].tables.push_back(InfoOf(table->meta()));
    levels[0].total_bytes += table->meta().bytes();
  }
  return levels;
}

std::vector<BlobFileInfo> ListBlobFiles(const EngineState& state) {
  const std::shared_ptr<const Version> version = state.view()->version;
  std::vector<BlobFileInfo> files;
  for (const BlobFile& blob : version->blob_files()) {
    files.push_back(InfoOf(blob));
  }
  return files;
}

}  // namespace firn
