// SPDX-License-Identifier: Apache-2.0
#include "cli/node/handlers.h"

#include <map>

#include "base/check.h"
#include "db/version/table_file.h"

namespace firn::node {

Options NodeOptions() {
  Options options;
  options.memory_budget_bytes = std::size_t{256} << 20;
  options.memtable_bytes = std::size_t{4} << 20;
  options.level0_tables_max = 4;
  options.compact_when_idle = false;  // Only the level limits trigger compactions.
  options.level0_bytes_max = std::uint64_t{40} << 20;
  options.level1_bytes_max = std::uint64_t{400} << 20;
  options.level_ratio = 10;
  return options;
}

void AddHandlers(Node& node, Engine& engine, PlainLog& log) {
  AddMemtableHandlers(node, engine);
  AddTableHandlers(node, engine);
  AddLevelHandlers(node, engine);
  AddStatisticsHandlers(node, engine);
  AddLogHandlers(node, log);
}

std::string PlaceOf(const ReadTrace& trace) {
  switch (trace.source) {
    case ReadTrace::kNowhere: return "";
    case ReadTrace::kMemtable: return "memtable";
    default: return "L" + std::to_string(trace.source);
  }
}

void TextOrNull(JsonWriter& reply, std::string_view name, const std::optional<std::string>& value) {
  if (value) {
    reply.Text(name, *value);
  } else {
    reply.Null(name);
  }
}

// --- Memtable handlers.
//
// Writes, point reads and scans. A write is acknowledged once it would survive a process crash.

namespace {

Result<void> Write(Engine& engine, CommitRequest& write, JsonWriter& reply) {
  FIRN_TRY(engine.Write(write, {}));
  reply.Integer("size_bytes", engine.CurrentViewReference()->active->data_bytes());
  return {};
}

Result<void> Put(Engine& engine, const Request& request, JsonWriter& reply) {
  CommitRequest write;
  FIRN_TRY_ASSIGN(write.key, request.Key());
  FIRN_TRY_ASSIGN(write.value, request.Text("value"));
  return Write(engine, write, reply);
}

Result<void> Delete(Engine& engine, const Request& request, JsonWriter& reply) {
  CommitRequest write;
  write.kind = Kind::kDelete;
  FIRN_TRY_ASSIGN(write.key, request.Key());
  return Write(engine, write, reply);
}

Result<void> Get(Engine& engine, const Request& request, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const std::string_view key, request.Key());
  FIRN_TRY_ASSIGN(const TracedRead read, engine.Get(key, {}));
  TextOrNull(reply, "value", read.value);
  // A miss is attributed to the memtable, which was checked first.
  const std::string place = PlaceOf(read.trace);
  reply.Text("source", place.empty() ? "memtable" : place);
  return {};
}

Result<ScanOptions> BoundsOf(const Request& request) {
  ScanOptions bounds;
  FIRN_TRY_ASSIGN(const auto start, request.OptionalText("start"));
  FIRN_TRY_ASSIGN(const auto end, request.OptionalText("end"));
  FIRN_TRY_ASSIGN(const bool inclusive, request.OptionalBoolean("inclusive"));
  bounds.lower = start.value_or("");
  if (end) {
    bounds.upper = std::string(*end);
    if (inclusive) {
      bounds.upper->push_back('\0');  // The first key after `end`.
    }
  }
  return bounds;
}

// Replies are built in memory, so a larger range must be requested in parts.
Result<void> CheckReplySize(std::size_t bytes, std::size_t bytes_max) {
  if (bytes <= bytes_max) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument, "the range needs a reply of more than " +
                                                std::to_string(bytes_max) +
                                                " bytes: ask for parts of it with limit"};
}

struct Scanner {
  Engine& engine;
  std::size_t reply_bytes_max;

  Result<void> Scan(const Request& request, JsonWriter& reply) const;
};

