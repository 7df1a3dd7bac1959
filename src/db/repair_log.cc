// SPDX-License-Identifier: Apache-2.0
#include "db/repair_log.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "wal/operations.h"

namespace firn {
namespace {

constexpr std::size_t kLogTableBytes = std::size_t{32} << 20;

}  // namespace

Result<void> LogTables::Add(const LogRecord& record) {
  SequenceNumber next = record.first;
  FIRN_TRY(VisitOperations(record.payload, [&](const BatchOperation& operation) -> Result<void> {
    const SequenceNumber sequence = std::exchange(next, next.Next());
    if (sequence <= last_sequence_) {
      return {};
    }
    last_sequence_ = sequence;
    if (operation.kind == Kind::kRangeDelete) {
      ranges_.Add(operation.Tombstone(sequence));
      return {};
    }
    writes_.push_back({.key_at = bytes_.size(),
                       .key_bytes = static_cast<std::uint32_t>(operation.key.size()),
                       .value_bytes = static_cast<std::uint32_t>(operation.value.size()),
                       .sequence = sequence,
                       .kind = operation.kind});
    bytes_.append(operation.key).append(operation.value);
    return {};
  }));
  return bytes_.size() + writes_.size() * sizeof(Write) < kLogTableBytes ? Result<void>()
                                                                         : WriteTable();
}

Result<void> LogTables::WriteTable() {
  if (writes_.empty()) {
    return {};
  }
  std::ranges::sort(writes_, [this](const Write& a, const Write& b) {
    const int order = KeyOf(a).compare(KeyOf(b));
    return order != 0 ? order < 0 : a.sequence > b.sequence;
  });
  const TableName name{.birth_level = 0, .number = std::exchange(next_, next_.Next())};
  FIRN_TRY_ASSIGN(const auto writer, output_.BeginTable(name));
  std::optional<std::string_view> complete_key;  // Its older versions do not count any more.
  for (const Write& write : writes_) {
    const std::string_view key = KeyOf(write);
    if (key == complete_key) {
      continue;
    }
    if (write.kind != Kind::kMerge) {
      complete_key = key;
    }
    FIRN_TRY(writer->Add({.key = key,
                          .sequence = write.sequence,
                          .kind = write.kind,
                          .value = std::string_view(bytes_).substr(write.key_at + write.key_bytes,
                                                                   write.value_bytes)}));
  }
  FIRN_TRY_ASSIGN(TableProperties properties, writer->Finish());
  tables_.push_back({.name = name,
                     .properties = std::move(properties),
                     .half_expired_at = writer->half_expired_at(),
                     .holds_operands = writer->holds_operands()});
  writes_.clear();
  bytes_.clear();
  return {};
}

Result<std::vector<TableMeta>> LogTables::Finish() {
  FIRN_TRY(WriteTable());
  return std::move(tables_);
}

}  // namespace firn
