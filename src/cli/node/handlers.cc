// SPDX-License-Identifier: Apache-2.0
#include "cli/node/handlers.h"

#include <functional>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "cli/node/node.h"
#include "db/deferred_sync.h"
#include "db/tree/view.h"
#include "db/version/table_file.h"

namespace firn::node {

namespace {

// The reply waits for SyncerOf, so that pipelined writes share a sync.
Result<Reply> Write(Engine& engine, CommitRequest& write) {
  FIRN_TRY(engine.Write(write, {.durability = Durability::kProcess}));
  return Reply{{"size_bytes", engine.CurrentViewReference()->active->data_bytes()}};
}

Result<Reply> Put(Engine& engine, const Request& request) {
  CommitRequest write;
  FIRN_TRY_ASSIGN(write.key, request.Key());
  FIRN_TRY_ASSIGN(write.value, request.Text("value"));
  return Write(engine, write);
}

Result<Reply> Delete(Engine& engine, const Request& request) {
  CommitRequest write;
  write.kind = Kind::kDelete;
  FIRN_TRY_ASSIGN(write.key, request.Key());
  return Write(engine, write);
}

// Names the source that resolved a read. A miss is attributed to the memtable, which is checked
// first.
std::string SourceName(const ReadTrace& trace) {
  const bool is_level = trace.source != ReadTrace::kNowhere && trace.source != ReadTrace::kMemtable;
  return is_level ? "L" + std::to_string(trace.source) : "memtable";
}

Result<Reply> Get(Engine& engine, const Request& request) {
  FIRN_TRY_ASSIGN(const std::string_view key, request.Key());
  FIRN_TRY_ASSIGN(TracedRead read, engine.Get(key, {}));
  return Reply{{"value", read.value ? Reply(*std::move(read.value)) : Reply()},
               {"source", SourceName(read.trace)}};
}

Result<ScanOptions> ScanBounds(const Request& request) {
  ScanOptions bounds;
  if (request.Has("start")) {
    FIRN_TRY_ASSIGN(bounds.lower, request.Text("start"));
  }
  if (request.Has("end")) {
    FIRN_TRY_ASSIGN(bounds.upper, request.Text("end"));
  }
  if (request.Has("inclusive")) {
    FIRN_TRY_ASSIGN(const JsonValue* inclusive, request.Field("inclusive", "boolean"));
    if (bounds.upper && inclusive->get<bool>()) {
      bounds.upper->push_back('\0');  // The first key after `end`.
    }
  }
  return bounds;
}

// Replies are built in memory, so their size is limited. Entries are serialized one by one, because
// a tree of small entries is many times larger than its text.
Result<Reply> Scan(Engine& engine, std::size_t bytes_max, const Request& request) {
  FIRN_TRY_ASSIGN(const ScanOptions bounds, ScanBounds(request));
  FIRN_TRY_ASSIGN(std::uint64_t left, request.Has("limit") ? request.Integer("limit") : UINT64_MAX);
  Iterator entry = engine.NewIterator(bounds);
  if (left > 0) {
    entry.SeekToFirst();
  }
  std::string entries = "[";
  while (left > 0 && entry.valid()) {
    entries += entries.size() > 1 ? ", " : "";
    if (!AppendJson(entries, {{"key", entry.key()}, {"value", entry.value()}})) {
      return Error{
          ErrorCode::kUnsupported,
          "the key " + Printable(entry.key()) +
              " or its value is not UTF-8, so JSON cannot hold it: read it with 'firn scan'"};
    }
    if (entries.size() > bytes_max) {
      return Error{ErrorCode::kInvalidArgument, "the reply would exceed " +
                                                    std::to_string(bytes_max) +
                                                    " bytes: use limit to page through the range"};
    }
    if (--left > 0) {
      entry.Next();
    }
  }
  FIRN_TRY(entry.status());
  entries += ']';
  return Reply{{"entries", Reply::binary({entries.begin(), entries.end()})}};
}

Result<Reply> AppendLog(PlainLog& log, const Request& request) {
  FIRN_TRY_ASSIGN(const std::string_view payload, request.Text("payload"));
  FIRN_TRY_ASSIGN(const PlainLog::Appended appended, log.Append(payload));
  return Reply{
      {"offset", appended.offset}, {"length", payload.size()}, {"checksum", appended.checksum}};
}

Result<Reply> ReadLog(PlainLog& log, const Request& request) {
  FIRN_TRY_ASSIGN(const std::uint64_t offset, request.Integer("offset"));
  FIRN_TRY_ASSIGN(const PlainLog::Entry entry, log.Read(offset));
  // Damage may leave bytes that are no text, and the reply must still report the checksum.
  std::string unused;
  const bool has_text = entry.checksum_is_valid || AppendJson(unused, entry.payload);
  return Reply{{"payload", has_text ? Reply(entry.payload) : Reply()},
               {"checksum_valid", entry.checksum_is_valid}};
}

Result<Reply> LogInfo(PlainLog& log, const Request&) {
  FIRN_TRY_ASSIGN(const PlainLog::Info info, log.GetInfo());
  return Reply{{"entries", info.entries}, {"total_bytes", info.bytes}, {"fsynced", info.is_synced}};
}

// "set k=v" sets k; any other payload changes nothing.
void Replay(std::string_view payload, std::map<std::string, std::string, std::less<>>& state) {
  constexpr std::string_view kSet = "set ";
  const std::size_t equals = payload.find('=');
  if (payload.starts_with(kSet) && equals != std::string_view::npos) {
    state.insert_or_assign(std::string(payload.substr(kSet.size(), equals - kSet.size())),
                           payload.substr(equals + 1));
  }
}

// A recovery exercise on a log that the message supplies.
Result<Reply> Recover(const Request& request) {
  FIRN_TRY_ASSIGN(const JsonValue* entries, request.Array("wal_entries", "object"));
  std::map<std::string, std::string, std::less<>> state;
  std::size_t skipped = 0;
  for (const JsonValue& fields : *entries) {
    const Request entry(fields);
    if (entry.Has("offset")) {
      FIRN_TRY(entry.Integer("offset"));
    }
    FIRN_TRY_ASSIGN(const std::string_view payload, entry.Text("payload"));
    FIRN_TRY_ASSIGN(const std::string_view checksum, entry.Text("checksum"));
    if (checksum != "valid" && checksum != "invalid") {
      return Error{ErrorCode::kInvalidArgument,
                   R"(field checksum is neither "valid" nor "invalid")"};
    }
    // Skip everything after a corrupt entry, since it may depend on lost data.
    if (skipped > 0 || checksum == "invalid") {
      ++skipped;
    } else {
      Replay(payload, state);
    }
  }
  return Reply{{"entries_replayed", entries->size() - skipped},
               {"entries_skipped", skipped},
               {"state", state}};
}

Result<Reply> DescribeLevels(const Engine& engine, const Request&) {
  Reply levels = Reply::array();
  for (const LevelInfo& level : engine.Levels()) {
    levels.push_back({{"level", level.level},
                      {"sstables", level.tables.size()},
                      {"total_bytes", level.total_bytes},
                      {"sorted", level.sorted},
                      {"max_bytes", level.max_bytes}});
  }
  return Reply{{"levels", levels}};
}

Result<Reply> ReadLevels(const Engine& engine, const Request& request) {
  FIRN_TRY_ASSIGN(const std::string_view key, request.Key());
  FIRN_TRY_ASSIGN(const TracedRead read, engine.Get(key, {}));
  // A tombstone ends the read, but does not count as finding the key.
  return Reply{{"value", read.value ? Reply(*read.value) : Reply()},
               {"found_at", read.value ? Reply(SourceName(read.trace)) : Reply()},
               {"levels_checked", read.trace.levels_checked}};
}

Result<Reply> Compact(Engine& engine, const Request& request) {
  FIRN_TRY_ASSIGN(const std::uint64_t source, request.Integer("source_level", 0, kLevelCount - 2));
  FIRN_TRY_ASSIGN(const std::uint64_t target, request.Integer("target_level", 1, kLevelCount - 1));
  if (target != source + 1) {
    return Error{ErrorCode::kInvalidArgument, "field target_level is " + std::to_string(target) +
                                                  ", expected " + std::to_string(source + 1)};
  }
  FIRN_TRY_ASSIGN(const CompactionResult result, engine.CompactLevel(static_cast<int>(source)));
  // A trivial move counts as one input table and one output table.
  return Reply{{"sstables_merged", result.tables_merged + result.tables_moved},
               {"new_sstables", result.tables_written + result.tables_moved},
               {"keys_deduplicated", result.entries_dropped},
               {"bytes_read", result.bytes_read},
               {"bytes_written", result.bytes_written},
               {"write_amplification", engine.GetStatistics().WriteAmplification()}};
}

Result<Reply> DescribeCompactions(const Engine& engine, const Request&) {
  const Statistics statistics = engine.GetStatistics();
  return Reply{{"pending_compactions", statistics.compactions_pending},
               {"total_compactions", statistics.compactions},
               {"total_bytes_compacted", statistics.compaction_bytes_written}};
}

Result<Reply> Flush(Engine& engine, const Request& request) {
  std::optional<std::uint64_t> memtable_bytes;
  if (request.Has("memtable_size_bytes")) {
    FIRN_TRY_ASSIGN(memtable_bytes, request.Integer("memtable_size_bytes", 1));
  }
  FIRN_TRY_ASSIGN(const FlushResult flushed, engine.Flush());
  if (memtable_bytes) {
    engine.SetMemtableBytes(*memtable_bytes);
  }
  return Reply{{"sstable_file", flushed.table.name},
               {"entries", flushed.table.entries},
               {"bloom_filter_bits", flushed.filter_bits},
               {"size_bytes", flushed.table.size_bytes}};
}

// Returns the live table with this name. The name is only compared, never used as a path.
const TableFile* FindTable(const Version& version, std::string_view name) {
  auto find_in = [name](const TableList& tables) -> const TableFile* {
    for (const auto& table : tables) {
      if (Describe(table->meta().name) == name) {
        return table.get();
      }
    }
    return nullptr;
  };
  for (int level = 0; level < kLevelCount; ++level) {
    if (const TableFile* table = find_in(version.tables(level))) {
      return table;
    }
  }
  return find_in(version.empty_tables());
}

Result<Reply> LookUp(Engine& engine, const Request& request) {
  FIRN_TRY_ASSIGN(const std::string_view name, request.Text("sstable"));
  FIRN_TRY_ASSIGN(const std::string_view key, request.Key());
  const std::shared_ptr<const View> view = engine.CurrentViewReference();
  const TableFile* file = FindTable(*view->version, name);
  if (file == nullptr) {
    return Error{ErrorCode::kNotFound, "no live table with that name"};
  }
  // Open before creating the ReadContext, because it blocks. It loads the filter and index for all
  // later lookups, so it is not charged to this one.
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Table> table, file->Open());
  // Read after taking the view, so that none of its tables holds a newer sequence.
  const SequenceNumber latest = engine.LatestSequence();
  ReadContext context;
  context.SetOwner(view.get());
  TableReadTrace trace;
  FIRN_TRY_ASSIGN(const Found found, table->Find(Lookup(key, latest), context, trace));
  const bool exists =
      found && found->kind == firn::Kind::kPut && key >= file->meta().consumed_below;
  return Reply{{"found", exists},
               {"value", exists ? Reply(found->value) : Reply()},
               {"bloom_checked", trace.filter_checked},
               {"disk_reads", trace.file_reads}};
}

// Reports the counters of firn::Statistics by name, in declaration order.
Result<Reply> Stats(const Engine& engine, const Request&) {
  const Statistics s = engine.GetStatistics();
  return Reply{{"writes", s.writes},
               {"user_bytes", s.user_bytes},
               {"wal_bytes", s.wal_bytes},
               {"wal_syncs", s.wal_syncs},
               {"memtable_bytes", s.memtable_bytes},
               {"write_delays", s.write_delays},
               {"delay_memtables_ns", s.delay_memtables.count()},
               {"delay_level0_ns", s.delay_level0.count()},
               {"delay_debt_ns", s.delay_debt.count()},
               {"flushes", s.flushes},
               {"flush_bytes_written", s.flush_bytes_written},
               {"compactions", s.compactions},
               {"compactions_pending", s.compactions_pending},
               {"compaction_bytes_read", s.compaction_bytes_read},
               {"compaction_bytes_written", s.compaction_bytes_written},
               {"compaction_entries_dropped", s.compaction_entries_dropped},
               {"gets", s.gets},
               {"gets_found", s.gets_found},
               {"memtable_hits", s.memtable_hits},
               {"filter_checks", s.filter_checks},
               {"filter_useful", s.filter_useful},
               {"filter_false_positives", s.filter_false_positives},
               {"blocks_consulted", s.blocks_consulted},
               {"cache_hits", s.cache_hits},
               {"cache_misses", s.cache_misses},
               {"cache_bytes", s.cache_bytes},
               {"table_bytes_read", s.table_bytes_read},
               {"write_amplification", s.WriteAmplification()},
               {"read_amplification", s.ReadAmplification()}};
}

}  // namespace

