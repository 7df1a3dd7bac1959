// SPDX-License-Identifier: Apache-2.0
//
// A program that is compiled with the headers of release 0.2.0 and runs with the current library.
// It passes Options in that layout, with garbage in its padding and after it.
#include <firn/change_stream.h>
#include <firn/database.h>
#include <firn/options.h>
#include <firn/resources.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <new>
#include <string>

#define EXPECT(condition)                                                  \
  do {                                                                     \
    if (!(condition)) {                                                    \
      std::fprintf(stderr, "line %d: failed: " #condition "\n", __LINE__); \
      std::exit(1);                                                        \
    }                                                                      \
  } while (false)

namespace {

template <typename... Operators>
firn::Result<firn::Database> Open(const std::string& directory, const firn::Options& options,
                                  const Operators&... operators) {
  alignas(firn::Options) std::array<unsigned char, 2 * sizeof(firn::Options)> memory;
  memory.fill(0xFF);
  auto* const copy = new (memory.data()) firn::Options(options);
  std::fill(reinterpret_cast<char*>(&copy->level0_tables_max + 1),
            reinterpret_cast<char*>(&copy->level0_bytes_max), '\xFF');
  firn::Result<firn::Database> database = firn::Database::Open(directory, *copy, operators...);
  copy->~Options();
  return database;
}

bool IsRejected(const firn::Options& options, const std::string& reason) {
  const auto database = Open("rejected", options);
  return !database && database.error().context.find(reason) != std::string::npos;
}

std::string Join(std::string_view, std::optional<std::string_view> value,
                 std::string_view operand) {
  return std::string(value.value_or("")).append(operand);
}

void PassesScalars() {
  EXPECT(IsRejected({.create_if_missing = false}, "rejected"));
  EXPECT(IsRejected({.error_if_exists = true, .read_only = true}, "read_only"));
  EXPECT(IsRejected({.memory_budget_bytes = 1}, "memory_budget_bytes is 1,"));
  EXPECT(IsRejected({.memtable_bytes = 2}, "memtable_bytes is 2,"));
  EXPECT(IsRejected({.durability = firn::Durability::kDisk, .wal = false}, "durability"));
  EXPECT(IsRejected({.sync_interval = std::chrono::hours(2)}, "sync_interval is 7200000,"));
  EXPECT(IsRejected({.wal_append = firn::WalAppend{8}}, "wal_append is 8,"));
  EXPECT(IsRejected({.compression = firn::Compression{9}}, "compression is 9,"));
  EXPECT(IsRejected({.block_bytes = 3}, "block_bytes is 3,"));
  EXPECT(IsRejected({.bloom_bits_per_key = 33}, "bloom_bits_per_key is 33,"));
  EXPECT(IsRejected({.table_bytes = 4}, "table_bytes is 4,"));
  EXPECT(IsRejected({.level0_tables_max = 1001}, "level0_tables_max is 1001,"));
  EXPECT(IsRejected({.level_ratio = 101}, "level_ratio is 101,"));
  EXPECT(Open("memory", {.in_memory = true}) && !std::filesystem::exists("memory"));
}

void PassesObjects() {
  std::atomic<int> events = 0;
  const auto resources = firn::Resources::Make(64 << 20);
  const firn::Options options{
      .level1_bytes_max = 123 << 20,
      .keep_changes_for = std::chrono::hours(1),
      .resources = resources,
      .callbacks = {.merge = Join, .event = [&events](const firn::Event&) { ++events; }}};
  const auto holders = resources.use_count();
  firn::Database database = Open("objects", options).value();
  EXPECT(events > 0 && resources.use_count() > holders);
  EXPECT(database.Put("key", "a") && database.Merge("key", "b") && database.CompactRange());
  EXPECT(database.Get("key").value() == "ab");
  EXPECT(database.Levels().at(1).max_bytes == options.level1_bytes_max);
  EXPECT(database.ChangesSince(0).value().Next().value());
}

void PassesMergeOperators() {
  firn::Database database = Open("operators", {}, firn::MergeOperators{{"", {Join}}}).value();
  EXPECT(database.Put("key", "a") && database.Merge("key", "b"));
  EXPECT(database.Get("key").value() == "ab");
}

}  // namespace

int main(int, char** arguments) {
  std::filesystem::create_directory(arguments[1]);
  std::filesystem::current_path(arguments[1]);
  PassesScalars();
  PassesObjects();
  PassesMergeOperators();
  std::puts("user:1=Alice");  // tests/install expects this of every program.
}
