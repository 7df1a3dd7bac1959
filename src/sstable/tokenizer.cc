// SPDX-License-Identifier: Apache-2.0
#include "sstable/tokenizer.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

#include "base/key_head.h"

namespace firn {
namespace {

// The ids of the tokens that every list begins with. The bytes come first, and the others add their
// length. An empty suffix only ends a string.
constexpr Tokenizer::Id kSamePlaceIds = 256;
constexpr Tokenizer::Id kSuffixIds = 512;
constexpr Tokenizer::Id kJoinedIds = 768;
constexpr std::size_t kTokenIdsMax = 4096;

// Shorter matches are mostly chance, and would break up frequent texts.
constexpr std::size_t kSharedSuffixBytesMin = 3;
constexpr std::size_t kSharedMiddleBytesMin = 4;

constexpr int kJoinRoundsMax = 8;
// A round that shortens the sequence by less than this part is the last.
constexpr std::size_t kJoinedShareMin = 32;
constexpr std::uint32_t kPairUsesMin = 3;

bool IsText(const Tokenizer::Token& token) {
  return token.source < token_format::Source::kSamePlace;
}

float StoredBitsOf(std::size_t text_bytes) {
  return static_cast<float>(8 * (token_format::kTokenBytes + (text_bytes > 1 ? text_bytes : 0)));
}

// With ideal codes, a sequence takes TimesLog(its length) minus the sum of TimesLog(uses) bits.
float TimesLog(std::size_t count) {
  const auto x = static_cast<float>(count);
  return count == 0 ? 0 : x * std::log2(x);
}

}  // namespace

Tokenizer::Tokenizer() : tokens_(kJoinedIds, {token_format::Source::kText, 1, false}) {
  using token_format::Source;
  for (std::size_t i = 0; i <= token_format::kLengthMax; ++i) {
    const auto length = static_cast<std::uint8_t>(i);
    tokens_[kSamePlaceIds + i] = {Source::kSamePlace, length, false};
    tokens_[kSuffixIds + i] = {i == 0 ? Source::kText : Source::kSuffix, length, true};
  }
}

void Tokenizer::AddString(std::string_view string, std::string_view previous) {
  const bool is_repeated = string.size() <= token_format::kLengthMax && string == previous;
  std::size_t at = is_repeated ? 0 : CommonPrefix(string, previous);
  AddShared(at);
  const std::size_t suffix_max =
      std::min<std::size_t>({string.size() - at, previous.size(), token_format::kLengthMax});
  std::size_t suffix = 0;
  while (suffix < suffix_max &&
         string[string.size() - 1 - suffix] == previous[previous.size() - 1 - suffix]) {
    ++suffix;
  }
  suffix = suffix >= kSharedSuffixBytesMin || is_repeated ? suffix : 0;
  string.remove_suffix(suffix);
  const std::size_t shared_end = std::min(string.size(), previous.size());
  while (at < string.size()) {
    if (at + kSharedMiddleBytesMin <= shared_end &&
        std::memcmp(&string[at], &previous[at], kSharedMiddleBytesMin) == 0) {
      const std::size_t shared = CommonPrefix(string.substr(at), previous.substr(at));
      AddShared(shared);
      at += shared;
    } else {
      sequence_.push_back(static_cast<std::uint8_t>(string[at++]));
    }
  }
  sequence_.push_back(static_cast<Id>(kSuffixIds + suffix));
}

void Tokenizer::AddShared(std::size_t bytes) {
  while (bytes > 0) {
    const std::size_t length = std::min<std::size_t>(bytes, token_format::kLengthMax);
    sequence_.push_back(static_cast<Id>(kSamePlaceIds + length));
    bytes -= length;
  }
}

void Tokenizer::JoinTokens() {
  CountUses();
  for (int round = 0; round < kJoinRoundsMax; ++round) {
    const std::size_t before = sequence_.size();
    CountPairs();
    JoinBestPairs();
    CountUses();
    if (before - sequence_.size() <= before / kJoinedShareMin) {
      break;
    }
  }
  SplitRareTokens();
  CountUses();
}

void Tokenizer::CountUses() {
  for (Token& token : tokens_) {
    token.uses = 0;
  }
  for (const Id id : sequence_) {
    ++tokens_[id].uses;
  }
}

void Tokenizer::CountPairs() {
  const std::size_t hash_mask = std::bit_ceil(2 * (sequence_.size() + tokens_.size())) - 1;
  pair_by_hash_.assign(hash_mask + 1, 0);
  pairs_.assign(1, {});
  const auto find_or_add = [&](Id left, Id right) {
    for (std::size_t hash = (std::uint32_t{left} << 12 | right) * 0x9E3779B1U >> 13;; ++hash) {
      std::uint16_t& index = pair_by_hash_[hash & hash_mask];
      if (index == 0 && pairs_.size() <= UINT16_MAX) {
        index = static_cast<std::uint16_t>(pairs_.size());
        pairs_.push_back({left, right});
      }
      if (index == 0 || (pairs_[index].left == left && pairs_[index].right == right)) {
        return index;
      }
    }
  };
  for (std::size_t id = kJoinedIds; id < tokens_.size(); ++id) {
    pairs_[find_or_add(tokens_[id].left, tokens_[id].right)].joined = static_cast<Id>(id);
  }
  pair_at_.assign(sequence_.size() + 2, 0);
  for (std::size_t i = 0; i + 1 < sequence_.size(); ++i) {
    pair_at_[i] = find_or_add(sequence_[i], sequence_[i + 1]);
    ++pairs_[pair_at_[i]].uses;
  }
  for (Pair& pair : std::span(pairs_).subspan(1)) {
    pair.saved_bits = pair.uses >= kPairUsesMin ? BitsSavedBy(pair) : 0;
  }
}

float Tokenizer::BitsSavedBy(const Pair& pair) const {
  const Token& left = tokens_[pair.left];
  const Token& right = tokens_[pair.right];
  const std::size_t length = std::size_t{left.length} + right.length;
  if (!IsText(left) || !IsText(right) || left.ends_string ||
      length > token_format::kQuickCopyBytes) {
    return 0;
  }
  const auto saved_by_taking = [](const Token& token, std::uint32_t uses) {
    return TimesLog(token.uses - uses) - TimesLog(token.uses) +
           (uses == token.uses ? StoredBitsOf(token.length) : 0);
  };
  const bool is_double = pair.left == pair.right;  // Its uses may overlap.
  const std::uint32_t uses = is_double ? std::min(pair.uses, left.uses / 2) : pair.uses;
  return TimesLog(sequence_.size()) - TimesLog(sequence_.size() - uses) + TimesLog(uses) -
         StoredBitsOf(length) +
         (is_double ? saved_by_taking(left, 2 * uses)
                    : saved_by_taking(left, uses) + saved_by_taking(right, uses));
}

Tokenizer::Id Tokenizer::Join(Pair& pair) {
  if (pair.joined == 0) {
    pair.joined = static_cast<Id>(tokens_.size());
    const Token right = tokens_[pair.right];
    tokens_.push_back({token_format::Source::kText,
                       static_cast<std::uint8_t>(tokens_[pair.left].length + right.length),
                       right.ends_string, pair.left, pair.right});
  }
  return pair.joined;
}

// Of two overlapping pairs the better one wins, unless the next beats it in turn. The choice thus
// depends on the text nearby, and equal texts mostly get equal tokens wherever they stand.
void Tokenizer::JoinBestPairs() {
  const auto saved_at = [this](std::size_t i) { return pairs_[pair_at_[i]].saved_bits; };
  std::size_t size = 0;
  for (std::size_t i = 0; i < sequence_.size(); ++i, ++size) {
    sequence_[size] = sequence_[i];
    if (saved_at(i) > 0 && tokens_.size() < kTokenIdsMax &&
        (saved_at(i) >= saved_at(i + 1) || saved_at(i + 2) > saved_at(i + 1))) {
      sequence_[size] = Join(pairs_[pair_at_[i++]]);
    }
  }
  sequence_.resize(size);
}

// Later rounds take most uses away from some tokens, which then no longer pay.
void Tokenizer::SplitRareTokens() {
  std::vector<float> bits_per_use(tokens_.size());
  std::vector<bool> is_split(tokens_.size());
  for (std::size_t id = 0; id < tokens_.size(); ++id) {
    const Token& token = tokens_[id];
    const auto uses = static_cast<float>(token.uses);
    const float whole =
        token.uses == 0 ? StoredBitsOf(1) : std::log2(static_cast<float>(sequence_.size()) / uses);
    const float parts = bits_per_use[token.left] + bits_per_use[token.right];
    is_split[id] = id >= kJoinedIds && uses * (parts - whole) < StoredBitsOf(token.length);
    bits_per_use[id] = is_split[id] ? parts : whole;
  }
  std::vector<Id> pending(sequence_.rbegin(), sequence_.rend());
  sequence_.clear();
  while (!pending.empty()) {
    if (const Id id = pending.back(); is_split[id]) {
      pending.back() = tokens_[id].right;
      pending.push_back(tokens_[id].left);
    } else {
      sequence_.push_back(id);
      pending.pop_back();
    }
  }
}

void Tokenizer::AppendText(Id id, std::string& out) const {
  if (id >= kJoinedIds) {
    AppendText(tokens_[id].left, out);
    AppendText(tokens_[id].right, out);
  } else if (id < kSamePlaceIds) {
    out.push_back(static_cast<char>(id));
  }
}

}  // namespace firn