Result<void> Scanner::Scan(const Request& request, JsonWriter& reply) const {
  FIRN_TRY_ASSIGN(const ScanOptions bounds, BoundsOf(request));
  FIRN_TRY_ASSIGN(const auto limit, request.OptionalInteger("limit", {}));
  const std::size_t start = reply.bytes();
  reply.BeginArray("entries");
  Iterator entry = engine.NewIterator(bounds);
  std::uint64_t left = limit.value_or(UINT64_MAX);
  if (left > 0) {
    entry.SeekToFirst();
  }
  while (left > 0 && entry.valid()) {
    reply.BeginObject();
    reply.Text("key", entry.key());
    reply.Text("value", entry.value());
    reply.EndObject();
    FIRN_TRY(CheckReplySize(reply.bytes() - start, reply_bytes_max));
    if (--left > 0) {
      entry.Next();
    }
  }
  FIRN_TRY(entry.status());
  reply.EndArray();
  return {};
}

}  // namespace

void AddMemtableHandlers(Node& node, Engine& engine, std::size_t scan_reply_bytes_max) {
  node.On("memtable_put", [&engine](const Request& request, JsonWriter& reply) {
    return Put(engine, request, reply);
  });
  node.On("memtable_delete", [&engine](const Request& request, JsonWriter& reply) {
    return Delete(engine, request, reply);
  });
  node.On("memtable_get", [&engine](const Request& request, JsonWriter& reply) {
    return Get(engine, request, reply);
  });
  const Scanner scanner{.engine = engine, .reply_bytes_max = scan_reply_bytes_max};
  node.On("memtable_scan", [scanner](const Request& request, JsonWriter& reply) {
    return scanner.Scan(request, reply);
  });
}

// --- Log handlers.
//
// The plain log, and a recovery exercise on a log supplied in the message.

namespace {

Result<void> Append(PlainLog& log, const Request& request, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const std::string_view payload, request.Text("payload"));
  FIRN_TRY_ASSIGN(const PlainLog::Appended appended, log.Append(payload));
  reply.Integer("offset", appended.offset);
  reply.Integer("length", payload.size());
  reply.Integer("checksum", appended.checksum);
  return {};
}

Result<void> Read(PlainLog& log, const Request& request, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const std::uint64_t offset, request.Integer("offset", {}));
  FIRN_TRY_ASSIGN(const PlainLog::Entry entry, log.Read(offset));
  reply.Text("payload", entry.payload);
  reply.Boolean("checksum_valid", entry.checksum_is_valid);
  return {};
}

Result<void> Describe(PlainLog& log, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const PlainLog::Info info, log.GetInfo());
  reply.Integer("entries", info.entries);
  reply.Integer("total_bytes", info.bytes);
  reply.Boolean("fsynced", info.is_synced);
  return {};
}

struct LoggedEntry {
  std::string_view payload;
  bool checksum_is_valid = false;
};

Result<LoggedEntry> TakeLoggedEntry(const Request& fields) {
  LoggedEntry entry;
  FIRN_TRY(fields.OptionalInteger("offset", {}));
  FIRN_TRY_ASSIGN(entry.payload, fields.Text("payload"));
  FIRN_TRY_ASSIGN(const std::string_view checksum, fields.Text("checksum"));
  if (checksum != "valid" && checksum != "invalid") {
    return Error{ErrorCode::kInvalidArgument, R"(field checksum is neither "valid" nor "invalid")"};
  }
  entry.checksum_is_valid = checksum == "valid";
  return entry;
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

Result<void> Recover(const Request& request, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const std::vector<JsonValue>* entries, request.Objects("wal_entries"));
  std::map<std::string, std::string, std::less<>> state;
  std::size_t replayed = 0;
  bool reached_damage = false;
  for (const JsonValue& fields : *entries) {
    FIRN_TRY_ASSIGN(const LoggedEntry entry, TakeLoggedEntry(Request(fields)));
    // Skip everything after a corrupt entry, since it may depend on lost data.
    reached_damage = reached_damage || !entry.checksum_is_valid;
    if (!reached_damage) {
      Replay(entry.payload, state);
      ++replayed;
    }
  }
  reply.Integer("entries_replayed", replayed);
  reply.Integer("entries_skipped", entries->size() - replayed);
  reply.BeginObject("state");
  for (const auto& [key, value] : state) {
    reply.Text(key, value);
  }
  reply.EndObject();
  return {};
}

}  // namespace

void AddLogHandlers(Node& node, PlainLog& log) {
  node.On("wal_append", [&log](const Request& request, JsonWriter& reply) {
    return Append(log, request, reply);
  });
  node.On("wal_read",
          [&log](const Request& request, JsonWriter& reply) { return Read(log, request, reply); });
  node.On("wal_info", [&log](const Request&, JsonWriter& reply) { return Describe(log, reply); });
  node.On("wal_recover",
          [](const Request& request, JsonWriter& reply) { return Recover(request, reply); });
}

