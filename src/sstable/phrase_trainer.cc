// SPDX-License-Identifier: Apache-2.0
#include "sstable/phrase_trainer.h"

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "base/random.h"
#include "env/thread_calls.h"
#include "sstable/phrase_parser.h"

namespace firn {
namespace {

// Each round can double the length of phrases. Many rounds on different small parts of the sample
// yield a better table than a few on all of it, because a phrase must recur in new text to stay.
constexpr std::array<std::size_t, 8> kStrideOfRound = {128, 64, 64, 32, 32, 16, 16, 5};
// Rare phrases grow only in rounds on the whole sample. Those repeat until the pairs that could
// still be joined have at most this share of the phrases' gain.
constexpr double kConvergedPairGainShare = 0.3;
constexpr std::size_t kFullRoundsMax = 8;
constexpr std::size_t kSubsampleBytesMin = std::size_t{16} << 10;
constexpr std::size_t kCensusBatchBytes = std::size_t{32} << 10;
constexpr std::size_t kCensusBatchValues = 256;
// Random text has a pair for each byte. Beyond this share, a round counts no more.
constexpr std::size_t kSampleBytesPerPair = 4;
// A use is worth this much beyond its length, because it replaces at least two codes by one.
constexpr std::uint32_t kGainPerUse = 8;

// Two codes, the first in the upper half.
using Pairs = std::vector<std::uint32_t, block_memory::Allocator<std::uint32_t>>;

struct Census {
  std::vector<std::uint32_t> uses;  // By code.
  Pairs pairs;
};

struct UsesMin {
  std::uint32_t phrase;  // To stay in the table.
  std::uint32_t pair;    // To become a phrase.
};

struct Candidate {
  std::uint32_t gain;
  PhraseCode first;
  PhraseCode second;
  bool is_pair;
};

void CountCodes(std::span<const PhraseCode> codes, std::size_t pairs_max, Census& census) {
  for (std::size_t at = 0; at < codes.size(); ++at) {
    ++census.uses[codes[at]];
    if (at > 0 && census.pairs.size() < pairs_max) {
      census.pairs.push_back(std::uint32_t{codes[at - 1]} << 16 | codes[at]);
    }
  }
}

// Parses one of every `stride` values. It picks at random, because kinds of values may alternate.
Census TakeCensus(const PhraseParser& parser, const TrainingText& sample, std::size_t stride,
                  Random& random) {
  Census census{.uses = std::vector<std::uint32_t>(parser.table().code_count()), .pairs = {}};
  const std::size_t pairs_max = std::max(kSubsampleBytesMin, sample.bytes() / kSampleBytesPerPair);
  census.pairs.reserve(pairs_max);
  std::vector<std::string_view> batch;
  ParsedValues parsed;
  for (std::size_t next = 0; next < sample.count();) {
    posix::OfferCpu();
    batch.clear();
    std::size_t bytes = 0;
    while (next < sample.count() && bytes < kCensusBatchBytes &&
           batch.size() < kCensusBatchValues) {
      batch.push_back(sample.value(next + random.Below(std::min(stride, sample.count() - next))));
      bytes += batch.back().size();
      next += stride;
    }
    parser.Parse(batch, parsed);
    for (std::size_t i = 0; i < batch.size(); ++i) {
      CountCodes(parsed.codes_of(i), pairs_max, census);
    }
  }
  return census;
}

// A stable counting sort. Each key is below `key_count`.
template <typename Vector>
void SortBySmallKey(Vector& items, std::size_t key_count, auto key_of) {
  std::vector<std::uint32_t> starts(key_count);
  for (const auto& item : items) {
    ++starts[key_of(item)];
  }
  std::exclusive_scan(starts.begin(), starts.end(), starts.begin(), 0U);
  Vector sorted(items.size());
  for (const auto& item : items) {
    sorted[starts[key_of(item)]++] = item;
  }
  items.swap(sorted);
}

// The best first. Reorders the pairs of the census.
std::vector<Candidate> CandidatesOf(Census& census, const PhraseTable& table, UsesMin uses_min) {
  std::vector<Candidate> candidates;
  const auto offer = [&](std::size_t uses, Candidate candidate) {
    const std::size_t length = table.TextOf(candidate.first).size() +
                               (candidate.is_pair ? table.TextOf(candidate.second).size() : 0);
    if (length <= kPhraseBytesMax) {
      candidate.gain = static_cast<std::uint32_t>(uses * (length + kGainPerUse));
      candidates.push_back(candidate);
    }
  };
  for (std::uint32_t code = kFirstPhraseCode; code < table.code_count(); ++code) {
    if (census.uses[code] >= uses_min.phrase) {
      offer(census.uses[code],
            {.gain = 0, .first = static_cast<PhraseCode>(code), .second = 0, .is_pair = false});
    }
  }
  Pairs& pairs = census.pairs;
  SortBySmallKey(pairs, table.code_count(), [](std::uint32_t pair) { return pair >> 16; });
  std::vector<std::uint32_t> uses_after_first(table.code_count());
  for (std::size_t at = 0, end = 0; at < pairs.size();) {
    const auto first = static_cast<PhraseCode>(pairs[at] >> 16);
    for (; end < pairs.size() && pairs[end] >> 16 == first; ++end) {
      ++uses_after_first[static_cast<PhraseCode>(pairs[end])];
    }
    for (; at < end; ++at) {
      const auto second = static_cast<PhraseCode>(pairs[at]);
      if (const std::uint32_t uses = std::exchange(uses_after_first[second], 0);
          uses >= uses_min.pair) {
        offer(uses, {.gain = 0, .first = first, .second = second, .is_pair = true});
      }
    }
  }
  constexpr unsigned kDigitBits = 11;
  for (unsigned shift = 0; shift < 32; shift += kDigitBits) {
    SortBySmallKey(candidates, 1U << kDigitBits, [shift](const Candidate& candidate) {
      return (~candidate.gain >> shift) % (1U << kDigitBits);
    });
  }
  return candidates;
}

bool HasConverged(const std::vector<Candidate>& candidates) {
  double pair_gain = 0;
  double phrase_gain = 0;
  for (const Candidate& candidate : candidates) {
    (candidate.is_pair ? pair_gain : phrase_gain) += candidate.gain;
  }
  return pair_gain <= kConvergedPairGainShare * phrase_gain;
}

// Two pairs may have the same text. The copy is never used, and the next round drops it.
PhraseList BestOf(const std::vector<Candidate>& candidates, const PhraseTable& table,
                  std::uint32_t codes_max) {
  PhraseList list{.id = 1, .lengths = {}, .texts = {}};
  for (std::size_t i = 0; i < candidates.size() && list.code_count() < codes_max; ++i) {
    const std::string_view first = table.TextOf(candidates[i].first);
    const std::string_view second = candidates[i].is_pair ? table.TextOf(candidates[i].second) : "";
    list.lengths.push_back(static_cast<char>(first.size() + second.size()));
    list.texts.append(first).append(second);
  }
  return list;
}

// Phrases with similar use lie together, for the CPU's caches. Among those they are sorted, which
// makes the stored table compress well.
PhraseList UsedPhrases(const PhraseTable& table, const std::vector<std::uint32_t>& uses,
                       std::uint32_t uses_min) {
  std::vector<std::pair<int, std::string_view>> ranked;
  for (std::uint32_t code = kFirstPhraseCode; code < table.code_count(); ++code) {
    if (uses[code] >= uses_min) {
      ranked.emplace_back(-static_cast<int>(std::bit_width(uses[code])) / 3, table.TextOf(code));
    }
  }
  std::ranges::sort(ranked);
  PhraseList list;
  for (const auto& [rank, text] : ranked) {
    list.Add(text);
  }
  list.id = Mix64(Hash64(list.lengths), Hash64(list.texts)) | 1;
  return list;
}

}  // namespace

void TrainingText::Add(std::string_view value) {
  if (!value.empty()) {
    text_.resize(bytes());
    text_.append(value).append(kPhraseBytesMax, '\0');
    ends_.push_back(static_cast<std::uint32_t>(bytes() + value.size()));
  }
}

Result<std::shared_ptr<const PhraseTable>> TrainPhrases(const TrainingText& sample,
                                                        const TrainingLimits& limits) {
  FIRN_CHECK(limits.codes_max <= kPhraseCodesMax, limits.codes_max);
  auto table = std::make_shared<const PhraseTable>(PhraseList{.id = 1, .lengths = {}, .texts = {}});
  Random random(1);
  for (const std::size_t stride : kStrideOfRound) {
    FIRN_TRY(limits.pause ? limits.pause() : Result<void>());
    Census census = TakeCensus(PhraseParser(table), sample,
                               std::min(stride, sample.bytes() / kSubsampleBytesMin + 1), random);
    table = std::make_shared<const PhraseTable>(
        BestOf(CandidatesOf(census, *table, {.phrase = 1, .pair = 2}), *table, limits.codes_max));
  }
  for (std::size_t round = 0;; ++round) {
    FIRN_TRY(limits.pause ? limits.pause() : Result<void>());
    Census census = TakeCensus(PhraseParser(table), sample, 1, random);
    const std::vector<Candidate> candidates =
        CandidatesOf(census, *table, {.phrase = limits.uses_min, .pair = limits.uses_min});
    if (round == kFullRoundsMax || (round > 0 && HasConverged(candidates))) {
      return std::make_shared<const PhraseTable>(UsedPhrases(*table, census.uses, limits.uses_min));
    }
    table = std::make_shared<const PhraseTable>(BestOf(candidates, *table, limits.codes_max));
  }
}

}  // namespace firn
