// SPDX-License-Identifier: Apache-2.0
//
// Draws runs of adjacent entries from a key range of some tables, as a dense table would hold them:
// with the separated values that are small enough to return. It reads only local files, does not
// fill the cache, and skips what fails to read. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "db/version/blob_set.h"
#include "db/version/table_file.h"
#include "format/entry.h"
#include "sstable/table.h"

namespace firn {

// Whether the bytes are so evenly distributed that no phrase would shorten them.
bool LooksRandom(std::string_view bytes);

// Whether a dense table should try to hold the separated value itself.
bool MayReturnToTable(const BlobReference& value, const BlobSet& blobs, std::size_t block_bytes);

// The keys in [lower, upper).
struct SampledRange {
  std::string lower;
  std::optional<std::string> upper;

  friend auto operator<=>(const SampledRange&, const SampledRange&) = default;
};

class ValueSampler {
 public:
  // `blobs` must outlive the sampler.
  ValueSampler(const TableList& tables, const BlobSet& blobs, SampledRange range,
               std::size_t block_bytes);

  // The uncompressed size of the range, with all separated values.
  std::uint64_t bytes() const { return static_cast<std::uint64_t>(bytes_); }
  // The same for TableMeta::weight.
  std::uint64_t weight() const { return static_cast<std::uint64_t>(weight_); }

  struct Visitor {
    // Takes an entry, and the bytes that it stands for, with its separated value.
    std::function<void(const Entry& entry, std::uint64_t bytes)> entry;
    std::function<void()> end_of_run{};  // May be null.
  };
  // Visits `runs` evenly spread runs of about `run_bytes`. They overlap if the range is small.
  void Draw(std::size_t runs, std::size_t run_bytes, const Visitor& visitor);

 private:
  // A part of a table that lies in the range, as fractions of its blocks.
  struct Piece {
    std::shared_ptr<const Table> table;
    double begin;
    double end;
    double bytes;
  };

  void AddTable(const TableFile& file, double stands_for);
  void DrawRun(Table::Scan& scan, std::size_t run_bytes, const Visitor& visitor);
  Entry WithReturnedValue(const Entry& entry);

  const BlobSet& blobs_;
  const SampledRange range_;
  const std::size_t block_bytes_;
  std::vector<Piece> pieces_;
  double bytes_ = 0;
  double weight_ = 0;
  Random random_{1};
  std::string value_;
};

}  // namespace firn
