// SPDX-License-Identifier: Apache-2.0
//
// A sample of a table's entries, taken while it is written and stored in its properties. Every
// sampled entry stands for the same number of bytes, separated values included. The share of the
// sample that is obsolete therefore estimates the share of the data, whatever the sizes of entries.
// A table whose entries compress unevenly has a second sample, by disk space (disk_sampler.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/strong_id.h"
#include "firn/result.h"
#include "format/blob_reference.h"
#include "format/entry.h"
#include "format/expiry.h"

namespace firn {

// What samplers add to the size of each entry.
inline constexpr std::uint64_t kSampledEntryOverhead = 8;

struct SampledEntry {
  std::string key;
  SequenceNumber sequence;
  SequenceNumber replaced_at{};  // The next newer version in the same table; 0 if there is none.
  UnixTime expires{0};           // 0 if it never does.
  std::uint64_t bytes = 0;       // Key and value, uncompressed.
  bool is_separated = false;     // Only a sample by disk space stores this.

  static SampledEntry Of(const Entry& entry, SequenceNumber replaced_at,
                         UnixTime expiry_applied_to);
};

struct TableSample {
  UnixTime written_at{0};             // 0 for a table of an earlier release.
  std::vector<SampledEntry> entries;  // In entry order. A large entry may repeat.
  // Counts separated values as uncompressed. Empty if `entries` does as well.
  std::vector<SampledEntry> disk_entries{};
  // When the last value of the table expires. This is exact. It is 0 if a value is permanent, or if
  // the table does not record the time.
  UnixTime all_expired_at{0};

  // Makes `entries` stand for equal disk space. A separated byte takes `blob_ratio` bytes.
  void WeighByDiskSpace(double blob_ratio);
  // Drops every other entry.
  void Halve();
};

// An empty string is an empty sample. Fails with kCorruption.
Result<TableSample> ParseTableSample(std::string_view bytes, std::string_view disk_sample = {});
void PutDiskSampleEntry(std::string& out, const SampledEntry& entry);

// Returns `count` ascending indexes, each as often as its share of the weights says.
std::vector<std::size_t> DrawByWeight(const std::vector<double>& weights, std::size_t count);

class TableSampler {
 public:
  // An entry that expired by `expiry_applied_to` is here because it is needed, and counts as
  // permanent.
  TableSampler(std::uint64_t seed, UnixTime expiry_applied_to)
      : random_(seed), expiry_applied_to_(expiry_applied_to) {}

  // Takes every entry of the table. Does not read a value of kLargeValueBytes or more.
  void Add(const Entry& entry, bool is_new_key) {
    const std::uint64_t bytes = entry.key.size() + entry.value.size() + SeparatedBytes(entry);
    position_ += bytes + kSampledEntryOverhead;
    if (position_ > next_) [[unlikely]] {
      Take(entry, is_new_key ? SequenceNumber{} : last_replacement_);
    }
    last_replacement_ = entry.kind == Kind::kMerge ? SequenceNumber{} : entry.sequence;
  }

  std::string Encode(UnixTime now) const;

 private:
  void Take(const Entry& entry, SequenceNumber replaced_at);

  Random random_;
  std::uint64_t step_ = 512;                   // Doubles whenever the sample is full.
  std::uint64_t next_ = random_.Below(step_);  // The position of the next sampled byte.
  std::uint64_t position_ = 0;
  const UnixTime expiry_applied_to_;
  SequenceNumber last_replacement_;
  TableSample sample_;
};

}  // namespace firn
