// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_sample.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/coding.h"
#include "format/value_source.h"

namespace firn {
namespace {

// Half as many still estimate a share to within about five percentage points.
constexpr std::size_t kSampledEntriesMax = 128;
// Long keys and small tables get a smaller sample.
constexpr std::uint64_t kSampleBytesMin = 128;
constexpr std::uint64_t kSampleBytesMax = 8 << 10;
constexpr std::uint64_t kTableBytesPerSampleByte = 256;

void PutSampledEntry(std::string& out, const SampledEntry& entry) {
  PutString(out, entry.key);
  PutVarint(out, entry.sequence.value);
  PutVarint(out, entry.replaced_at.value);
  PutVarint(out, static_cast<std::uint64_t>(entry.expires.count()));
  PutVarint(out, entry.bytes);
}

UnixTime DecodeSampleTime(Decoder& in) {
  return UnixTime(static_cast<std::int64_t>(in.Varint() & INT64_MAX));
}

SampledEntry DecodeSampledEntry(Decoder& in) {
  return {.key = std::string(in.String()),
          .sequence = {in.Varint()},
          .replaced_at = {in.Varint()},
          .expires = DecodeSampleTime(in),
          .bytes = in.Varint()};
}

}  // namespace

SampledEntry SampledEntry::Of(const Entry& entry, SequenceNumber replaced_at,
                              UnixTime expiry_applied_to) {
  const bool will_expire = HasExpiry(entry.kind) && entry.value.size() < kLargeValueBytes &&
                           !IsExpired(entry.value, expiry_applied_to);
  return {.key = std::string(entry.key),
          .sequence = entry.sequence,
          .replaced_at = replaced_at,
          .expires = will_expire ? ExpiryOf(entry.value) : UnixTime{0},
          .bytes = entry.key.size() + entry.value.size() + SeparatedBytes(entry),
          .is_separated = IsBlobReference(entry.kind)};
}

std::vector<std::size_t> DrawByWeight(const std::vector<double>& weights, std::size_t count) {
  const double step =
      std::accumulate(weights.begin(), weights.end(), 0.0) / static_cast<double>(count);
  std::vector<std::size_t> drawn;
  double passed = 0;
  for (std::size_t i = 0; i < weights.size(); ++i) {
    passed += weights[i];
    while (drawn.size() < count && passed >= (static_cast<double>(drawn.size()) + 0.5) * step) {
      drawn.push_back(i);
    }
  }
  return drawn;
}

void TableSample::WeighByDiskSpace(double blob_ratio) {
  const std::vector<SampledEntry> stored = std::exchange(disk_entries, std::vector<SampledEntry>());
  if (stored.empty()) {
    return;
  }
  std::vector<double> weights;
  weights.reserve(stored.size());
  for (const SampledEntry& entry : stored) {
    weights.push_back(entry.is_separated ? blob_ratio : 1);
  }
  entries.clear();
  for (const std::size_t index : DrawByWeight(weights, stored.size())) {
    entries.push_back(stored[index]);
  }
}

void TableSample::Halve() {
  for (std::size_t i = 0; 2 * i + 1 < entries.size(); ++i) {
    entries[i] = std::move(entries[2 * i + 1]);
  }
  entries.resize(entries.size() / 2);
}

// The steps vary, so that they cannot fall in line with a pattern in the keys.
void TableSampler::Take(const Entry& entry, SequenceNumber replaced_at) {
  for (; position_ > next_; next_ += step_ / 2 + random_.Below(step_) + 1) {
    sample_.entries.push_back(SampledEntry::Of(entry, replaced_at, expiry_applied_to_));
    std::uint64_t sample_bytes = 0;
    for (const SampledEntry& sampled : sample_.entries) {
      sample_bytes += sampled.key.size() + kSampledEntryOverhead;
    }
    if (sample_.entries.size() == kSampledEntriesMax ||
        sample_bytes >
            std::min(kSampleBytesMax, kSampleBytesMin + position_ / kTableBytesPerSampleByte)) {
      next_ -=
          sample_.entries.size() % 2 * step_;  // The last one goes, so it does not count as a step.
      sample_.Halve();
      step_ *= 2;
    }
  }
}

std::string TableSampler::Encode(UnixTime now) const {
  std::string out;
  PutVarint(out, static_cast<std::uint64_t>(now.count()));
  for (const SampledEntry& entry : sample_.entries) {
    PutSampledEntry(out, entry);
  }
  return out;
}

void PutDiskSampleEntry(std::string& out, const SampledEntry& entry) {
  PutSampledEntry(out, entry);
  PutVarint(out, entry.is_separated ? 1U : 0U);
}

Result<TableSample> ParseTableSample(std::string_view bytes, std::string_view disk_sample) {
  Decoder in(bytes);
  TableSample sample{.written_at = bytes.empty() ? UnixTime{0} : DecodeSampleTime(in),
                     .entries = {}};
  while (in.ok() && !in.done()) {
    sample.entries.push_back(DecodeSampledEntry(in));
  }
  Decoder disk(disk_sample);
  while (disk.ok() && !disk.done()) {
    sample.disk_entries.push_back(DecodeSampledEntry(disk));
    sample.disk_entries.back().is_separated = disk.Varint() != 0;
  }
  if (!in.ok() || !disk.ok()) {
    return Error{ErrorCode::kCorruption, "malformed sample in the properties"};
  }
  return sample;
}

}  // namespace firn
