// SPDX-License-Identifier: Apache-2.0
//
// A few blocks from a key range, on which phrase tables are compared with each other and with LZ4.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "db/compaction/value_sampler.h"
#include "firn/options.h"
#include "format/keyspace.h"
#include "sstable/phrase_table.h"

namespace firn {

class PhraseProbe {
 public:
  PhraseProbe(ValueSampler& sampler, const Options& options, const KeyspaceCodecs& codecs);

  // Estimates the uncompressed bytes of the range that would be in blocks of this compression.
  // Random values do not count for Zstd.
  std::uint64_t dense_bytes() const { return dense_bytes_; }
  std::uint64_t zstd_bytes() const { return zstd_bytes_; }
  // False if the range had nothing that could be read.
  bool has_entries() const { return has_entries_; }
  // Whether no phrase can shorten the values.
  bool is_hopeless() const { return is_hopeless_; }

  // The stored size of the probe in quick blocks.
  double quick_bytes() const { return quick_bytes_; }
  // The same in pages, with its share of the phrases that each file stores.
  double BytesWith(const std::shared_ptr<const PhraseTable>& phrases) const;

 private:
  struct Sample {
    std::string block;  // Followed by the slack that parsing needs.
    std::size_t bytes;
    std::size_t quick_bytes;
  };

  void Add(std::string block, std::size_t block_bytes);

  std::vector<Sample> samples_;
  double raw_bytes_ = 0;
  double quick_bytes_ = 0;
  double file_bytes_ = 0;  // The uncompressed size of an output.
  std::uint64_t dense_bytes_ = 0;
  std::uint64_t zstd_bytes_ = 0;
  bool has_entries_ = false;
  bool is_hopeless_ = true;
};

}  // namespace firn
