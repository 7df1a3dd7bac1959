// SPDX-License-Identifier: Apache-2.0
//
// Entry points for programs that were compiled when Options had fewer fields. They keep the symbols
// of that release, read only its fields, and leave the newer ones at their defaults.
//
// Options never changes again: a new option goes into ExtendedOptions (docs/internals/options.md).
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "firn/database.h"
#include "firn/options.h"

// The symbols are those of libstdc++. No release with these options supported another library.
#if defined(__GLIBCXX__)

namespace firn::released {

// Options of release 0.2.0. Never change it.
struct OptionsV2 {
  bool create_if_missing;
  bool error_if_exists;
  bool in_memory;
  bool read_only;
  std::size_t memory_budget_bytes;
  std::size_t memtable_bytes;
  Durability durability;
  std::chrono::milliseconds sync_interval;
  bool wal;
  WalAppend wal_append;
  Compression compression;
  std::size_t block_bytes;
  unsigned bloom_bits_per_key;
  std::size_t table_bytes;
  unsigned level0_tables_max;
  std::uint64_t level0_bytes_max;
  std::uint64_t level1_bytes_max;
  unsigned level_ratio;
  bool auto_compaction;
  bool compact_when_idle;
  std::uint64_t background_bytes_per_second;
  std::chrono::seconds keep_changes_for;
  std::shared_ptr<Resources> resources;
  Callbacks callbacks;
};

static_assert(sizeof(OptionsV2) == sizeof(Options));

namespace {

Options Upgrade(const OptionsV2& old) {
  return {.create_if_missing = old.create_if_missing,
          .error_if_exists = old.error_if_exists,
          .in_memory = old.in_memory,
          .read_only = old.read_only,
          .memory_budget_bytes = old.memory_budget_bytes,
          .memtable_bytes = old.memtable_bytes,
          .durability = old.durability,
          .sync_interval = old.sync_interval,
          .wal = old.wal,
          .wal_append = old.wal_append,
          .compression = old.compression,
          .block_bytes = old.block_bytes,
          .bloom_bits_per_key = old.bloom_bits_per_key,
          .table_bytes = old.table_bytes,
          .level0_tables_max = old.level0_tables_max,
          .level0_bytes_max = old.level0_bytes_max,
          .level1_bytes_max = old.level1_bytes_max,
          .level_ratio = old.level_ratio,
          .auto_compaction = old.auto_compaction,
          .compact_when_idle = old.compact_when_idle,
          .background_bytes_per_second = old.background_bytes_per_second,
          .keep_changes_for = old.keep_changes_for,
          .resources = old.resources,
          .callbacks = old.callbacks};
}

}  // namespace

// The two overloads of Database::Open, as tests/compat/symbols.txt lists them.
[[gnu::visibility("default")]] Result<Database>
Open(const std::string& directory, const OptionsV2& options) __asm__(
    "_ZN4firn8Database4OpenERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE"
    "RKNS_7OptionsE");
[[gnu::visibility("default")]] Result<Database>
Open(const std::string& directory, const OptionsV2& options, const MergeOperators& merge_operators) __asm__(
    "_ZN4firn8Database4OpenERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE"
    "RKNS_7OptionsERKSt3mapIS6_NS_13MergeOperatorESt4lessIvESaISt4pairIS7_SD_EEE");

Result<Database> Open(const std::string& directory, const OptionsV2& options) {
  return Database::Open(directory, Upgrade(options));
}

Result<Database> Open(const std::string& directory, const OptionsV2& options,
                      const MergeOperators& merge_operators) {
  return Database::Open(directory, Upgrade(options), merge_operators);
}

}  // namespace firn::released

#endif
