// SPDX-License-Identifier: Apache-2.0
//
// The longest phrase is found by a binary search on its length (Waldvogel et al. 1997). The search
// starts with one byte, and tries to add 16, 8, 4, 2 and 1 more. A step succeeds if the longer
// prefix is a node. The nodes are the phrases, and the markers: those prefixes that a search passes
// on its way to a phrase. Each node has the code of the longest phrase that it starts with.
//
// One search mostly waits for memory, and its branches are unpredictable. So the values are cut
// into lanes, which take each step together and without a branch, by asking a Bloom filter. Every
// result is compared with the text. A lane may start inside a phrase, but it soon reaches a
// position at which the true parse also starts one, and only its codes from there on are used.
#include "sstable/phrase_parser.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <numeric>
#include <utility>

namespace firn {
namespace {

constexpr std::uint64_t kOddMultiplier = 0x9E3779B97F4A7C15;
constexpr std::size_t kFirstStepBytes = kPhraseBytesMax / 2;
constexpr std::size_t kLaneBytes = 1024;
constexpr std::size_t kRunningLanesMax = 64;
constexpr std::size_t kSlotsPerFilterWord = 8;
// A phrase adds at most five nodes, so some slots always stay empty.
constexpr std::size_t kSlotsPerCodeMin = 5;

constexpr auto kFilterPatterns = [] {
  std::array<std::uint64_t, 1024> patterns{};
  std::uint64_t state = 1;
  for (std::uint64_t& pattern : patterns) {
    while (std::popcount(pattern) < 5) {
      state = state * kOddMultiplier + 1;
      pattern |= std::uint64_t{1} << (state >> 58);
    }
  }
  return patterns;
}();

// The bytes from kPhraseBytesMax - n on are a mask for a phrase of n bytes.
constexpr auto kPhraseMasks = [] {
  std::array<char, 2 * kPhraseBytesMax> masks{};
  std::fill_n(masks.begin(), kPhraseBytesMax, '\xff');
  return masks;
}();

[[gnu::always_inline]] inline std::uint64_t WordAt(const char* text, std::size_t bytes = 8) {
  std::uint64_t word = 0;
  std::memcpy(&word, text, bytes);
  return word;
}

// The rotation moves the best bits of the product to where they select a slot.
[[gnu::always_inline]] inline std::uint64_t Scrambled(std::uint64_t word) {
  return std::rotl(word * kOddMultiplier, 18);
}

// The first bytes of a text.
struct HashedPrefix {
  [[gnu::always_inline]] static HashedPrefix FirstByteOf(const char* text) {
    return {text + 1, (WordAt(text, 1) + 1) * kOddMultiplier};
  }
  [[gnu::always_inline]] HashedPrefix ExtendedBy(std::size_t bytes) const {
    if (bytes < 8) {
      // Without % 8, GCC at -O0 warns of an overflow where this branch is dead.
      return {end + bytes, Scrambled(hash + (WordAt(end, bytes % 8) * 8 + bytes))};
    }
    const std::uint64_t next = Scrambled(hash ^ WordAt(end));
    return {end + bytes, Scrambled(bytes > 8 ? Scrambled(next ^ WordAt(end + 8)) : next)};
  }