// --- Level handlers.
//
// Level information, reads across levels, and compactions.

namespace {

void DescribeLevels(const Engine& engine, JsonWriter& reply) {
  reply.BeginArray("levels");
  for (const LevelInfo& level : engine.Levels()) {
    reply.BeginObject();
    reply.Integer("level", static_cast<std::uint64_t>(level.level));
    reply.Integer("sstables", level.tables.size());
    reply.Integer("total_bytes", level.total_bytes);
    reply.Boolean("sorted", level.sorted);
    reply.Integer("max_bytes", level.max_bytes);
    reply.EndObject();
  }
  reply.EndArray();
}

Result<void> Read(const Engine& engine, const Request& request, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const std::string_view key, request.Key());
  FIRN_TRY_ASSIGN(const TracedRead read, engine.Get(key, {}));
  TextOrNull(reply, "value", read.value);
  // A tombstone ends the read, but does not count as finding the key.
  TextOrNull(reply, "found_at", read.value ? std::optional(PlaceOf(read.trace)) : std::nullopt);
  reply.Integer("levels_checked", static_cast<std::uint64_t>(read.trace.levels_checked));
  return {};
}

Result<void> Compact(Engine& engine, const Request& request, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const std::uint64_t source,
                  request.Integer("source_level", {.min = 0, .max = kLevelCount - 2}));
  FIRN_TRY_ASSIGN(const std::uint64_t target,
                  request.Integer("target_level", {.min = 1, .max = kLevelCount - 1}));
  if (target != source + 1) {
    return Error{ErrorCode::kInvalidArgument, "field target_level is " + std::to_string(target) +
                                                  " want " + std::to_string(source + 1)};
  }
  FIRN_TRY_ASSIGN(const CompactionResult result, engine.CompactLevel(static_cast<int>(source)));
  // A trivial move counts as one input table and one output table.
  reply.Integer("sstables_merged", result.tables_merged + result.tables_moved);
  reply.Integer("new_sstables", result.tables_written + result.tables_moved);
  reply.Integer("keys_deduplicated", result.entries_dropped);
  reply.Integer("bytes_read", result.bytes_read);
  reply.Integer("bytes_written", result.bytes_written);
  reply.Real("write_amplification", engine.GetStatistics().WriteAmplification());
  return {};
}

void DescribeCompactions(const Engine& engine, JsonWriter& reply) {
  const Statistics statistics = engine.GetStatistics();
  reply.Integer("pending_compactions", statistics.compactions_pending);
  reply.Integer("total_compactions", statistics.compactions);
  reply.Integer("total_bytes_compacted", statistics.compaction_bytes_written);
}

}  // namespace

void AddLevelHandlers(Node& node, Engine& engine) {
  node.On("lsm_level_info", [&engine](const Request&, JsonWriter& reply) -> Result<void> {
    DescribeLevels(engine, reply);
    return {};
  });
  node.On("lsm_read", [&engine](const Request& request, JsonWriter& reply) {
    return Read(engine, request, reply);
  });
  node.On("lsm_compact", [&engine](const Request& request, JsonWriter& reply) {
    return Compact(engine, request, reply);
  });
  node.On("lsm_compact_status", [&engine](const Request&, JsonWriter& reply) -> Result<void> {
    DescribeCompactions(engine, reply);
    return {};
  });
}

// --- Table handlers.
//
// Manual flushes, and lookups in a named table.

