// SPDX-License-Identifier: Apache-2.0
#include "server/usage/table_sampling.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/check.h"
#include "format/blob_reference.h"
#include "server/usage/strata.h"

namespace firn::server {
namespace {

constexpr std::size_t kStoredEntriesMin = 8;
constexpr std::size_t kProbesMin = 16;
// What TableSampler adds to the size of each entry.
constexpr double kEntryOverheadBytes = 8;

double Real(std::uint64_t number) { return static_cast<double>(number); }

// Bytes on disk for each byte of a separated value.
double BlobRatioOf(const TableFile& table) {
  return Real(table.data_bytes() - table.meta().bytes()) /
         std::max(1.0, Real(table.meta().properties.separated_bytes()));
}

// The size above which the table separates every value.
std::uint64_t InlineBytesMax(const TableFile& table, const SamplingRange& range) {
  const DenseProperties& dense = table.meta().properties.dense;
  const bool is_only_packed = dense.has_packed_pages && !dense.has_dictionary;
  return dense == DenseProperties{} || is_only_packed ? range.separated_bytes_min
                                                      : range.dense_value_bytes_max;
}

// A table's stored sample, with the weight of each entry.
class StoredSample {
 public:
  StoredSample(const TableFile& table, const SamplingRange& range, TableSample sample)
      : table_(table), range_(range), entries_(std::move(sample.entries)) {
    const TableProperties& about = table.meta().properties;
    const double overhead = kEntryOverheadBytes * Real(about.entry_count);
    step_ =
        (Real(table.meta().uncompressed_bytes()) + overhead) / std::max(1.0, Real(entries_.size()));
    inline_ratio_ = Real(about.file_bytes) / (Real(about.key_bytes + about.value_bytes) + overhead);
    blob_ratio_ = BlobRatioOf(table);
    double empty_values = 0;
    for (const SampledEntry& entry : entries_) {
      empty_values += entry.bytes == entry.key.size() ? CountOf(entry) : 0;
    }
    EstimateSeparatedShares();
    // The sample does not tell a tombstone from an empty value.
    tombstone_share_ = std::min(1.0, Real(about.tombstone_count) / std::max(1.0, empty_values));
  }

  bool is_usable() const { return entries_.size() >= kStoredEntriesMin; }

  // Scales the weights so that they add up to the table.
  void AddAll(KeySampleBuilder& samples) const {
    double bytes = 0;
    for (const double separated : separated_shares_) {
      bytes += step_ * RatioAt(separated);
    }
    const double scale = Real(table_.data_bytes()) / bytes;
    for (std::size_t i = 0; i < entries_.size(); ++i) {
      Add(entries_[i], 1, scale * RatioAt(separated_shares_[i]), samples);
    }
  }

  // Adds the values in blob files, and those that are too large to share a block.
  void AddLargeValues(KeySampleBuilder& samples) const {
    for (std::size_t i = 0; i < entries_.size(); ++i) {
      if (separated_shares_[i] > 0) {
        Add(entries_[i], separated_shares_[i], blob_ratio_, samples);
      }
    }
  }

  // Replaces the estimate for medium values by about `probes` answers. Each also stands for the
  // medium values that follow it.
  Result<void> ProbeMediumValues(
      std::size_t probes, const std::function<Result<bool>(const SampledEntry&)>& is_separated) {
    std::vector<std::size_t> medium;
    for (std::size_t i = 0; i < entries_.size(); ++i) {
      if (IsMedium(entries_[i]) && range_.Holds(entries_[i].key)) {
        medium.push_back(i);
      }
    }
    const std::size_t gap = (medium.size() + probes - 1) / probes;
    bool answer = false;
    for (std::size_t i = 0; i < medium.size(); ++i) {
      if (i % gap == 0) {
        FIRN_TRY_ASSIGN(answer, is_separated(entries_[medium[i]]));
      }
      separated_shares_[medium[i]] = answer ? 1 : 0;
    }
    return {};
  }

