// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/phrase_probe.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sstable/block_sizing.h"
#include "sstable/dense_page.h"
#include "sstable/packed_page.h"
#include "sstable/packing_memory.h"
#include "sstable/table_compressor.h"

namespace firn {
namespace {

constexpr std::size_t kProbeRuns = 16;
constexpr std::size_t kProbeRunBytes = std::size_t{24} << 10;
// A file stores its phrases twice, at about a third of their size.
constexpr double kStoredBytesPerPhraseByte = 0.7;
// The number of distinct phrases grows with about this power of the text (Heaps' law).
constexpr double kVocabularyGrowth = 0.6;
// A typical size of packed pages against LZ4. It serves only to choose how much a page holds.
constexpr double kPackedShareOfQuick = 0.6;

}  // namespace

PhraseProbe::PhraseProbe(ValueSampler& sampler, const Options& options,
                         const KeyspaceCodecs& codecs)
    : block_bytes_(options.block_bytes) {
  BlockBuilder builder;
  // Each run stands for the same share of the range.
  struct Shares {
    double all = 0;
    double dense = 0;
    double zstd = 0;
  };
  Shares run;
  Shares total;
  const auto take = [&](const Entry& entry, std::uint64_t bytes) {
    const Compression compression = codecs.CodecFor(entry.key, options.compression);
    const auto own = static_cast<double>(entry.key.size() + entry.value.size());
    run.all += static_cast<double>(bytes);
    run.zstd += compression == Compression::kZstd && !LooksRandom(entry.value) ? own : 0;
    if (compression == Compression::kDense) {
      run.dense += own;
      builder.Add(entry);
    }
  };
  const auto finish = [&] {
    if (run.all > 0) {
      total = {total.all + 1, total.dense + run.dense / run.all, total.zstd + run.zstd / run.all};
    }
    run = {};
    if (!builder.empty()) {
      const Sample& sample = samples_.emplace_back(FinishSample(builder));
      raw_bytes_ += static_cast<double>(sample.bytes);
      quick_bytes_ += static_cast<double>(sample.quick_bytes);
    }
  };
  sampler.Draw(std::min<std::uint64_t>(kProbeRuns, sampler.bytes() / kProbeRunBytes + 1),
               kProbeRunBytes, {take, finish});
  has_entries_ = total.all > 0;
  const double scale = static_cast<double>(sampler.bytes()) / std::max(total.all, 1.0);
  dense_bytes_ = static_cast<std::uint64_t>(total.dense * scale);
  zstd_bytes_ = static_cast<std::uint64_t>(total.zstd * scale);
  file_bytes_ = std::min(total.dense * scale, static_cast<double>(options.table_bytes) *
                                                  raw_bytes_ / std::max(quick_bytes_, 1.0));
}

PhraseProbe::Sample PhraseProbe::FinishSample(BlockBuilder& builder) const {
  std::string block;
  builder.Finish(block);
  const std::size_t bytes = block.size();
  block.append(block_format::kSlackBytes, '\0');
  const std::size_t quick_bytes =
      QuickBytesOf(Block::ParseKeys({block.data(), bytes}).value(), block_bytes_);
  return {std::move(block), bytes, quick_bytes, quick_bytes};
}

// Omits the values that a table without phrases keeps in a blob file.
std::optional<PhraseProbe::Sample> PhraseProbe::SmallRecordsOf(const Sample& sample) const {
  const Block block = sample.Parse();
  if (!HasSmallRecords(block)) {
    return std::nullopt;
  }
  BlockBuilder builder;
  std::string key;
  for (std::uint32_t i = 0; i < block.count(); ++i) {
    if (const Entry entry = block.EntryAt(i, key); entry.value.size() <= block_bytes_ / 2) {
      builder.Add(entry);
    }
  }
  return builder.empty() ? std::nullopt : std::optional(FinishSample(builder));
}

bool PhraseProbe::has_small_records() const {
  return std::ranges::any_of(samples_, HasSmallRecords, &Sample::Parse);
}

// Dense pages keep their keys as they are, so those alone may rule them out.
bool PhraseProbe::Sample::MayGainFromPhrases() const {
  const std::size_t key_bytes = Parse().keys().size();
  return key_bytes < baseline_bytes - baseline_bytes / 8 &&
         (quick_bytes < bytes - bytes / 8 || !LooksRandom(raw().substr(key_bytes)));
}

bool PhraseProbe::is_hopeless() const {
  return std::ranges::none_of(samples_, &Sample::MayGainFromPhrases);
}

bool PhraseProbe::TryPacking(PackingMemory& memory) {
  std::vector<std::size_t> sizes;
  bool gains = false;
  double all_quick = 0;
  double all_packed = 0;
  for (const Sample& sample : samples_) {
    sizes.push_back(sample.quick_bytes);
    if (const std::optional<Sample> records = SmallRecordsOf(sample)) {
      const std::size_t quick = records->quick_bytes;
      const double ratio =
          static_cast<double>(records->bytes) / (kPackedShareOfQuick * static_cast<double>(quick));
      const PackingMemory::Reservation reservation(&memory);
      const std::size_t packed = PackedBytesOf(records->Parse(), PageRawBytes(block_bytes_, ratio));
      const std::size_t separated = sample.quick_bytes - std::min(quick, sample.quick_bytes);
      sizes.back() = packed + separated;
      gains = gains || packed < quick - quick / 8;
      all_quick += static_cast<double>(quick);
      all_packed += static_cast<double>(packed);
    }
  }
  if (!gains) {
    return false;
  }
  packed_share_ = all_packed / all_quick;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    samples_[i].baseline_bytes = sizes[i];
    samples_[i].is_contested = samples_[i].MayGainFromPhrases();
  }
  return true;
}

double PhraseProbe::contested_bytes() const {
  double bytes = 0;
  for (const Sample& sample : samples_) {
    bytes += static_cast<double>(sample.is_contested ? sample.baseline_bytes : 0);
  }
  return bytes;
}

double PhraseProbe::BytesWith(const std::shared_ptr<const PhraseTable>& phrases) const {
  const PhraseParser parser(phrases);
  PageEncoder encoder;
  const auto used = std::make_unique<PhraseSet>();
  std::string page;
  double bytes = 0;
  for (const Sample& sample : samples_) {
    if (!sample.is_contested) {
      continue;
    }
    page.assign(sample.baseline_bytes + block_format::kSlackBytes, '\0');
    const std::size_t page_bytes =
        encoder.Encode(sample.raw(), parser, {page.data(), sample.baseline_bytes});
    if (page_bytes > 0) {
      NoteUsedPhrases({page.data(), page_bytes}, *used);
    }
    bytes += static_cast<double>(page_bytes > 0 ? page_bytes : sample.baseline_bytes);
  }
  const double probes_per_file = std::max(file_bytes_, 1.0) / std::max(raw_bytes_, 1.0);
  const double phrase_bytes = std::min(static_cast<double>(phrases->Only(*used).texts.size()) *
                                           std::pow(probes_per_file, kVocabularyGrowth),
                                       static_cast<double>(phrases->memory_bytes()));
  return bytes + kStoredBytesPerPhraseByte * phrase_bytes / probes_per_file;
}

}  // namespace firn
