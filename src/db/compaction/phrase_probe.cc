// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/phrase_probe.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sstable/block_builder.h"
#include "sstable/compression.h"
#include "sstable/dense_page.h"

namespace firn {
namespace {

constexpr std::size_t kProbeRuns = 16;
constexpr std::size_t kProbeRunBytes = std::size_t{24} << 10;
// A file stores its phrases twice, at about a third of their size.
constexpr double kStoredBytesPerPhraseByte = 0.7;
// The number of distinct phrases grows with about this power of the text (Heaps' law).
constexpr double kVocabularyGrowth = 0.6;

}  // namespace

PhraseProbe::PhraseProbe(ValueSampler& sampler, const Options& options,
                         const KeyspaceCodecs& codecs) {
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
      std::string block;
      builder.Finish(block);
      Add(std::move(block), options.block_bytes);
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

void PhraseProbe::Add(std::string block, std::size_t block_bytes) {
  const std::size_t bytes = block.size();
  block.append(block_format::kSlackBytes, '\0');
  const std::string_view raw(block.data(), bytes);
  Compressor compressor;
  std::string out(std::min(block_bytes, bytes), '\0');
  std::size_t quick_bytes = 0;
  for (std::size_t at = 0; at < bytes; at += block_bytes) {
    const std::string_view part = raw.substr(at, block_bytes);
    const std::size_t used = compressor.Compress(part, {out.data(), part.size()}, {}).bytes;
    quick_bytes += used > 0 ? used : part.size();
  }
  const std::string_view values = raw.substr(Block::ParseKeys(raw).value().keys().size());
  const std::size_t saved_by_lz4 = bytes - quick_bytes;
  // Pages keep their keys as they are, so those alone may rule them out.
  const bool may_shrink = bytes - values.size() < quick_bytes - quick_bytes / 8 &&
                          (!LooksRandom(values) || saved_by_lz4 > bytes / 8);
  is_hopeless_ = is_hopeless_ && !may_shrink;
  raw_bytes_ += static_cast<double>(bytes);
  quick_bytes_ += static_cast<double>(quick_bytes);
  samples_.push_back({std::move(block), bytes, quick_bytes});
}

double PhraseProbe::BytesWith(const std::shared_ptr<const PhraseTable>& phrases) const {
  const PhraseParser parser(phrases);
  PageEncoder encoder;
  const auto used = std::make_unique<PhraseSet>();
  std::string page;
  double bytes = 0;
  for (const Sample& sample : samples_) {
    page.assign(sample.quick_bytes + block_format::kSlackBytes, '\0');
    const std::size_t page_bytes = encoder.Encode({sample.block.data(), sample.bytes}, parser,
                                                  {page.data(), sample.quick_bytes});
    if (page_bytes > 0) {
      NoteUsedPhrases({page.data(), page_bytes}, *used);
    }
    bytes += static_cast<double>(page_bytes > 0 ? page_bytes : sample.quick_bytes);
  }
  const double probes_per_file = std::max(file_bytes_, 1.0) / std::max(raw_bytes_, 1.0);
  const double phrase_bytes = std::min(static_cast<double>(phrases->Only(*used).texts.size()) *
                                           std::pow(probes_per_file, kVocabularyGrowth),
                                       static_cast<double>(phrases->memory_bytes()));
  return bytes + kStoredBytesPerPhraseByte * phrase_bytes / probes_per_file;
}

}  // namespace firn