 private:
  bool IsLarge(const SampledEntry& entry) const {
    return blob_ratio_ > 0 && entry.bytes > entry.key.size() + InlineBytesMax(table_, range_);
  }
  // A dense table keeps such a value unless it looks random, which the sample does not show.
  bool IsMedium(const SampledEntry& entry) const {
    return blob_ratio_ > 0 && entry.bytes > entry.key.size() + range_.separated_bytes_min &&
           !IsLarge(entry);
  }
  // Medium values share the separated bytes that large ones do not account for.
  void EstimateSeparatedShares() {
    double rest = Real(table_.meta().properties.separated_bytes()) / step_;
    double medium_count = 0;
    for (const SampledEntry& entry : entries_) {
      rest -= IsLarge(entry) ? 1 : 0;
      medium_count += IsMedium(entry) ? 1 : 0;
    }
    const double medium_share = std::clamp(rest / std::max(1.0, medium_count), 0.0, 1.0);
    for (const SampledEntry& entry : entries_) {
      separated_shares_.push_back(IsLarge(entry) ? 1 : IsMedium(entry) ? medium_share : 0);
    }
  }
  double RatioAt(double separated_share) const {
    return separated_share * blob_ratio_ + (1 - separated_share) * inline_ratio_;
  }
  double CountOf(const SampledEntry& entry) const {
    return step_ / (Real(entry.bytes) + kEntryOverheadBytes);
  }

  // Adds this share of what the entry stands for. `ratio` is its bytes on disk for each byte.
  void Add(const SampledEntry& entry, double share, double ratio, KeySampleBuilder& samples) const {
    if (!range_.Holds(entry.key)) {
      return;
    }
    const double bytes = share * step_ * ratio;
    const double count = share * CountOf(entry);
    double old_share = entry.bytes == entry.key.size() ? tombstone_share_ : 0;
    if (entry.replaced_at.value != 0 ||
        (entry.expires.count() != 0 && entry.expires <= range_.now)) {
      old_share = 1;
    }
    samples.Add(entry.key, entry.sequence,
                {.bytes = bytes,
                 .old_bytes = bytes * old_share,
                 .keys = count * (1 - old_share),
                 .unseen_bytes = bytes - bytes / std::max(1.0, count)});
  }

