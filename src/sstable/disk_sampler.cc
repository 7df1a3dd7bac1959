// SPDX-License-Identifier: Apache-2.0
#include "sstable/disk_sampler.h"

#include <lz4.h>

#include <algorithm>
#include <cmath>
#include <memory>
#include <numeric>
#include <string_view>

#include "format/value_source.h"

namespace firn {
namespace {

// The step grows with the table, so the candidates grow with its logarithm.
constexpr std::uint64_t kCandidateStepShare = 256;
constexpr std::uint64_t kCandidateStepPerKeyByte = 512;  // Limits the memory of long keys.
constexpr std::size_t kDiskEntriesMin = 24;
constexpr std::size_t kDiskEntriesMax = 96;
constexpr std::uint64_t kDiskSampleBytesMax = 8 << 10;
constexpr std::uint64_t kBlockBytesPerDiskSampleByte = 256;
// The share of the disk space that a sample by uncompressed size may attribute to wrong entries.
constexpr double kUnevenShareMax = 0.1;

// How well the end of `text`, from `start` on, compresses after the rest.
double Lz4RatioOfEnd(std::string_view text, std::size_t start) {
  const auto stream = std::make_unique_for_overwrite<LZ4_stream_t>();
  LZ4_initStream(stream.get(), sizeof(LZ4_stream_t));
  LZ4_loadDict(stream.get(), text.data(), static_cast<int>(start));
  std::string out(text.size() - start, '\0');
  const auto raw = static_cast<int>(out.size());
  const int stored =
      LZ4_compress_fast_continue(stream.get(), text.data() + start, out.data(), raw, raw, 1);
  return stored > 0 ? static_cast<double>(stored) / raw : 1;
}

}  // namespace

void DiskSampler::Approach(const Entry& entry, std::uint64_t width, SequenceNumber replaced_at) {
  const bool is_candidate = position_ > next_;
  if (context_.size() > (is_candidate ? 1 : 2) * kContextBytes) {
    context_.erase(0, context_.size() - kContextBytes);
  }
  const std::size_t start = context_.size();
  const bool is_compressed = entry.value.size() < kLargeValueBytes && !IsBlobReference(entry.kind);
  if (is_compressed) {
    context_.append(entry.key.substr(0, kContextBytes))
        .append(entry.value.substr(0, 2 * kContextBytes));
  }
  if (!is_candidate) {
    return;
  }
  std::uint64_t covered = 0;
  for (; position_ > next_; next_ += step_ / 2 + random_.Below(step_)) {
    covered += step_;
    step_ = std::max<std::uint64_t>(
        {kStepMin, next_ / kCandidateStepShare, entry.key.size() * kCandidateStepPerKeyByte});
  }
  candidates_.push_back(
      {.entry = SampledEntry::Of(entry, replaced_at, expiry_applied_to_),
       .bytes = static_cast<double>(covered) * static_cast<double>(width - mean_bytes_) /
                static_cast<double>(width),
       .lz4_ratio = is_compressed ? Lz4RatioOfEnd(context_, start) : 1});
  mean_bytes_ = inline_bytes_ / entry_count_;
}

// A stronger codec than LZ4 gains nothing on random bytes, and most where LZ4 gains most. So its
// ratios are modelled as a power of LZ4's, with the exponent that yields the actual size. Without
// compression that exponent is 0. In a page of phrases, a random byte takes a code of two bytes.
std::vector<double> DiskSampler::EstimateDiskBytes(std::uint64_t block_bytes,
                                                   bool has_phrases) const {
  constexpr int kBisections = 7;
  const double random_ratio = has_phrases ? 2 : 1;
  const double mean_ratio = static_cast<double>(block_bytes) / static_cast<double>(inline_bytes_);
  std::vector<double> disk_bytes;
  double low = 0;
  double high = 8;
  for (int i = 0; i < kBisections; ++i) {
    const double exponent = (low + high) / 2;
    double excess = 0;
    disk_bytes.clear();
    for (const Candidate& candidate : candidates_) {
      disk_bytes.push_back(candidate.bytes);
      if (!candidate.entry.is_separated) {
        disk_bytes.back() *= random_ratio * std::pow(candidate.lz4_ratio, exponent);
        excess += disk_bytes.back() - candidate.bytes * mean_ratio;
      }
    }
    (excess > 0 ? low : high) = exponent;
  }
  return disk_bytes;
}

bool DiskSampler::IsEven(const std::vector<double>& disk_bytes) const {
  double all_bytes = 0;
  for (const Candidate& candidate : candidates_) {
    if (candidate.entry.is_separated != candidates_.front().entry.is_separated) {
      return false;  // Only the reader knows how well blob files compress.
    }
    all_bytes += candidate.bytes;
  }
  const double all_disk_bytes = std::accumulate(disk_bytes.begin(), disk_bytes.end(), 0.0);
  double uneven = 0;
  for (std::size_t i = 0; i < candidates_.size(); ++i) {
    uneven += std::max(0.0, disk_bytes[i] / all_disk_bytes - candidates_[i].bytes / all_bytes);
  }
  return uneven <= kUnevenShareMax;
}

std::string DiskSampler::Encode(std::uint64_t block_bytes, bool has_phrases) const {
  if (candidates_.size() < kDiskEntriesMin) {
    return {};
  }
  const std::vector<double> disk_bytes = EstimateDiskBytes(block_bytes, has_phrases);
  if (IsEven(disk_bytes)) {
    return {};
  }
  for (std::size_t count = kDiskEntriesMax; count >= kDiskEntriesMin; count /= 2) {
    std::string out;
    for (const std::size_t index : DrawByWeight(disk_bytes, count)) {
      PutDiskSampleEntry(out, candidates_[index].entry);
    }
    if (out.size() <= std::min(kDiskSampleBytesMax, block_bytes / kBlockBytesPerDiskSampleByte)) {
      return out;
    }
  }
  return {};
}

}  // namespace firn