namespace {

Result<void> Flush(Engine& engine, const Request& request, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const auto memtable_bytes,
                  request.OptionalInteger("memtable_size_bytes", {.min = 1}));
  FIRN_TRY_ASSIGN(const FlushResult flushed, engine.Flush());
  if (memtable_bytes) {
    engine.SetMemtableBytes(*memtable_bytes);
  }
  reply.Text("sstable_file", flushed.table.name);
  reply.Integer("entries", flushed.table.entries);
  reply.Integer("bloom_filter_bits", flushed.filter_bits);
  reply.Integer("size_bytes", flushed.table.size_bytes);
  return {};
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

Result<void> LookUp(Engine& engine, const Request& request, JsonWriter& reply) {
  FIRN_TRY_ASSIGN(const std::string_view name, request.Text("sstable"));
  FIRN_TRY_ASSIGN(const std::string_view key, request.Key());
  const std::shared_ptr<const View> view = engine.CurrentViewReference();
  const TableFile* file = FindTable(*view->version, name);
  if (file == nullptr) {
    return Error{ErrorCode::kNotFound, "no live table of that name"};
  }
  // Open before creating the ReadContext, because it blocks. It loads the filter and index for all
  // later lookups, so it is not charged to this one.
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Table> table, file->Open());
  // Read after taking the view, so that none of its tables holds a newer sequence.
  const SequenceNumber latest = engine.LatestSequence();
  ReadContext scope;
  scope.SetOwner(view.get());
  TableReadTrace trace;
  FIRN_TRY_ASSIGN(const Found found, table->Find(Lookup(key, latest), scope, trace));
  const bool is_there = found && found->kind == firn::Kind::kPut;
  reply.Boolean("found", is_there);
  TextOrNull(reply, "value", is_there ? std::optional<std::string>(found->value) : std::nullopt);
  reply.Boolean("bloom_checked", trace.filter_checked);
  reply.Integer("disk_reads", trace.file_reads);
  return {};
}

}  // namespace

void AddTableHandlers(Node& node, Engine& engine) {
  node.On("sstable_flush", [&engine](const Request& request, JsonWriter& reply) {
    return Flush(engine, request, reply);
  });
  node.On("sstable_lookup", [&engine](const Request& request, JsonWriter& reply) {
    return LookUp(engine, request, reply);
  });
}

// --- Statistics handlers.
//
// Reports the counters of firn::Statistics by name, in declaration order.

namespace {

void DescribeWrites(const Statistics& s, JsonWriter& reply) {
  auto nanoseconds = [&reply](std::string_view name, std::chrono::nanoseconds duration) {
    reply.Integer(name, static_cast<std::uint64_t>(duration.count()));
  };
  reply.Integer("writes", s.writes);
  reply.Integer("user_bytes", s.user_bytes);
  reply.Integer("wal_bytes", s.wal_bytes);
  reply.Integer("wal_syncs", s.wal_syncs);
  reply.Integer("memtable_bytes", s.memtable_bytes);
  reply.Integer("write_delays", s.write_delays);
  nanoseconds("delay_memtables_ns", s.delay_memtables);
  nanoseconds("delay_level0_ns", s.delay_level0);
  nanoseconds("delay_debt_ns", s.delay_debt);
}

void DescribeBackground(const Statistics& s, JsonWriter& reply) {
  reply.Integer("flushes", s.flushes);
  reply.Integer("flush_bytes_written", s.flush_bytes_written);
  reply.Integer("compactions", s.compactions);
  reply.Integer("compactions_pending", s.compactions_pending);
  reply.Integer("compaction_bytes_read", s.compaction_bytes_read);
  reply.Integer("compaction_bytes_written", s.compaction_bytes_written);
  reply.Integer("compaction_entries_dropped", s.compaction_entries_dropped);
}

void DescribeReads(const Statistics& s, JsonWriter& reply) {
  reply.Integer("gets", s.gets);
  reply.Integer("gets_found", s.gets_found);
  reply.Integer("memtable_hits", s.memtable_hits);
  reply.Integer("filter_checks", s.filter_checks);
  reply.Integer("filter_useful", s.filter_useful);
  reply.Integer("filter_false_positives", s.filter_false_positives);
  reply.Integer("blocks_consulted", s.blocks_consulted);
  reply.Integer("cache_hits", s.cache_hits);
  reply.Integer("cache_misses", s.cache_misses);
  reply.Integer("cache_bytes", s.cache_bytes);
  reply.Integer("table_bytes_read", s.table_bytes_read);
}

}  // namespace

void AddStatisticsHandlers(Node& node, Engine& engine) {
  node.On("stats", [&engine](const Request&, JsonWriter& reply) -> Result<void> {
    const Statistics statistics = engine.GetStatistics();
    DescribeWrites(statistics, reply);
    DescribeBackground(statistics, reply);
    DescribeReads(statistics, reply);
    reply.Real("write_amplification", statistics.WriteAmplification());
    reply.Real("read_amplification", statistics.ReadAmplification());
    return {};
  });
}

}  // namespace firn::node
