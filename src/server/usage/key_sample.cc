// SPDX-License-Identifier: Apache-2.0
#include "server/usage/key_sample.h"

#include <algorithm>
#include <utility>

namespace firn::server {

void KeySampleBuilder::BeginTable(const TableFile* table, double scale, double unseen_bytes) {
  table_ = table;
  scale_ = scale;
  unseen_bytes_ = unseen_bytes;
}

void KeySampleBuilder::Add(std::string_view key, SequenceNumber sequence, SampleWeight weight) {
  weight.bytes *= scale_;
  weight.old_bytes *= scale_;
  weight.keys *= scale_;
  weight.unseen_bytes += unseen_bytes_;
  Append(key, sequence, table_, weight);
  if (memory_bytes_ > memory_bytes_max_) {
    Thin();
  }
}

// A joined sample takes the key of either part, in proportion to their bytes.
void KeySampleBuilder::Append(std::string_view key, SequenceNumber sequence, const TableFile* table,
                              const SampleWeight& weight) {
  if (samples_.empty() || samples_.back().table != table ||
      std::max(samples_.back().weight.bytes, weight.bytes) >= step_) {
    samples_.push_back({std::string(key), sequence, table, weight});
    memory_bytes_ += sizeof(KeySample) + key.size();
    return;
  }
  KeySample& last = samples_.back();
  if (IsDrawn(random_, weight.bytes, last.weight.bytes + weight.bytes)) {
    memory_bytes_ = memory_bytes_ + key.size() - last.key.size();
    last.key = key;
    last.sequence = sequence;
    last.weight.unseen_bytes = weight.unseen_bytes + last.weight.bytes;
  } else {
    last.weight.unseen_bytes += weight.bytes;
  }
  last.weight.Add(weight);
}

void KeySampleBuilder::Thin() {
  constexpr double kSamplesPerStep = 4;
  const std::vector<KeySample> before = std::exchange(samples_, {});
  double bytes = 0;
  for (const KeySample& sample : before) {
    bytes += sample.weight.bytes;
  }
  step_ = std::max(step_, kSamplesPerStep * bytes / static_cast<double>(before.size()));
  memory_bytes_ = 0;
  for (const KeySample& sample : before) {
    Append(sample.key, sample.sequence, sample.table, sample.weight);
  }
  // Each table keeps one key, however long.
  memory_bytes_max_ = std::max(kMemoryBytesMin, memory_bytes_ + memory_bytes_ / 2);
}

}  // namespace firn::server
