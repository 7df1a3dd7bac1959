// SPDX-License-Identifier: Apache-2.0
//
// How a compaction treats separated values. It normally moves only their references. But each flush
// adds a blob file that a key range may reference, and a scan reads from all of them in turn. So
// when the inputs reference too many, the job relocates the values of the youngest generations into
// new files, in key order, as many as its limit allows. A value is relocated once for each
// hundredfold growth of the data. Small blob files of one generation are relocated too, several at
// a time. And a dense output takes back the values that are small enough for its blocks.
//
// A value that cannot be read keeps its reference, so a damaged blob file stops no compaction.
// Not thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "db/version/blob_set.h"
#include "db/version/table_output.h"
#include "firn/result.h"
#include "format/entry.h"

namespace firn {

// The blob files that one table may reference before a compaction relocates values.
inline constexpr std::size_t kBlobFilesPerTableMax = 128;

class SeparatedValues {
 public:
  struct Limits {
    std::uint64_t table_bytes = 0;
    std::uint64_t relocated_bytes_max = 0;  // The other files are left to later compactions.
    std::size_t block_bytes = 0;
    // Values return to tables until the outputs have this size. Copies of this object share it.
    std::uint64_t returned_bytes_max = 0;
  };
  // `runs` are the sorted runs of the inputs.
  SeparatedValues(const std::vector<TableList>& runs, const BlobSet& blobs, const Limits& limits);

  // The generation of the blob files that the job writes.
  int generation() const { return generation_; }

  // Reads the value, with any expiry, into `value`. Returns false if it is unreadable, or cold
  // within a LocalReadScope. Fails only if the cause is transient.
  Result<bool> Load(const Entry& reference, std::string& value);
  // Adds the reference, or the value if it is to be relocated.
  Result<void> AddTo(TableOutput& output, const Entry& reference);

  // The disk space of the values that were read.
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  struct Returns {
    std::atomic<std::int64_t> bytes_left;
    std::atomic<bool> has_any = false;
  };

  bool TakesBack(TableOutput& output, std::string_view key, const BlobReference& value);

  BlobSet blobs_;
  std::unordered_set<BlobFileId> relocated_;
  int generation_ = 0;
  std::size_t block_bytes_;
  std::shared_ptr<Returns> returns_ = std::make_shared<Returns>();
  std::uint64_t charged_bytes_ = 0;  // Of the current output.
  std::string value_;
  std::uint64_t bytes_read_ = 0;
};

}  // namespace firn
