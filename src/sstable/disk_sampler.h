// SPDX-License-Identifier: Apache-2.0
//
// Draws a sample in which every entry stands for the same disk space (table_sample.h). Blocks are
// compressed as a whole, so the space of an entry is an estimate. Some hundred candidates are each
// compressed after their predecessors with LZ4, and the results are fitted to the size of the
// finished blocks. The sampler thus needs to know little about the table's codec.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/random.h"
#include "sstable/table_sample.h"

namespace firn {

class DiskSampler {
 public:
  // See TableSampler for these two.
  DiskSampler(std::uint64_t seed, UnixTime expiry_applied_to)
      : random_(seed), expiry_applied_to_(expiry_applied_to) {}
  void Add(const Entry& entry, bool is_new_key) {
    const std::uint64_t bytes = entry.key.size() + entry.value.size() + kSampledEntryOverhead;
    // Half of the candidates are drawn by size and half by count, so that neither a few large
    // entries nor many small ones are missed.
    const std::uint64_t width = bytes + SeparatedBytes(entry) + mean_bytes_;
    ++entry_count_;
    inline_bytes_ += bytes;
    position_ += width;
    if (position_ + 2 * (kContextBytes + mean_bytes_) > next_) [[unlikely]] {
      Approach(entry, width, is_new_key ? SequenceNumber{} : last_replacement_);
    }
    last_replacement_ = entry.kind == Kind::kMerge ? SequenceNumber{} : entry.sequence;
  }

  // `block_bytes` is the stored size of the data. The result is empty if the table is small, or if
  // its entries compress so evenly that the sample by uncompressed size does as well.
  std::string Encode(std::uint64_t block_bytes, bool has_phrases) const;

 private:
  static constexpr std::uint64_t kContextBytes = 2 << 10;
  static constexpr std::uint64_t kStepMin = 32 << 10;

  struct Candidate {
    SampledEntry entry;
    double bytes = 0;      // The uncompressed bytes that it stands for.
    double lz4_ratio = 1;  // At most 1.
  };

  // Takes a candidate, or an entry shortly before one.
  void Approach(const Entry& entry, std::uint64_t width, SequenceNumber replaced_at);
  std::vector<double> EstimateDiskBytes(std::uint64_t block_bytes, bool has_phrases) const;
  bool IsEven(const std::vector<double>& disk_bytes) const;

  Random random_;
  const UnixTime expiry_applied_to_;
  std::uint64_t entry_count_ = 0;
  std::uint64_t inline_bytes_ = 0;
  std::uint64_t mean_bytes_ = 0;  // As of the last candidate.
  std::uint64_t position_ = 0;
  std::uint64_t step_ = kStepMin;  // The mean distance between candidates.
  std::uint64_t next_ = kStepMin;
  SequenceNumber last_replacement_;
  std::string context_;  // The entries before the next candidate.
  std::vector<Candidate> candidates_;
};

}  // namespace firn
