// SPDX-License-Identifier: Apache-2.0
//
// A table records which chunks of which blob files it references, so that a blob file can be
// rewritten without reading any table's blocks (docs/internals/format/blob.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "format/blob_reference.h"
#include "format/entry.h"
#include "sstable/table_format.h"

namespace firn {

// Collects the references of one table, in entry order.
class BlobCensus {
 public:
  // Ignores entries of other kinds. Fails with kCorruption for a malformed reference.
  Result<void> Add(const Entry& entry) {
    return IsBlobReference(entry.kind) ? AddReference(entry) : Result<void>();
  }
  std::uint64_t separated_bytes() const { return separated_bytes_; }

  // Sets the description's blob uses, ordinals and their hash.
  void MoveTo(table_format::Description& description);

 private:
  struct File {
    std::uint64_t bytes = 0;
    std::uint32_t next_ordinal = 0;
    std::string ordinals;
  };

  Result<void> AddReference(const Entry& entry);

  std::map<BlobFileId, File> files_;
  std::uint64_t separated_bytes_ = 0;
};

// Decodes one element of Description::blob_ordinals and appends every chunk to `ordinals`.
Result<void> AppendBlobOrdinals(std::string_view encoded, std::vector<std::uint32_t>& ordinals);

}  // namespace firn