  const char* end;
  std::uint64_t hash;
};

// Visits the markers of the phrase and then the phrase itself.
[[gnu::always_inline]] inline void ForEachNodeOf(std::string_view phrase, auto visit) {
  HashedPrefix prefix = HashedPrefix::FirstByteOf(phrase.data());
#pragma GCC unroll 5
  for (std::size_t step = kFirstStepBytes; step > 0; step /= 2) {
    if (((phrase.size() - 1) & step) != 0) {
      prefix = prefix.ExtendedBy(step);
      visit(prefix);
    }
  }
}

// Reads kPhraseBytesMax bytes of both.
[[gnu::always_inline]] inline bool StartsWithPhrase(const char* text, std::string_view phrase) {
  const char* const mask = &kPhraseMasks[kPhraseBytesMax - phrase.size()];
  std::uint64_t difference = 0;
#pragma GCC unroll 4
  for (std::size_t at = 0; at < kPhraseBytesMax; at += 8) {
    difference |= (WordAt(text + at) ^ WordAt(phrase.data() + at)) & WordAt(mask + at);
  }
  return difference == 0;
}

[[gnu::always_inline]] inline std::uint64_t FilterPatternOf(std::uint64_t hash) {
  return kFilterPatterns[hash >> 54];
}

[[gnu::always_inline]] inline bool FilterMayHold(std::span<const std::uint64_t> filter,
                                                 std::uint64_t hash) {
  return (FilterPatternOf(hash) & ~filter[hash & (filter.size() - 1)]) == 0;
}

// Never 0.
[[gnu::always_inline]] inline std::uint32_t TagOf(std::uint64_t hash) {
  return static_cast<std::uint32_t>(hash >> 38 & 0xFFFF) | 1;
}

}  // namespace

struct PhraseParser::Lane {
  HashedPrefix prefix;  // The state of the search at `at`.
  const char* at;
  const char* begin;
  const char* end;  // The last phrase may reach beyond it.
  const char* value_end;
  PhraseCode* codes;
  PhraseCode* codes_end;
};

[[gnu::always_inline]] inline std::size_t PhraseParser::SlotOf(std::uint64_t hash) const {
  std::size_t index = hash & (slots_.size() - 1);
  while (slots_[index] >> 16 != TagOf(hash) && slots_[index] != 0) {
    index = (index + 1) & (slots_.size() - 1);
  }
  return index;
}

PhraseParser::PhraseParser(std::shared_ptr<const PhraseTable> table)
    : table_(std::move(table)),
      slots_(std::bit_ceil(kSlotsPerCodeMin * table_->code_count())),
      filter_(slots_.size() / kSlotsPerFilterWord) {
  std::array<std::vector<PhraseCode>, kPhraseBytesMax + 1> by_length;
  // Frequent phrases have low codes, so they get the slots that are probed first.
  for (std::uint32_t code = 0; code < table_->code_count(); ++code) {
    if (const std::string_view phrase = table_->TextOf(code); !phrase.empty()) {
      HashedPrefix last = HashedPrefix::FirstByteOf(phrase.data());
      ForEachNodeOf(phrase, [&last](HashedPrefix node) { last = node; });
      AddNode(last.hash, static_cast<PhraseCode>(code));
      by_length[phrase.size()].push_back(static_cast<PhraseCode>(code));
    }
  }
  // The search for a marker's code needs the markers of all shorter phrases.
  for (const std::vector<PhraseCode>& codes : by_length) {
    for (const PhraseCode code : codes) {
      AddMarkers(table_->TextOf(code));
    }
  }
}

void PhraseParser::AddNode(std::uint64_t hash, PhraseCode code) {
  std::uint32_t& slot = slots_[SlotOf(hash)];
  slot = slot != 0 ? slot : TagOf(hash) << 16 | code;
  filter_[hash & (filter_.size() - 1)] |= FilterPatternOf(hash);
}

void PhraseParser::AddMarkers(std::string_view phrase) {
  ForEachNodeOf(phrase, [&](HashedPrefix node) {
    const std::string_view text(phrase.data(), node.end);
    if (text.size() < phrase.size() && slots_[SlotOf(node.hash)] == 0) {
      AddNode(node.hash, FindLongest(text.substr(0, text.size() - 1)));
    }
  });
}

PhraseCode PhraseParser::FindLongest(std::string_view text) const {
  const PhraseCode first_byte = static_cast<std::uint8_t>(text.front());
  HashedPrefix prefix = HashedPrefix::FirstByteOf(text.data());
#pragma GCC unroll 5
  for (std::size_t step = kFirstStepBytes; step > 0; step /= 2) {
    if (prefix.end + step <= text.data() + text.size()) {
      const HashedPrefix longer = prefix.ExtendedBy(step);
      if (FilterMayHold(filter_, longer.hash) && slots_[SlotOf(longer.hash)] != 0) {
        prefix = longer;
      }
    }
  }
  const auto code = static_cast<PhraseCode>(slots_[SlotOf(prefix.hash)]);
  const std::string_view phrase = table_->TextOf(code);
  return phrase.size() <= text.size() && StartsWithPhrase(text.data(), phrase) ? code : first_byte;
}

template <std::size_t StepBytes>
[[gnu::always_inline]] inline void PhraseParser::StepLanes(std::span<Lane*> lanes) const {
  const std::span filter(filter_);
  for (Lane* const lane : lanes) {
    const HashedPrefix prefix = lane->prefix;
    const std::uint64_t hash = prefix.ExtendedBy(StepBytes).hash;
    const auto is_node = static_cast<std::size_t>(FilterMayHold(filter, hash));
    const std::array hashes = {prefix.hash, hash};  // Compilers would turn ?: into a branch.
    lane->prefix = {prefix.end + StepBytes * is_node, hashes[is_node]};
    if constexpr (StepBytes == 1) {
      __builtin_prefetch(&slots_[lane->prefix.hash & (slots_.size() - 1)]);
    }
  }
  if constexpr (StepBytes > 1) {
    StepLanes<StepBytes / 2>(lanes);
  }
}

void PhraseParser::RunLanes(std::span<Lane> group) const {
  const PhraseTable& table = *table_;
  std::array<Lane*, kRunningLanesMax> unfinished{};
  std::span<Lane*> lanes(unfinished.data(), group.size());
  std::iota(lanes.begin(), lanes.end(), group.data());
  while (!lanes.empty()) {
    StepLanes<kFirstStepBytes>(lanes);
    for (Lane* const lane : lanes) {
      const std::uint32_t slot = slots_[SlotOf(lane->prefix.hash)];
      *lane->codes_end =
          slot != 0 ? static_cast<PhraseCode>(slot) : FindLongest({lane->at, lane->value_end});
      __builtin_prefetch(table.TextOf(*lane->codes_end).data());
    }
    std::size_t kept = 0;
    for (Lane* const lane : lanes) {
      PhraseCode& code = *lane->codes_end++;
      std::string_view phrase = table.TextOf(code);
      if (lane->at + phrase.size() > lane->value_end || !StartsWithPhrase(lane->at, phrase))
          [[unlikely]] {
        code = FindLongest({lane->at, lane->value_end});
        phrase = table.TextOf(code);
      }
      lane->at += phrase.size();
      lane->prefix = HashedPrefix::FirstByteOf(lane->at);
      lanes[kept] = lane;
      kept += static_cast<std::size_t>(lane->at < lane->end);
    }
    lanes = lanes.first(kept);
  }
}

const char* PhraseParser::JoinLane(const Lane& lane, const char* at,
                                   std::vector<PhraseCode>& codes) const {
  PhraseCode* next = lane.codes;
  for (const char* lane_at = lane.begin; lane_at != at;) {
    if (at >= lane.end) {
      return at;
    }
    if (lane_at < at) {
      lane_at += table_->TextOf(*next++).size();
    } else {
      codes.push_back(FindLongest({at, lane.value_end}));
      at += table_->TextOf(codes.back()).size();
    }
  }
  codes.insert(codes.end(), next, lane.codes_end);
  return lane.at;
}

void PhraseParser::Parse(std::span<const std::string_view> values, ParsedValues& parsed) const {
  std::size_t bytes = 0;
  for (const std::string_view value : values) {
    bytes += value.size();
  }
  parsed.lane_codes_.resize(std::max(bytes, parsed.lane_codes_.size()));
  PhraseCode* codes = parsed.lane_codes_.data();
  std::vector<Lane> lanes;
  lanes.reserve(values.size() + bytes / kLaneBytes);
  for (const std::string_view value : values) {
    for (std::size_t offset = 0; offset < value.size(); offset += kLaneBytes) {
      const std::string_view text = value.substr(offset, kLaneBytes);
      lanes.push_back({.prefix = HashedPrefix::FirstByteOf(text.data()),
                       .at = text.data(),
                       .begin = text.data(),
                       .end = text.data() + text.size(),
                       .value_end = value.data() + value.size(),
                       .codes = codes,
                       .codes_end = codes});
      codes += text.size();
    }
  }
  for (std::size_t first = 0; first < lanes.size(); first += kRunningLanesMax) {
    RunLanes(std::span(lanes).subspan(first, std::min(kRunningLanesMax, lanes.size() - first)));
  }

  parsed.codes_.clear();
  parsed.ends_.assign(1, 0);
  auto lane = lanes.begin();
  for (const std::string_view value : values) {
    const char* at = value.data();
    for (std::size_t offset = 0; offset < value.size(); offset += kLaneBytes) {
      at = JoinLane(*lane++, at, parsed.codes_);
    }
    parsed.ends_.push_back(parsed.codes_.size());
  }
}

}  // namespace firn
