// SPDX-License-Identifier: Apache-2.0
//
// A table's summary. Compaction planning needs nothing else, so the manifest keeps a copy.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/strong_id.h"

namespace firn {

// The uncompressed bytes that a table references in one blob file.
struct BlobUse {
  BlobFileId file;
  std::uint64_t bytes = 0;

  friend bool operator==(const BlobUse&, const BlobUse&) = default;
};

// What dense blocks add to a file (table_compressor.h). All zero for a file that has none.
struct DenseProperties {
  std::uint64_t saved_bytes = 0;  // An estimate, against quick blocks.
  std::uint64_t phrases_id = 0;   // 0 without dense pages.
  std::uint64_t phrases_memory_bytes = 0;
  bool has_dictionary = false;
  bool is_settled = false;  // A rewrite would not compress it better.
  bool has_packed_pages = false;

  bool has_pages() const { return phrases_id != 0 || has_packed_pages; }
  bool has_zstd_dictionary() const { return has_dictionary && phrases_id == 0; }

  friend bool operator==(const DenseProperties&, const DenseProperties&) = default;
};

struct TableProperties {
  std::uint64_t entry_count = 0;
  std::uint64_t tombstone_count = 0;
  std::uint64_t key_bytes = 0;
  std::uint64_t value_bytes = 0;
  std::uint64_t block_count = 0;
  std::uint64_t filter_bits = 0;
  std::uint64_t file_bytes = 0;
  SequenceNumber smallest_sequence;
  SequenceNumber largest_sequence;
  std::string smallest_key;  // Both empty when there are no entries.
  std::string largest_key;
  std::vector<BlobUse> blob_uses{};  // Ascending by file.
  DenseProperties dense{};

  // The uncompressed size of the separated values. value_bytes counts only their references.
  std::uint64_t separated_bytes() const {
    std::uint64_t bytes = 0;
    for (const BlobUse& use : blob_uses) {
      bytes += use.bytes;
    }
    return bytes;
  }

  friend bool operator==(const TableProperties&, const TableProperties&) = default;
};

}  // namespace firn
