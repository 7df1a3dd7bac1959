// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/settling.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <string_view>

#include "db/tree/environment.h"
#include "db/version/damage.h"
#include "format/keyspace.h"
#include "sstable/packed_page.h"

namespace firn {
namespace {

// Judges by the keyspace, the sizes of entries and how well they compress. A larger file may pay
// for a dictionary where a smaller one does not.
bool HasSameKindOfData(const TableMeta& sampled, const TableMeta& other) {
  constexpr double kTolerance = 0.03;
  const auto figures_of = [](const TableMeta& file) {
    const auto entries = static_cast<double>(file.properties.entry_count);
    return std::array{static_cast<double>(file.quick_bytes()) / entries,
                      static_cast<double>(file.properties.key_bytes) / entries,
                      static_cast<double>(file.properties.value_bytes) / entries,
                      static_cast<double>(file.uncompressed_bytes()) / entries};
  };
  return sampled.name.is_blob_file() == other.name.is_blob_file() &&
         other.uncompressed_bytes() <= 2 * sampled.uncompressed_bytes() &&
         AreInOneKeyspace(sampled.smallest_key(), other.smallest_key()) &&
         AreInOneKeyspace(sampled.largest_key(), other.largest_key()) &&
         std::ranges::equal(figures_of(sampled), figures_of(other),
                            [](double a, double b) { return std::abs(a - b) <= kTolerance * a; });
}

// Whether the file is a table of small records that has settled in an older format.
bool AwaitsPacking(const TableMeta& file) {
  const TableProperties& about = file.properties;
  return about.dense.is_settled && !file.has_tried_packing && !about.dense.has_packed_pages &&
         !about.dense.has_zstd_dictionary() && !file.name.is_blob_file() &&
         AreSmallRecords(about.entry_count, about.key_bytes,
                         about.value_bytes + about.separated_bytes());
}

}  // namespace

std::uint64_t DenseBytesMin(const Environment& environment) {
  return environment.always_dense ? 1 : std::uint64_t{512} << 10;
}

bool AreInOneKeyspace(std::string_view key, std::string_view other) {
  return IsKeyspaceKey(key) ? other.starts_with(key.substr(0, kKeyspacePrefixBytes))
                            : !IsKeyspaceKey(other);
}

bool IsUnsettled(const TableFile& file, std::uint64_t bytes_min) {
  const TableMeta& meta = file.meta();
  const bool may_gain = !meta.properties.dense.is_settled || AwaitsPacking(meta);
  return may_gain && !file.IsMarkedSettled() && meta.uncompressed_bytes() >= bytes_min &&
         !IsDamaged(file) && (!meta.name.is_blob_file() || meta.is_compressed());
}

void MarkSettledWithAlike(const TableFile& file, const Version& version) {
  file.MarkSettled();
  for (const auto& other : version.AllFiles()) {
    if (!other->meta().empty() && HasSameKindOfData(file.meta(), other->meta())) {
      other->MarkSettled();
    }
  }
}

TableNumber NumberAboveFilesOf(const Version& version) {
  TableNumber above;
  version.ForEachFile([&above](int, const TableMeta& file) {
    above = std::max(above, TableNumber{file.name.number.value + 1});
  });
  return above;
}

}  // namespace firn