  const TableFile& table_;
  const SamplingRange& range_;
  const std::vector<SampledEntry> entries_;
  double step_ = 0;  // The uncompressed bytes that each entry stands for.
  double inline_ratio_ = 0;
  double blob_ratio_ = 0;
  double tombstone_share_ = 0;
  std::vector<double> separated_shares_;  // For each entry, the chance that it is a reference.
};

}  // namespace

void EntryWeigher::Continue(std::string_view key) {
  key_ = key;
  has_key_ = true;
  is_replaced_ = true;
}

SampleWeight EntryWeigher::Weigh(const Entry& entry, double bytes) {
  const bool is_newest = !has_key_ || entry.key != key_;
  if (is_newest) {
    key_ = entry.key;
    has_key_ = true;
    is_replaced_ = false;
  }
  const bool is_old = is_replaced_ || entry.kind == Kind::kDelete ||
                      (HasExpiry(entry.kind) && IsExpired(entry.value, now_));
  is_replaced_ = is_replaced_ || entry.kind != Kind::kMerge;
  return {.bytes = bytes, .old_bytes = is_old ? bytes : 0, .keys = is_newest && !is_old ? 1.0 : 0};
}

Result<bool> AddStoredSample(const TableFile& table, const SamplingRange& range,
                             KeySampleBuilder& samples) {
  FIRN_TRY_ASSIGN(TableSample read, table.ReadSample());
  const StoredSample stored(table, range, std::move(read));
  if (stored.is_usable()) {
    stored.AddAll(samples);
  }
  return stored.is_usable();
}

Result<TableBlocks> TableBlocks::Open(const TableFile& table, const SamplingRange& range) {
  FIRN_TRY_ASSIGN(TableSections sections, table.ReadSections());
  return TableBlocks(table, range, std::move(sections));
}

TableBlocks::TableBlocks(const TableFile& table, const SamplingRange& range, TableSections sections)
    : table_(&table),
      range_(&range),
      source_(std::move(sections.source)),
      index_(std::move(sections.index)),
      first_(index_.Find(range.bounds.lower, kSequenceMax)) {
  std::uint32_t end = index_.block_count();
  if (range.bounds.upper) {
    end = std::min(end, index_.Find(*range.bounds.upper, kSequenceMax) + 1);
  }
  for (std::uint32_t block = first_; block < end; ++block) {
    sizes_.push_back(index_.extent(block).stored_bytes);
  }
}

// A block's size does not show the separated values that it references, so drawn blocks could miss
// most of them. The stored sample, which is drawn by bytes, then stands for large values.
Result<void> TableBlocks::AddSample(double step, KeySampleBuilder& samples) const {
  const std::vector<Stratum> strata = Stratify(sizes_, step, samples.random());
  for (const Stratum& stratum : strata) {
    const auto extent = index_.extent(first_ + static_cast<std::uint32_t>(stratum.drawn));
    source_->reader.WillRead(extent.offset, extent.stored_bytes);
  }
  bool skips_large_values = false;
  if (strata.size() < sizes_.size() && BlobRatioOf(*table_) > 0) {
    FIRN_TRY_ASSIGN(TableSample read, table_->ReadSample());
    StoredSample stored(*table_, *range_, std::move(read));
    skips_large_values = stored.is_usable();
    if (skips_large_values) {
      FIRN_TRY(stored.ProbeMediumValues(
          std::max(kProbesMin, strata.size()),
          [this](const SampledEntry& entry) { return IsSeparated(entry); }));
      stored.AddLargeValues(samples);
    }
  }
  for (const Stratum& stratum : strata) {
    FIRN_TRY(AddBlock({.block = first_ + static_cast<std::uint32_t>(stratum.drawn),
                       .scale = stratum.bytes / sizes_[stratum.drawn],
                       .skips_large_values = skips_large_values},
                      samples));
  }
  return {};
}

Result<bool> TableBlocks::IsSeparated(const SampledEntry& sampled) const {
  const std::uint32_t number = index_.Find(sampled.key, sampled.sequence);
  if (number >= index_.block_count()) {
    return false;
  }
  FIRN_TRY_ASSIGN(const BlockReference loaded, source_->reader.Load(index_.extent(number)));
  const Block& block = loaded->block();
  std::string key;
  for (std::uint32_t i = 0; i < block.count(); ++i) {
    const Entry entry = block.EntryAt(i, key);
    if (entry.sequence == sampled.sequence && entry.key == sampled.key) {
      return SeparatedBytes(entry) > 0;
    }
  }
  return false;
}

// The entries share the block's stored bytes by their uncompressed size. The filter and index are
// spread over all blocks.
Result<void> TableBlocks::AddBlock(const Draw& draw, KeySampleBuilder& samples) const {
  const auto extent = index_.extent(draw.block);
  FIRN_TRY_ASSIGN(const BlockReference loaded, source_->reader.Load(extent));
  const Block& block = loaded->block();
  double entry_bytes = 0;
  for (std::uint32_t i = 0; i < block.count(); ++i) {
    entry_bytes += Real(block.KeyBytes(i) + block.value(i).size()) + kEntryOverheadBytes;
  }
  const double block_bytes =
      extent.stored_bytes * Real(table_->meta().bytes()) / Real(source_->description.filter.offset);
  const double blob_ratio = BlobRatioOf(*table_);
  std::string key;
  EntryWeigher weigher(range_->now);
  if (draw.block > 0 && index_.separators().sequence(draw.block - 1).value != 0) {
    weigher.Continue(index_.separators().EntryAt(draw.block - 1, key).key);
  }
  for (std::uint32_t i = 0; i < block.count(); ++i) {
    const Entry entry = block.EntryAt(i, key);
    const std::uint64_t separated = SeparatedBytes(entry);
    const std::uint64_t bytes_max =
        separated > 0 ? range_->separated_bytes_min : InlineBytesMax(*table_, *range_);
    const bool is_skipped = draw.skips_large_values && entry.value.size() + separated > bytes_max;
    const double share =
        (Real(key.size() + entry.value.size()) + kEntryOverheadBytes) / entry_bytes;
    SampleWeight weight =
        weigher.Weigh(entry, draw.scale * (share * block_bytes + Real(separated) * blob_ratio));
    weight.keys *= draw.scale;
    weight.unseen_bytes = std::max(weight.bytes / draw.scale, block_bytes) * (draw.scale - 1);
    if (!is_skipped && range_->Holds(key)) {
      samples.Add(key, entry.sequence, weight);
    }
  }
  return {};
}

}  // namespace firn::server
