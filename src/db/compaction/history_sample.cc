// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/history_sample.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "base/read_context.h"
#include "format/blob_reference.h"
#include "sstable/table_sample.h"
#include "sstable/table_scan.h"

namespace firn {
namespace {

// Each sampled version that a trim makes obsolete costs one read.
constexpr std::size_t kVersionsPerStore = 4'096;
constexpr std::size_t kVersionsPerTableMin = 15;

// These bounds hold for all such tables together.
bool IsSmallEnoughToRead(const TableProperties& about, std::size_t tables_in_store) {
  return about.entry_count * tables_in_store <= kVersionsPerStore * 2 &&
         about.key_bytes * tables_in_store <= std::uint64_t{1} << 20 &&
         about.value_bytes * tables_in_store <= std::uint64_t{4} << 20;
}

std::optional<HistorySample> ReadAllVersions(const TableFile& table, const Retention& retention) {
  Result<std::shared_ptr<const Table>> opened = table.Open();
  if (!opened) {
    return std::nullopt;
  }
  const auto all = static_cast<double>(table.meta().uncompressed_bytes());
  HistorySample sample;
  SequenceNumber replacement;
  Table::Scan scan(*std::move(opened), Table::Scan::Cached::kUse, Table::Scan::kReadBytes,
                   Table::Scan::LargeValues::kDeferred, retention.prefix);
  for (; scan.valid() && retention.Keeps(scan.entry().key); scan.Next()) {
    const Entry& entry = scan.entry();
    const std::uint64_t bytes = entry.key.size() + entry.value.size() + SeparatedBytes(entry);
    const bool is_older = !sample.versions.empty() && sample.versions.back().key == entry.key;
    sample.versions.push_back({.key = std::string(entry.key),
                               .sequence = entry.sequence,
                               .share = static_cast<double>(bytes) / all,
                               .is_tombstone = entry.kind == Kind::kDelete,
                               .replaced_at = is_older ? replacement : SequenceNumber{}});
    replacement = entry.kind == Kind::kMerge ? SequenceNumber{} : entry.sequence;
  }
  return scan.status() ? std::optional(std::move(sample)) : std::nullopt;
}

// A stored sample does not tell a tombstone from an empty value.
bool IsSampledTombstone(const TableFile& table, const SampledEntry& entry) {
  if (entry.bytes != entry.key.size() || table.meta().properties.tombstone_count == 0) {
    return false;
  }
  ReadContext context;
  context.SetFillCache(false);
  const Found found = table.Find(Lookup(entry.key, entry.sequence), context).value_or(std::nullopt);
  return found && found->kind == Kind::kDelete;
}

}  // namespace

HistorySample LoadHistorySample(const TableFile& table, const Retention& retention,
                                std::size_t tables_in_store) {
  if (IsSmallEnoughToRead(table.meta().properties, tables_in_store)) {
    if (std::optional<HistorySample> all = ReadAllVersions(table, retention)) {
      return *std::move(all);
    }
  }
  const TableSample stored =
      table.ReadDiskSample(std::max(kVersionsPerTableMin, kVersionsPerStore / tables_in_store));
  HistorySample sample{.is_missing = stored.written_at.count() == 0 && stored.entries.empty()};
  for (const SampledEntry& entry : stored.entries) {
    if (retention.Keeps(entry.key)) {
      sample.versions.push_back({.key = entry.key,
                                 .sequence = entry.sequence,
                                 .share = 1 / static_cast<double>(stored.entries.size()),
                                 .is_tombstone = IsSampledTombstone(table, entry),
                                 .replaced_at = entry.replaced_at});
    }
  }
  return sample;
}

}  // namespace firn
