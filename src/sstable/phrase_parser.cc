// SPDX-License-Identifier: Apache-2.0
//
// Phrases fall into three classes by length: from 3, 8 and 16 bytes. A hash of that many bytes of
// text tells which lengths may match, so a search tries few of the thirty.
#include "sstable/phrase_parser.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <utility>

#include "base/coding.h"

namespace firn {
namespace {

constexpr std::uint64_t kOddMultiplier = 0x9E3779B97F4A7C15;
constexpr std::uint32_t kShortLengths = 0x7F;
constexpr std::uint32_t kMediumLengths = 0x7F80;
constexpr std::uint32_t kLongLengths = ~(kShortLengths | kMediumLengths);

[[gnu::always_inline]] inline std::uint64_t WordAt(const char* text) {
  std::uint64_t word = 0;
  std::memcpy(&word, text, sizeof word);
  return word;
}

// Hashes the first bytes that all phrases in the class of `length` have.
[[gnu::always_inline]] inline std::uint64_t HashOfStart(const char* text, std::uint32_t length) {
  const std::uint64_t word = WordAt(text);
  const std::uint64_t start = length < 8    ? word << 40
                              : length < 16 ? word
                                            : word * 31 + WordAt(text + 8);
  return (start ^ start >> 32) * kOddMultiplier;
}

[[gnu::always_inline]] inline std::uint64_t HashOfPhrase(const char* text, std::uint32_t length) {
  std::uint64_t sum = WordAt(text);
  if (length < 8) {
    sum <<= 64 - 8 * length;
  } else {
    const std::uint32_t middle = std::max(length, 16U);
    sum += std::rotl(WordAt(text + length - 8), 23);
    sum += length > 16 ? WordAt(text + 8) * 29 + WordAt(text + middle - 16) * 127 : 0;
  }
  sum += length;
  return (sum ^ sum >> 31) * kOddMultiplier;
}

std::uint32_t TagOf(std::uint64_t hash) { return static_cast<std::uint32_t>(hash) & 0xFFFF0000; }

}  // namespace

PhraseParser::PhraseParser(std::shared_ptr<const PhraseTable> table)
    : table_(std::move(table)),
      shift_(64 - static_cast<unsigned>(std::bit_width(table_->code_count()))),
      lengths_(std::size_t{1} << (64 - shift_)),
      slots_(2 * lengths_.size()),
      pairs_(std::size_t{1} << 16) {
  for (std::uint32_t code = kFirstPhraseCode; code < table_->code_count(); ++code) {
    std::array<char, kPhraseBytesMax> text{};
    const auto length =
        static_cast<std::uint32_t>(table_->TextOf(code).copy(text.data(), text.size()));
    if (length == 2) {
      pairs_[LoadLittle<std::uint16_t>(text.data())] = static_cast<PhraseCode>(code);
    } else if (length > 2) {
      const std::uint64_t hash = HashOfPhrase(text.data(), length);
      slots_[SlotOf(text.data(), length, hash)] = TagOf(hash) | code;
      lengths_[HashOfStart(text.data(), length) >> shift_] |= 1U << (length - 1);
    }
  }
}

[[gnu::always_inline]] inline std::uint32_t PhraseParser::LengthsAt(const char* text) const {
  return (lengths_[HashOfStart(text, 3) >> shift_] & kShortLengths) |
         (lengths_[HashOfStart(text, 8) >> shift_] & kMediumLengths) |
         (lengths_[HashOfStart(text, 16) >> shift_] & kLongLengths);
}

[[gnu::always_inline]] inline std::size_t PhraseParser::SlotOf(const char* text,
                                                               std::uint32_t length,
                                                               std::uint64_t hash) const {
  std::size_t index = hash >> (shift_ - 1);
  for (; slots_[index] != 0; index = (index + 1) & (slots_.size() - 1)) {
    if (TagOf(slots_[index]) == TagOf(hash) &&
        table_->TextOf(static_cast<PhraseCode>(slots_[index])) == std::string_view(text, length)) {
      break;
    }
  }
  return index;
}

void PhraseParser::Parse(std::string_view text, std::vector<PhraseCode>& codes) const {
  codes.clear();
  while (!text.empty()) {
    std::uint32_t lengths = LengthsAt(text.data());
    if (text.size() < kPhraseBytesMax) {
      lengths &= (1U << text.size()) - 1;
    }
    std::uint32_t length = 0;
    PhraseCode code = 0;
    while (lengths != 0 && code == 0) {
      length = static_cast<std::uint32_t>(std::bit_width(lengths));
      lengths ^= 1U << (length - 1);
      code = static_cast<PhraseCode>(
          slots_[SlotOf(text.data(), length, HashOfPhrase(text.data(), length))]);
    }
    if (code == 0) {
      code = text.size() > 1 ? pairs_[LoadLittle<std::uint16_t>(text.data())] : 0;
      length = code != 0 ? 2 : 1;
    }
    codes.push_back(length > 1 ? code : static_cast<std::uint8_t>(text.front()));
    text.remove_prefix(length);
  }
}

}  // namespace firn
