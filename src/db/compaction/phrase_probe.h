// SPDX-License-Identifier: Apache-2.0
//
// A few blocks from a key range, on which phrase tables are compared with each other, with packed
// pages and with LZ4. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "db/compaction/value_sampler.h"
#include "firn/options.h"
#include "format/keyspace.h"
#include "sstable/block.h"
#include "sstable/block_builder.h"
#include "sstable/phrase_table.h"

namespace firn {

class PackingMemory;

class PhraseProbe {
 public:
  PhraseProbe(ValueSampler& sampler, const Options& options, const KeyspaceCodecs& codecs);

  // Estimates the uncompressed bytes of the range that would be in blocks of this compression.
  // Random values do not count for Zstd.
  std::uint64_t dense_bytes() const { return dense_bytes_; }
  std::uint64_t zstd_bytes() const { return zstd_bytes_; }
  // False if the range had nothing that could be read.
  bool has_entries() const { return has_entries_; }
  bool has_small_records() const;
  // Whether no phrase can shorten the values.
  bool is_hopeless() const;

  // Sizes the packed pages, and returns whether they shrink any block by an eighth. If not, the
  // probe stays as it was.
  bool TryPacking(PackingMemory& memory);

  // The size of the small records in packed pages, as a share of their size in quick blocks.
  double packed_share() const { return packed_share_; }
  // The size of the part for which phrases compete, in the best form that needs none. An index
  // beside documents does not count.
  double contested_bytes() const;
  // That part with phrases, and with its share of those that each file stores.
  double BytesWith(const std::shared_ptr<const PhraseTable>& phrases) const;

 private:
  struct Sample {
    std::string block;  // Followed by the slack that parsing needs.
    std::size_t bytes;
    std::size_t quick_bytes;
    std::size_t baseline_bytes;
    bool is_contested = true;

    bool MayGainFromPhrases() const;
    std::string_view raw() const { return {block.data(), bytes}; }
    Block Parse() const { return Block::ParseKeys(raw()).value(); }
  };

  // Empties the builder.
  Sample FinishSample(BlockBuilder& builder) const;
  std::optional<Sample> SmallRecordsOf(const Sample& sample) const;

  const std::size_t block_bytes_;
  std::vector<Sample> samples_;
  double raw_bytes_ = 0;
  double quick_bytes_ = 0;
  double packed_share_ = 1;
  double file_bytes_ = 0;  // The uncompressed size of an output.
  std::uint64_t dense_bytes_ = 0;
  std::uint64_t zstd_bytes_ = 0;
  bool has_entries_ = false;
};

}  // namespace firn
