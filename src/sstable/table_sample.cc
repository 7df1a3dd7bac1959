// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_sample.h"

#include <algorithm>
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

}  // namespace

void TableSample::Halve() {
  for (std::size_t i = 0; 2 * i + 1 < entries.size(); ++i) {
    entries[i] = std::move(entries[2 * i + 1]);
  }
  entries.resize(entries.size() / 2);
}

// The steps vary, so that they cannot fall in line with a pattern in the keys.
void TableSampler::Take(const Entry& entry, std::uint64_t bytes, SequenceNumber replaced_at) {
  const bool expires = HasExpiry(entry.kind) && entry.value.size() < kLargeValueBytes &&
                       !IsExpired(entry.value, expiry_applied_to_);
  for (; position_ > next_; next_ += step_ / 2 + random_.Below(step_) + 1) {
    sample_.entries.push_back({.key = std::string(entry.key),
                               .sequence = entry.sequence,
                               .replaced_at = replaced_at,
                               .expires = expires ? ExpiryOf(entry.value) : UnixTime{0},
                               .bytes = bytes});
    std::uint64_t sample_bytes = 0;
    for (const SampledEntry& sampled : sample_.entries) {
      sample_bytes += sampled.key.size() + kEntryOverhead;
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
    PutString(out, entry.key);
    PutVarint(out, entry.sequence.value);
    PutVarint(out, entry.replaced_at.value);
    PutVarint(out, static_cast<std::uint64_t>(entry.expires.count()));
    PutVarint(out, entry.bytes);
  }
  return out;
}

Result<TableSample> ParseTableSample(std::string_view bytes) {
  Decoder in(bytes);
  const auto time = [&in] { return UnixTime(static_cast<std::int64_t>(in.Varint() & INT64_MAX)); };
  TableSample sample{.written_at = bytes.empty() ? UnixTime{0} : time(), .entries = {}};
  while (in.ok() && !in.done()) {
    sample.entries.push_back({.key = std::string(in.String()),
                              .sequence = {in.Varint()},
                              .replaced_at = {in.Varint()},
                              .expires = time(),
                              .bytes = in.Varint()});
  }
  if (!in.ok()) {
    return Error{ErrorCode::kCorruption, "malformed sample in the properties"};
  }
  return sample;
}

}  // namespace firn
