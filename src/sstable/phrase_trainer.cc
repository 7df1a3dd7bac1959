// SPDX-License-Identifier: Apache-2.0
#include "sstable/phrase_trainer.h"

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "env/thread_calls.h"
#include "sstable/phrase_parser.h"

namespace firn {
namespace {

// Each round can double the length of phrases. The early ones need little text.
constexpr std::array<std::size_t, 8> kStrideOfRound = {32, 16, 8, 4, 2, 2, 1, 1};
constexpr std::size_t kSubsampleBytesMin = std::size_t{16} << 10;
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

struct Candidate {
  std::uint32_t gain;
  PhraseCode first;
  PhraseCode second;
  bool is_pair;
};

Census TakeCensus(const PhraseParser& parser, const TrainingText& sample, std::size_t stride) {
  Census census{.uses = std::vector<std::uint32_t>(parser.table().code_count()), .pairs = {}};
  const std::size_t pairs_max = std::max(kSubsampleBytesMin, sample.bytes() / kSampleBytesPerPair);
  census.pairs.reserve(pairs_max);
  std::vector<PhraseCode> codes;
  for (std::size_t i = 0; i < sample.count(); i += stride) {
    posix::OfferCpu();
    parser.Parse(sample.value(i), codes);
    for (std::size_t at = 0; at < codes.size(); ++at) {
      ++census.uses[codes[at]];
      if (at > 0 && census.pairs.size() < pairs_max) {
        census.pairs.push_back(std::uint32_t{codes[at - 1]} << 16 | codes[at]);
      }
    }
  }
  return census;
}

void RadixSort(Pairs& pairs) {
  constexpr unsigned kDigitBits = 11;
  constexpr std::uint32_t kDigitMask = (1U << kDigitBits) - 1;
  Pairs sorted(pairs.size());
  for (unsigned shift = 0; shift < 32; shift += kDigitBits) {
    std::array<std::uint32_t, kDigitMask + 1> starts{};
    for (const std::uint32_t pair : pairs) {
      ++starts[pair >> shift & kDigitMask];
    }
    std::exclusive_scan(starts.begin(), starts.end(), starts.begin(), 0U);
    for (const std::uint32_t pair : pairs) {
      sorted[starts[pair >> shift & kDigitMask]++] = pair;
    }
    pairs.swap(sorted);
  }
}

// The best first.
std::vector<Candidate> CandidatesOf(Census census, const PhraseTable& table,
                                    std::uint32_t uses_min) {
  std::vector<Candidate> candidates;
  const auto offer = [&](std::size_t uses, std::size_t length, Candidate candidate) {
    if (uses >= uses_min && length <= kPhraseBytesMax) {
      candidate.gain = static_cast<std::uint32_t>(uses * (length + kGainPerUse));
      candidates.push_back(candidate);
    }
  };
  for (std::uint32_t code = kFirstPhraseCode; code < table.code_count(); ++code) {
    offer(census.uses[code], table.TextOf(code).size(),
          {.gain = 0, .first = static_cast<PhraseCode>(code), .second = 0, .is_pair = false});
  }
  RadixSort(census.pairs);
  for (std::size_t begin = 0, end = 0; begin < census.pairs.size(); begin = end) {
    const std::uint32_t pair = census.pairs[begin];
    while (end < census.pairs.size() && census.pairs[end] == pair) {
      ++end;
    }
    const auto first = static_cast<PhraseCode>(pair >> 16);
    const auto second = static_cast<PhraseCode>(pair);
    offer(end - begin, table.TextOf(first).size() + table.TextOf(second).size(),
          {.gain = 0, .first = first, .second = second, .is_pair = true});
  }
  std::ranges::sort(candidates, {}, [](const Candidate& candidate) {
    return std::tuple(~candidate.gain, candidate.is_pair, candidate.first, candidate.second);
  });
  return candidates;
}

// Two pairs may have the same text. The copy is never used, and the next round drops it.
PhraseList BestOf(const std::vector<Candidate>& candidates, const PhraseTable& table,
                  std::uint32_t codes_max) {
  PhraseList list{.id = 1, .lengths = {}, .texts = {}};
  std::string text;
  for (std::size_t i = 0; i < candidates.size() && list.code_count() < codes_max; ++i) {
    text = table.TextOf(candidates[i].first);
    list.Add(candidates[i].is_pair ? text.append(table.TextOf(candidates[i].second)) : text);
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
  for (const std::size_t stride : kStrideOfRound) {
    FIRN_TRY(limits.pause ? limits.pause() : Result<void>());
    Census census = TakeCensus(PhraseParser(table), sample,
                               std::min(stride, sample.bytes() / kSubsampleBytesMin + 1));
    table = std::make_shared<const PhraseTable>(
        BestOf(CandidatesOf(std::move(census), *table, stride > 1 ? 2 : limits.uses_min), *table,
               limits.codes_max));
  }
  const std::vector<std::uint32_t> uses = TakeCensus(PhraseParser(table), sample, 1).uses;
  return std::make_shared<const PhraseTable>(UsedPhrases(*table, uses, limits.uses_min));
}

}  // namespace firn
