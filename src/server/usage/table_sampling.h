// SPDX-License-Identifier: Apache-2.0
//
// The two ways to sample a table. The sample in its properties (sstable/table_sample.h) takes one
// small read, but resolves only a hundredth of the table and assumes that all of it compresses
// alike. Reading blocks has neither fault, but first needs the index.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "db/read/scan_bounds.h"
#include "db/version/table_file.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/expiry.h"
#include "server/usage/key_sample.h"
#include "sstable/table_sample.h"

namespace firn::server {

// What the samples of all sources share.
struct SamplingRange {
  ScanBounds bounds;
  UnixTime now{0};
  std::uint64_t separated_bytes_min = 0;    // No smaller value is in a blob file.
  std::uint64_t dense_value_bytes_max = 0;  // Up to this size, a dense table may keep the value.

  bool Holds(std::string_view key) const {
    return key >= bounds.lower && (!bounds.upper || key < *bounds.upper);
  }
};

// Tells live entries from old ones, as far as their own table or memtable shows.
class EntryWeigher {
 public:
  explicit EntryWeigher(UnixTime now) : now_(now) {}

  // The next entry is an older version of a key that the previous block ends with.
  void Continue(std::string_view key);
  // Takes entries in their order.
  SampleWeight Weigh(const Entry& entry, double bytes);

 private:
  const UnixTime now_;
  std::string key_;
  bool has_key_ = false;
  bool is_replaced_ = false;  // Whether a newer version of key_ hides the older ones.
};

// Adds the table's stored sample. Returns false, and adds nothing, if that is too small to use:
// the table is tiny, has very long keys, or comes from an earlier release.
Result<bool> AddStoredSample(const TableFile& table, const SamplingRange& range,
                             KeySampleBuilder& samples);

// The blocks of a table that overlap a range. The table and the range must outlive it.
class TableBlocks {
 public:
  // Reads the index.
  static Result<TableBlocks> Open(const TableFile& table, const SamplingRange& range);

  // Stored bytes, in key order.
  const std::vector<double>& sizes() const { return sizes_; }
  // Reads one block for every `step` bytes.
  Result<void> AddSample(double step, KeySampleBuilder& samples) const;

 private:
  TableBlocks(const TableFile& table, const SamplingRange& range, TableSections sections);

  struct Draw {
    std::uint32_t block;
    double scale;
    bool skips_large_values;
  };
  // Whether the entry references a blob file. Reads its block.
  Result<bool> IsSeparated(const SampledEntry& sampled) const;
  Result<void> AddBlock(const Draw& draw, KeySampleBuilder& samples) const;

  const TableFile* table_;
  const SamplingRange* range_;
  std::shared_ptr<const TableSource> source_;
  TableIndex index_;
  std::uint32_t first_ = 0;
  std::vector<double> sizes_;
};

}  // namespace firn::server
