// SPDX-License-Identifier: Apache-2.0
//
// The manifest stores everything needed to plan reads and compactions, so opening a database opens
// no table.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/strong_id.h"
#include "firn/statistics.h"
#include "format/expiry.h"
#include "sstable/table_properties.h"

namespace firn {

inline constexpr int kLevelCount = 7;

// Names a table file by its original level, which a trivial move does not change, and a number that
// the database never reuses. A blob file (sstable/blob_file.h) is a table in no level.
struct TableName {
  int birth_level = 0;  // For a blob file, how often compactions have relocated its values.
  TableNumber number;
  BlobFileId blob{};  // 0 unless this is a blob file.

  bool is_blob_file() const { return blob.value != 0; }
  friend auto operator<=>(const TableName&, const TableName&) = default;
};

// "L0_001.sst", or "B0_002_007.blob" for file number 7 with the id 2.
std::string Describe(const TableName& name);
// Returns nullopt if this is not a table name.
std::optional<TableName> ParseTableName(std::string_view file_name);

// Separated values count for this fraction of their size where tables are cut or combined, so that
// a table references a bounded amount of data.
inline constexpr std::uint64_t kSeparatedBytesPerWeight = 16;

struct TableMeta {
  TableName name;
  TableProperties properties;
  // Range tombstones up to this sequence hide nothing in the table.
  SequenceNumber range_deletes_applied_to{};
  // When at least half of its bytes have expired; 0: never.
  UnixTime half_expired_at{0};
  // Whether it may hold timestamped operands, which older releases must not read.
  bool holds_operands = false;
  // It settled while packed pages were allowed. This is no property of the file, because those must
  // match the manifest, from which release 0.4.0 drops the flag.
  bool has_tried_packing = false;
  // If this is not empty, the table is narrowed: a compaction has consumed the keys below it. The
  // file and its properties still have those entries, but nothing may read them (I-C5).
  std::string consumed_below{};

  // Whether an overlapping range tombstone may hide any of its entries.
  bool MayBeHiddenBy(SequenceNumber range_tombstone) const {
    return properties.smallest_sequence < range_tombstone &&
           range_deletes_applied_to < range_tombstone;
  }
  bool is_narrowed() const { return !consumed_below.empty(); }
  bool empty() const { return properties.entry_count == 0; }
  std::uint64_t bytes() const { return properties.file_bytes; }
  // The size that it would have without dense blocks. Levels and tables are limited by this, so
  // that a compaction covers as much data either way.
  std::uint64_t quick_bytes() const { return bytes() + properties.dense.saved_bytes; }
  // For a blob file: whether more than a few of its values have shrunk.
  bool is_compressed() const { return bytes() < properties.value_bytes / 16 * 15; }
  // Keys and values, separated ones included.
  std::uint64_t uncompressed_bytes() const {
    return properties.key_bytes + properties.value_bytes + properties.separated_bytes();
  }
  // The size to compare with Options::table_bytes.
  std::uint64_t weight() const {
    return quick_bytes() + properties.separated_bytes() / kSeparatedBytesPerWeight;
  }
  // The size of the filter and index, without reading them.
  std::uint64_t EstimatedOpenBytes() const {
    constexpr std::uint64_t kBytesPerBlock = 48;
    return properties.filter_bits / 8 + properties.block_count * kBytesPerBlock;
  }
  // In a narrowed table, this is only a lower bound.
  std::string_view smallest_key() const {
    return is_narrowed() ? consumed_below : properties.smallest_key;
  }
  std::string_view largest_key() const { return properties.largest_key; }
};

// Keys in [smallest, largest], both included.
struct KeyRange {
  std::string smallest;
  std::string largest;
  bool is_extended = false;  // If false, the range may still be unset.

  bool Overlaps(const TableMeta& table) const {
    return !(table.largest_key() < smallest || largest < table.smallest_key());
  }
  void Extend(const TableMeta& table);
};

TableInfo InfoOf(const TableMeta& table);

}  // namespace firn
