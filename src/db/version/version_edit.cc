// SPDX-License-Identifier: Apache-2.0
#include "db/version/version_edit.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "sstable/table_format.h"

namespace firn {

namespace {

// docs/internals/format/manifest.md, "fields". Never renumber.
enum class Field : std::uint8_t {
  kRemoved = 1,
  kAdded = 2,
  kNextTable = 3,
  kMinWal = 4,
  kLastSequence = 5,
  kAppliedIndex = 6,
  kReplicaState = 7,
  kRangeTombstone = 8,
  kRangeDeletesAppliedTo = 9,
  kHalfExpiredAt = 10,
  kFeatures = 11,
  kChangeRetention = 12,
  kAddedBlobFile = 13,
  kRemovedBlobFile = 14,
  kBlobUse = 15,
  kDense = 16,
  kConsumedBelow = 17,
  kTime = 18,
};

// TableMeta::has_tried_packing, among the flags with which the field kDense begins.
constexpr char kTriedPackingFlag = 8;

void PutField(std::string& out, Field field) { out.push_back(static_cast<char>(field)); }

void PutNumber(std::string& out, Field field, std::uint64_t value) {
  PutField(out, field);
  PutVarint(out, value);
}

void PutTableName(std::string& out, const TableName& name) {
  PutVarint(out, static_cast<std::uint64_t>(name.birth_level));
  PutVarint(out, name.number.value);
}

void PutProperties(std::string& out, const TableProperties& table) {
  for (std::uint64_t number :
       {table.entry_count, table.tombstone_count, table.key_bytes, table.value_bytes,
        table.block_count, table.filter_bits, table.file_bytes, table.smallest_sequence.value,
        table.largest_sequence.value}) {
    PutVarint(out, number);
  }
  PutString(out, table.smallest_key);
  PutString(out, table.largest_key);
}

Error Malformed(std::string_view what) {
  return {ErrorCode::kCorruption, "edit: " + std::string(what)};
}

Result<int> DecodeLevel(Decoder& in) {
  const std::uint64_t level = in.Varint();
  if (!in.ok() || level >= kLevelCount) {
    return Malformed("level " + std::to_string(level) + " does not exist");
  }
  return static_cast<int>(level);
}

Result<SequenceNumber> DecodeSequence(Decoder& in) {
  const SequenceNumber sequence{in.Varint()};
  if (sequence > kSequenceMax) {
    return Malformed("sequence " + std::to_string(sequence.value) + " is too large");
  }
  return sequence;
}

Result<TableName> DecodeTableName(Decoder& in) {
  FIRN_TRY_ASSIGN(const int birth_level, DecodeLevel(in));
  return TableName{.birth_level = birth_level, .number = {in.Varint()}};
}

Result<TableProperties> DecodeProperties(Decoder& in) {
  TableProperties table;
  for (std::uint64_t* number :
       {&table.entry_count, &table.tombstone_count, &table.key_bytes, &table.value_bytes,
        &table.block_count, &table.filter_bits, &table.file_bytes}) {
    *number = in.Varint();
  }
  FIRN_TRY_ASSIGN(table.smallest_sequence, DecodeSequence(in));
  FIRN_TRY_ASSIGN(table.largest_sequence, DecodeSequence(in));
  table.smallest_key = in.String();
  table.largest_key = in.String();
  if (!in.ok()) {
    return Malformed("table properties are truncated");
  }
  if (table.largest_key < table.smallest_key) {
    return Malformed("table bounds are in the wrong order");
  }
  return table;
}

// Encoded as in the log (wal.md), without the kind. The keys point into the edit's bytes.
Result<RangeTombstone> DecodeRangeTombstone(Decoder& in) {
  FIRN_TRY_ASSIGN(const SequenceNumber sequence, DecodeSequence(in));
  RangeTombstone tombstone{.lower = in.String(), .upper = {}, .sequence = sequence};
  if (const std::uint64_t upper_bytes = in.Varint(); upper_bytes > 0) {
    tombstone.upper = in.Bytes(upper_bytes - 1);
  }
  if (!in.ok() || tombstone.IsEmpty()) {
    return Malformed("range tombstone is empty or truncated");
  }
  return tombstone;
}

void PutRangeTombstone(std::string& out, const RangeTombstone& tombstone) {
  PutNumber(out, Field::kRangeTombstone, tombstone.sequence.value);
  PutString(out, tombstone.lower);
  PutVarint(out, tombstone.upper ? tombstone.upper->size() + 1 : 0);
  out.append(tombstone.upper.value_or(""));
}

Result<void> DecodeBlobFile(Decoder& in, bool is_added, VersionEdit& edit) {
  const BlobFileId id{in.Varint()};
  FIRN_TRY_ASSIGN(TableName name, DecodeTableName(in));
  name.blob = id;
  if (!name.is_blob_file()) {
    return Malformed("blob file has the id 0");
  }
  if (!is_added) {
    edit.removed.push_back({.level = 0, .table = name});
    return {};
  }
  FIRN_TRY_ASSIGN(TableProperties properties, DecodeProperties(in));
  edit.added.push_back({.level = 0, .table = {.name = name, .properties = std::move(properties)}});
  return {};
}

Result<void> DecodeBlobUse(Decoder& in, VersionEdit& edit) {
  const BlobUse use{.file = {in.Varint()}, .bytes = in.Varint()};
  if (edit.added.empty() || edit.added.back().table.name.is_blob_file() || use.bytes == 0) {
    return Malformed("blob use is empty or has no preceding table");
  }
  edit.added.back().table.properties.blob_uses.push_back(use);
  return {};
}

Result<void> DecodeDense(Decoder& in, VersionEdit& edit) {
  const std::string_view bytes = in.String();
  if (edit.added.empty() ||
      !table_format::ParseDenseProperties(bytes, edit.added.back().table.properties.dense)) {
    return Malformed("dense properties are malformed or have no preceding table");
  }
  edit.added.back().table.has_tried_packing = (bytes.front() & kTriedPackingFlag) != 0;
  return {};
}

Result<void> DecodeConsumedBelow(Decoder& in, VersionEdit& edit) {
  const std::string_view key = in.String();
  if (edit.added.empty() || edit.added.back().table.name.is_blob_file()) {
    return Malformed("consumed keys without a preceding table");
  }
  TableMeta& table = edit.added.back().table;
  if (key <= table.smallest_key() || key > table.largest_key()) {
    return Malformed("consumed keys end outside their table");
  }
  table.consumed_below = key;
  return {};
}

Result<void> DecodeField(Decoder& in, VersionEdit& edit, MappedVector<RangeTombstone>& ranges) {
  const auto field = in.Little<std::uint8_t>();
  switch (static_cast<Field>(field)) {
    case Field::kRemoved: {
      FIRN_TRY_ASSIGN(const int level, DecodeLevel(in));
      FIRN_TRY_ASSIGN(const TableName name, DecodeTableName(in));
      edit.removed.push_back({.level = level, .table = name});
      return {};
    }
    case Field::kAdded: {
      FIRN_TRY_ASSIGN(const int level, DecodeLevel(in));
      FIRN_TRY_ASSIGN(const TableName name, DecodeTableName(in));
      FIRN_TRY_ASSIGN(TableProperties properties, DecodeProperties(in));
      edit.added.push_back(
          {.level = level, .table = {.name = name, .properties = std::move(properties)}});
      return {};
    }
    case Field::kAddedBlobFile: return DecodeBlobFile(in, /*is_added=*/true, edit);
    case Field::kRemovedBlobFile: return DecodeBlobFile(in, /*is_added=*/false, edit);
    case Field::kBlobUse: return DecodeBlobUse(in, edit);
    case Field::kDense: return DecodeDense(in, edit);
    case Field::kConsumedBelow: return DecodeConsumedBelow(in, edit);
    case Field::kNextTable: edit.next_table = TableNumber{in.Varint()}; return {};
    case Field::kMinWal: edit.min_wal = WalNumber{in.Varint()}; return {};
    case Field::kLastSequence: {
      FIRN_TRY_ASSIGN(edit.last_sequence, DecodeSequence(in));
      return {};
    }
    case Field::kChangeRetention: edit.change_retention.emplace(in.Varint()); return {};
    case Field::kTime:
      edit.time = DecodeTimeRecord(in.Bytes(TimeRecord::kEncodedBytes));
      return edit.time ? Result<void>() : Malformed("illegal time record");
    case Field::kAppliedIndex: edit.applied_index = in.Varint(); return {};
    case Field::kReplicaState: edit.replica_state = std::string(in.String()); return {};
    case Field::kRangeTombstone: {
      FIRN_TRY_ASSIGN(const RangeTombstone tombstone, DecodeRangeTombstone(in));
      ranges.push_back(tombstone);
      return {};
    }
    case Field::kRangeDeletesAppliedTo: {
      if (edit.added.empty()) {
        return Malformed("range deletion field without a preceding table");
      }
      FIRN_TRY_ASSIGN(edit.added.back().table.range_deletes_applied_to, DecodeSequence(in));
      return {};
    }
    case Field::kHalfExpiredAt:
      if (edit.added.empty()) {
        return Malformed("expiry field without a preceding table");
      }
      edit.added.back().table.half_expired_at = UnixTime(in.Varint());
      return {};
    case Field::kFeatures: {
      const std::uint64_t features = in.Varint();
      if (features == 0 || (features & ~std::uint64_t{table_format::kMergeOperands |
                                                      table_format::kPackedPages}) != 0) {
        return Error{ErrorCode::kUnsupported, "edit: table has features " +
                                                  std::to_string(features) +
                                                  ", this version supports only bits 1 and 6"};
      }
      if (edit.added.empty()) {
        return Malformed("features field without a preceding table");
      }
      edit.added.back().table.holds_operands = (features & table_format::kMergeOperands) != 0;
      return {};
    }
  }
  return Error{ErrorCode::kUnsupported,
               "edit: field " + std::to_string(field) + " is unknown to this version"};
}

constexpr int kRemovedLevel = -1;

// Applies an edit to `tables`, which keeps insertion order and marks removals with kRemovedLevel.
// `live` maps each live table to its index there.
Result<void> ApplyTables(VersionEdit edit, std::vector<VersionEdit::Added>& tables,
                         std::unordered_map<TableNumber, std::size_t>& live) {
  if (tables.empty()) {  // The first edit usually adds almost all tables.
    tables.reserve(edit.added.size());
    live.reserve(edit.added.size());
  }
  for (const VersionEdit::Removed& removed : edit.removed) {
    const auto found = live.find(removed.table.number);
    if (found == live.end() || tables[found->second].table.name != removed.table ||
        tables[found->second].level != removed.level) {
      return Error{ErrorCode::kCorruption, "removes " + Describe(removed.table) +
                                               ", which is not in level " +
                                               std::to_string(removed.level)};
    }
    tables[found->second].level = kRemovedLevel;
    live.erase(found);
  }
  for (VersionEdit::Added& added : edit.added) {
    added.level = added.table.empty() ? 0 : added.level;  // Matches Version.
    if (!live.emplace(added.table.name.number, tables.size()).second) {
      return Error{ErrorCode::kCorruption,
                   "adds " + Describe(added.table.name) + ", whose number is in use"};
    }
    tables.push_back(std::move(added));
  }
  return {};
}

template <typename Number>
void Raise(std::optional<Number>& to, const std::optional<Number>& number) {
  if (number) {
    to = std::max(to.value_or(Number{}), *number);
  }
}

}  // namespace

Result<VersionEdit> Combine(std::vector<VersionEdit> edits) {
  VersionEdit sum;
  std::unordered_map<TableNumber, std::size_t> live;
  sum.readers = {kSequenceMax};
  MappedVector<RangeTombstone> ranges;
  for (const VersionEdit& edit : edits) {
    edit.range_tombstones.ForEach([&ranges](const auto& range) { ranges.push_back(range); });
  }
  sum.range_tombstones = RangeSet::Of(std::move(ranges), sum.readers);
  for (std::size_t i = 0; i < edits.size(); ++i) {
    VersionEdit& edit = edits[i];
    Raise(sum.next_table, edit.next_table);
    Raise(sum.min_wal, edit.min_wal);
    Raise(sum.last_sequence, edit.last_sequence);
    Raise(sum.applied_index, edit.applied_index);
    if (edit.change_retention) {
      sum.change_retention = edit.change_retention;
    }
    if (edit.time) {
      sum.time = edit.time;
    }
    if (edit.replica_state) {
      sum.replica_state = std::move(edit.replica_state);
    }
    if (Result<void> applied = ApplyTables(std::move(edit), sum.added, live); !applied) {
      return Error{applied.error().code,
                   "edit " + std::to_string(i) + ": " + applied.error().context};
    }
  }
  std::erase_if(sum.added, [](const auto& added) { return added.level == kRemovedLevel; });
  return sum;
}

void PutAddedTable(std::string& out, int level, const TableMeta& table) {
  if (table.name.is_blob_file()) {
    PutNumber(out, Field::kAddedBlobFile, table.name.blob.value);
  } else {
    PutNumber(out, Field::kAdded, static_cast<std::uint64_t>(level));
  }
  PutTableName(out, table.name);
  PutProperties(out, table.properties);
  if (table.range_deletes_applied_to.value > 0) {
    PutNumber(out, Field::kRangeDeletesAppliedTo, table.range_deletes_applied_to.value);
  }
  if (table.half_expired_at.count() > 0) {
    PutNumber(out, Field::kHalfExpiredAt,
              static_cast<std::uint64_t>(table.half_expired_at.count()));
  }
  // Release 0.4.0 ignores unknown flags of the field kDense, but refuses unknown features.
  if (const std::uint32_t features =
          (table.holds_operands ? table_format::kMergeOperands : 0) |
          (table.properties.dense.has_packed_pages ? table_format::kPackedPages : 0);
      features != 0) {
    PutNumber(out, Field::kFeatures, features);
  }
  if (table.properties.dense != DenseProperties{}) {
    PutField(out, Field::kDense);
    std::string bytes = table_format::EncodeDenseProperties(table.properties.dense);
    bytes.front() =
        static_cast<char>(bytes.front() | (table.has_tried_packing ? kTriedPackingFlag : 0));
    PutString(out, bytes);
  }
  for (const BlobUse& use : table.properties.blob_uses) {
    PutNumber(out, Field::kBlobUse, use.file.value);
    PutVarint(out, use.bytes);
  }
  if (table.is_narrowed()) {
    PutField(out, Field::kConsumedBelow);
    PutString(out, table.consumed_below);
  }
}

Result<void> EncodeInPieces(const RangeSet& range_tombstones,
                            const std::function<Result<void>(std::string_view)>& take) {
  constexpr std::size_t kPieceBytes = 64 << 10;
  std::string piece;
  Result<void> taken;
  range_tombstones.ForEach([&](const RangeTombstone& tombstone) {
    PutRangeTombstone(piece, tombstone);
    if (piece.size() >= kPieceBytes) {
      taken = taken ? take(piece) : taken;
      piece.clear();
    }
  });
  return taken ? take(piece) : taken;
}

std::string Encode(const VersionEdit& edit) {
  std::string out;
  for (const VersionEdit::Removed& removed : edit.removed) {
    if (removed.table.is_blob_file()) {
      PutNumber(out, Field::kRemovedBlobFile, removed.table.blob.value);
    } else {
      PutNumber(out, Field::kRemoved, static_cast<std::uint64_t>(removed.level));
    }
    PutTableName(out, removed.table);
  }
  for (const VersionEdit::Added& added : edit.added) {
    PutAddedTable(out, added.level, added.table);
  }
  edit.range_tombstones.ForEach(
      [&out](const RangeTombstone& tombstone) { PutRangeTombstone(out, tombstone); });
  if (edit.next_table) {
    PutNumber(out, Field::kNextTable, edit.next_table->value);
  }
  if (edit.min_wal) {
    PutNumber(out, Field::kMinWal, edit.min_wal->value);
  }
  if (edit.last_sequence) {
    PutNumber(out, Field::kLastSequence, edit.last_sequence->value);
  }
  if (edit.time) {
    PutField(out, Field::kTime);
    out += Encode(*edit.time);
  }
  if (edit.change_retention) {
    PutNumber(out, Field::kChangeRetention,
              static_cast<std::uint64_t>(edit.change_retention->count()));
  }
  if (edit.applied_index) {
    PutNumber(out, Field::kAppliedIndex, *edit.applied_index);
  }
  if (edit.replica_state) {
    PutField(out, Field::kReplicaState);
    PutString(out, *edit.replica_state);
  }
  return out;
}

Result<VersionEdit> DecodeVersionEdit(std::string_view bytes) {
  constexpr std::size_t kBytesOfTable = 64;  // An estimate for short keys.
  VersionEdit edit;
  edit.added.reserve(bytes.size() / kBytesOfTable);
  MappedVector<RangeTombstone> ranges;
  Decoder in(bytes);
  while (!in.done()) {
    FIRN_TRY(DecodeField(in, edit, ranges));
    if (!in.ok()) {
      return Malformed("field is truncated");
    }
  }
  const SequenceNumber everybody = kSequenceMax;
  edit.range_tombstones = RangeSet::Of(std::move(ranges), {&everybody, 1});
  return edit;
}

}  // namespace firn
