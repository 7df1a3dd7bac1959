// SPDX-License-Identifier: Apache-2.0
//
// A program written against the public headers of commit 5de2ecf. It uses every function, option,
// error code and field of theirs. It is never changed: that it compiles and runs is the promise to
// all who wrote one. A later release adds a program of its own for what it brought.
#include <firn/database.h>
#include <firn/iterator.h>
#include <firn/limits.h>
#include <firn/options.h>
#include <firn/result.h>
#include <firn/statistics.h>
#include <firn/write_batch.h>

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#define EXPECT(condition)                                                  \
  do {                                                                     \
    if (!(condition)) {                                                    \
      std::fprintf(stderr, "line %d: not so: " #condition "\n", __LINE__); \
      std::exit(1);                                                        \
    }                                                                      \
  } while (false)

namespace {

void UseResults() {
  const std::vector<std::pair<firn::ErrorCode, std::string_view>> codes = {
      {firn::ErrorCode::kInvalidArgument, "invalid argument"},
      {firn::ErrorCode::kNotFound, "not found"},
      {firn::ErrorCode::kAlreadyExists, "already exists"},
      {firn::ErrorCode::kBusy, "busy"},
      {firn::ErrorCode::kCorruption, "corruption"},
      {firn::ErrorCode::kIo, "i/o error"},
      {firn::ErrorCode::kNoSpace, "no space"},
      {firn::ErrorCode::kReadOnly, "read-only"},
      {firn::ErrorCode::kUnsupported, "unsupported"},
      {firn::ErrorCode::kClosed, "closed"}};
  for (const auto& [code, name] : codes) {
    EXPECT(firn::Name(code) == name);
  }

  const firn::Error error{firn::ErrorCode::kIo, "disk on fire"};
  EXPECT(error.code == firn::ErrorCode::kIo && error.context == "disk on fire");
  EXPECT(error.Describe() == "i/o error: disk on fire");
  EXPECT(error == (firn::Error{.code = firn::ErrorCode::kIo, .context = "disk on fire"}));

  static_assert(std::is_same_v<firn::Result<std::string>::value_type, std::string>);
  firn::Result<std::string> good = std::string("snow");
  const firn::Result<std::string>& same = good;
  EXPECT(good.has_value() && good && good.value() == "snow" && same.value() == "snow");
  EXPECT(*good == "snow" && *same == "snow" && good->size() == 4 && same->size() == 4);
  EXPECT(*firn::Result<std::string>(good) == "snow");
  EXPECT(std::move(good).value() == "snow");
  firn::Result<std::string> bad = error;
  EXPECT(!bad.has_value() && !bad && bad.error() == error);
  EXPECT(firn::Result<std::string>(bad).value_or("ice") == "ice");
  EXPECT(std::move(bad).error() == error);

  static_assert(std::is_void_v<firn::Result<void>::value_type>);
  const firn::Result<void> done;
  done.value();
  firn::Result<void> failed = error;
  EXPECT(done && done.has_value() && !failed && !failed.has_value() && failed.error() == error);
  EXPECT(std::move(failed).error() == error);
}

firn::Options EveryOption() {
  static_assert(firn::Durability::kProcess != firn::Durability::kDisk);
  static_assert(firn::WalAppend::kMapped != firn::WalAppend::kWrite);
  static_assert(firn::Compression::kNone != firn::Compression::kLz4);
  return {.create_if_missing = true,
          .error_if_exists = true,
          .read_only = false,
          .memory_budget_bytes = std::size_t{32} << 20,
          .memtable_bytes = std::size_t{4} << 20,
          .durability = firn::Durability::kProcess,
          .sync_interval = std::chrono::milliseconds(50),
          .wal = true,
          .wal_append = firn::WalAppend::kAuto,
          .compression = firn::Compression::kZstd,
          .block_bytes = 4096,
          .bloom_bits_per_key = 12,
          .table_bytes = std::size_t{1} << 20,
          .level0_tables_max = 8,
          .level0_bytes_max = std::uint64_t{16} << 20,
          .level1_bytes_max = std::uint64_t{32} << 20,
          .level_ratio = 8,
          .auto_compaction = true,
          .compact_when_idle = false};
}

void Write(firn::Database& database) {
  database.Put("user:1", "Alice").value();
  database.Put("user:2", "Bob", {.durability = firn::Durability::kDisk}).value();
  database.Put("user:3", "Carol").value();
  firn::WriteOptions options;
  options.durability = firn::Durability::kProcess;
  database.Delete("user:3", options).value();

  firn::WriteBatch batch;
  EXPECT(batch.empty());
  batch.Put("gone", "");
  batch.Clear();
  batch.Put("user:4", "Dave");
  batch.Delete("user:2");
  EXPECT(!batch.empty() && batch.count() == 2 && batch.bytes() == batch.encoded().size());
  database.Write(batch).value();
  database.Sync().value();

  static_assert(firn::kKeyBytesMax >= 64 << 10 && firn::kValueBytesMax >= 64 << 20 &&
                firn::kBatchBytesMax >= 128 << 20);
  const firn::Result<void> refused = database.Put(std::string(firn::kKeyBytesMax + 1, 'k'), "");
  EXPECT(refused.error().code == firn::ErrorCode::kInvalidArgument);
}

// What is there now: user:1 Alice, user:4 Dave.
void Read(firn::Database& database) {
  const std::optional<std::string> name = database.Get("user:1").value();
  EXPECT(name == "Alice" && !database.Get("user:2").value());
  std::optional<firn::PinnedValue> pinned = database.GetPinned("user:4").value();
  EXPECT(pinned && pinned->view() == "Dave");
  const firn::PinnedValue moved = std::move(*pinned);
  EXPECT(moved.view() == "Dave");

  const std::vector<std::string_view> keys = {"user:4", "user:3", "user:1"};
  const std::vector<std::optional<std::string>> names = database.MultiGet(keys).value();
  EXPECT(names.size() == 3 && names[0] == "Dave" && !names[1] && names[2] == "Alice");

  const firn::Snapshot snapshot = database.TakeSnapshot();
  const firn::Snapshot copy = snapshot;
  EXPECT(copy.sequence() == snapshot.sequence() && copy.sequence() > 0);
  database.Put("user:1", "Anna").value();
  const firn::ReadOptions then{.snapshot = &copy, .fill_cache = false};
  EXPECT(database.Get("user:1", then).value() == "Alice");
  EXPECT(database.Get("user:1").value() == "Anna");
  database.Put("user:1", "Alice").value();
}

void Iterate(firn::Database& database) {
  firn::ScanOptions bounds;
  bounds.lower = "user:";
  bounds.upper = "user;";
  firn::Iterator made = database.NewIterator(bounds);
  firn::Iterator iterator = std::move(made);
  iterator.SeekToFirst();
  EXPECT(iterator.valid() && iterator.key() == "user:1" && iterator.value() == "Alice");
  iterator.Next();
  EXPECT(iterator.valid() && iterator.key() == "user:4");
  iterator.Prev();
  EXPECT(iterator.valid() && iterator.key() == "user:1");
  iterator.Seek("user:2");
  EXPECT(iterator.valid() && iterator.key() == "user:4");
  iterator.SeekForPrev("user:2");
  EXPECT(iterator.valid() && iterator.key() == "user:1");
  iterator.SeekToLast();
  iterator.Next();
  EXPECT(!iterator.valid());
  iterator.status().value();
  iterator = database.NewIterator();

  std::string backwards;
  const firn::Snapshot now = database.TakeSnapshot();
  firn::ScanRange users =
      database.Scan({.prefix = "user:", .reverse = true, .snapshot = &now, .fill_cache = false});
  for (auto [key, value] : users) {
    backwards += std::string(key) + "=" + std::string(value) + " ";
  }
  users.status().value();
  EXPECT(backwards == "user:4=Dave user:1=Alice ");

  static_assert(std::input_iterator<firn::ScanRange::Cursor>);
  firn::ScanRange again(database.NewIterator(), false);
  firn::ScanRange range = std::move(again);
  firn::ScanRange::Cursor cursor = range.begin();
  const firn::ScanRange::Entry first = *cursor;
  EXPECT(first.first == "user:1" && first.second == "Alice");
  ++cursor;
  cursor++;
  EXPECT(cursor == range.end() && range.status());
}

void Arrange(firn::Database& database, const std::string& copy) {
  const firn::FlushResult flushed = database.Flush().value();
  const firn::TableInfo& table = flushed.table;
  EXPECT(!table.name.empty() && table.size_bytes > 0 && table.entries > 0);
  EXPECT(table.min_key == "user:1" && table.max_key == "user:4" && flushed.filter_bits > 0);

  const firn::CompactionResult merged = database.CompactRange({.lower = "user:"}).value();
  EXPECT(merged.tables_merged + merged.tables_moved > 0 || merged.tables_written == 0);
  EXPECT(merged.bytes_read + merged.bytes_written + merged.entries_dropped < 1 << 20);
  EXPECT(database.CompactLevel(0).value().tables_merged == 0);

  std::uint64_t bytes = 0;
  for (const firn::LevelInfo& level : database.Levels()) {
    EXPECT(level.sorted == (level.level > 0) && level.max_bytes > 0);
    EXPECT(level.tables.empty() == (level.total_bytes == 0));
    bytes += level.total_bytes;
  }
  EXPECT(bytes > 0 && database.Verify().value() > 0);

  database.Checkpoint(copy).value();
  firn::Database other = firn::Database::Open(copy, {.read_only = true}).value();
  EXPECT(other.Get("user:1").value() == "Alice");
  EXPECT(other.Put("user:1", "Anna").error().code == firn::ErrorCode::kReadOnly);
}

void Count(const firn::Database& database) {
  const firn::Statistics statistics = database.GetStatistics();
  const std::vector<std::uint64_t> busy = {
      statistics.writes,    statistics.user_bytes,          statistics.wal_bytes,
      statistics.flushes,   statistics.flush_bytes_written, statistics.gets,
      statistics.gets_found};
  for (const std::uint64_t counter : busy) {
    EXPECT(counter > 0);
  }
  const std::vector<std::uint64_t> others = {statistics.wal_syncs,
                                             statistics.memtable_bytes,
                                             statistics.write_delays,
                                             statistics.compactions,
                                             statistics.compactions_pending,
                                             statistics.compaction_bytes_read,
                                             statistics.compaction_bytes_written,
                                             statistics.compaction_entries_dropped,
                                             statistics.memtable_hits,
                                             statistics.filter_checks,
                                             statistics.filter_useful,
                                             statistics.filter_false_positives,
                                             statistics.blocks_consulted,
                                             statistics.cache_hits,
                                             statistics.cache_misses,
                                             statistics.cache_bytes,
                                             statistics.table_bytes_read};
  for (const std::uint64_t counter : others) {
    EXPECT(counter < std::uint64_t{1} << 40);
  }
  const std::chrono::nanoseconds delayed =
      statistics.delay_memtables + statistics.delay_level0 + statistics.delay_debt;
  EXPECT(delayed >= std::chrono::nanoseconds(0));
  EXPECT(statistics.WriteAmplification() > 0 && statistics.ReadAmplification() >= 0);
  EXPECT(firn::Describe(statistics).starts_with("writes: "));
}

// A database whose log is somebody else's.
void Replicate(const std::string& directory) {
  firn::Database database = firn::Database::Open(directory, {.wal = false}).value();
  database.Put("a", "1", {.applied_index = 7}).value();
  EXPECT(database.AppliedIndex() == 0);
  database.Flush().value();
  EXPECT(database.AppliedIndex() == 7);
}

}  // namespace

int main(int, char** arguments) {
  const std::string directory = arguments[1];
  UseResults();
  firn::Database opened = firn::Database::Open(directory, EveryOption()).value();
  EXPECT(firn::Database::Open(directory).error().code == firn::ErrorCode::kBusy);
  firn::Database database = std::move(opened);
  Write(database);
  Read(database);
  Iterate(database);
  Arrange(database, directory + ".copy");
  Count(database);
  database.Close().value();
  EXPECT(database.Put("a", "b").error().code == firn::ErrorCode::kClosed);
  database = firn::Database::Open(directory).value();
  EXPECT(database.Get("user:4").value() == "Dave");
  Replicate(directory + ".replica");
  std::puts("user:1=Alice");
}