Options NodeOptions() {
  Options options;
  options.memory_budget_bytes = std::size_t{256} << 20;
  options.memtable_bytes = std::size_t{4} << 20;
  options.level0_tables_max = 4;
  options.compact_when_idle = false;  // Only the level limits trigger compactions.
  options.level0_bytes_max = std::uint64_t{40} << 20;
  options.level1_bytes_max = std::uint64_t{400} << 20;
  options.level_ratio = 10;
  // A compaction keeps the sizes that a flush reports.
  options.compression = Compression::kLz4;
  options.background_threads = 1;  // The tables must not depend on the number of CPUs.
  options.sync_interval = {};      // SyncerOf syncs what has to last.
  return options;
}

// Reads go on after a failure has stopped the writes, as long as they reveal nothing unsynced.
std::function<Result<void>()> SyncerOf(Engine& engine) {
  HideWritesUntilSync(engine, true);
  return [&engine, synced = engine.LatestSequence()]() mutable -> Result<void> {
    if (const SequenceNumber latest = engine.LatestSequence(); latest != synced) {
      FIRN_TRY(engine.Sync());
      synced = latest;
    }
    return {};
  };
}

void AddHandlers(Node& node, Engine& engine, PlainLog& log, std::size_t scan_reply_bytes_max) {
  node.On("memtable_put", std::bind_front(Put, std::ref(engine)));
  node.On("memtable_delete", std::bind_front(Delete, std::ref(engine)));
  node.On("memtable_get", std::bind_front(Get, std::ref(engine)));
  node.On("memtable_scan", std::bind_front(Scan, std::ref(engine), scan_reply_bytes_max));
  node.On("sstable_flush", std::bind_front(Flush, std::ref(engine)));
  node.On("sstable_lookup", std::bind_front(LookUp, std::ref(engine)));
  node.On("lsm_level_info", std::bind_front(DescribeLevels, std::ref(engine)));
  node.On("lsm_read", std::bind_front(ReadLevels, std::ref(engine)));
  node.On("lsm_compact", std::bind_front(Compact, std::ref(engine)));
  node.On("lsm_compact_status", std::bind_front(DescribeCompactions, std::ref(engine)));
  node.On("stats", std::bind_front(Stats, std::ref(engine)));
  node.On("wal_append", std::bind_front(AppendLog, std::ref(log)));
  node.On("wal_read", std::bind_front(ReadLog, std::ref(log)));
  node.On("wal_info", std::bind_front(LogInfo, std::ref(log)));
  node.On("wal_recover", Recover);
}

}  // namespace firn::node
