// SPDX-License-Identifier: Apache-2.0
//
// Keys that stand for the entries around them, and a builder that bounds their memory.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/strong_id.h"

namespace firn {
class TableFile;
}

namespace firn::server {

// What a sampled key stands for. Sizes are bytes on disk.
struct SampleWeight {
  double bytes = 0;
  double old_bytes = 0;  // The part that is overwritten, deleted or expired.
  double keys = 0;       // Live keys.
  // The part that was not seen under this key, and so may have another prefix.
  double unseen_bytes = 0;

  void Add(const SampleWeight& other) {
    bytes += other.bytes;
    old_bytes += other.old_bytes;
    keys += other.keys;
  }
};

struct KeySample {
  std::string key;
  SequenceNumber sequence;
  const TableFile* table = nullptr;  // Null for a memtable.
  SampleWeight weight{};
};

// Keeps every entry until they take about a mebibyte, and then joins neighbours of the same table.
// The sums stay exact. Not thread-safe.
class KeySampleBuilder {
 public:
  // The following entries come from this table, in key order. Each stands for `scale` such entries,
  // of which `unseen_bytes` were not read.
  void BeginTable(const TableFile* table, double scale = 1, double unseen_bytes = 0);
  void Add(std::string_view key, SequenceNumber sequence, SampleWeight weight);
  std::vector<KeySample> Finish() && { return std::move(samples_); }

  // For choices that must not fall in line with a pattern in the keys. The seed is fixed, so that
  // the same store gives the same figures.
  Random& random() { return random_; }

 private:
  static constexpr std::size_t kMemoryBytesMin = std::size_t{1} << 20;

  void Append(std::string_view key, SequenceNumber sequence, const TableFile* table,
              const SampleWeight& weight);
  void Thin();

  Random random_{1};
  const TableFile* table_ = nullptr;
  double scale_ = 1;
  double unseen_bytes_ = 0;
  double step_ = 0;  // Two neighbours below this size are joined.
  std::size_t memory_bytes_ = 0;
  std::size_t memory_bytes_max_ = kMemoryBytesMin;
  std::vector<KeySample> samples_;
};

// Returns true with the probability part / whole.
inline bool IsDrawn(Random& random, double part, double whole) {
  return static_cast<double>(random.Next() >> 11) * 0x1p-53 * whole < part;
}

}  // namespace firn::server
