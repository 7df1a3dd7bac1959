// SPDX-License-Identifier: Apache-2.0
#include "sstable/token_list_encoder.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <numbers>
#include <numeric>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "sstable/bit_stream.h"
#include "sstable/token_list.h"
#include "sstable/tokenizer.h"

namespace firn {
namespace {

// A get decodes half a group on average, and the first string of each group compresses less.
unsigned ChooseGroupShift(std::span<const std::string_view> strings) {
  constexpr std::size_t kUnjoinedTokensPerGroupMax = 160;
  constexpr std::size_t kSampledStrings = 16;
  Tokenizer sample;
  for (std::size_t i = 0; i < kSampledStrings && strings.size() > 1; ++i) {
    const std::size_t at = i * (strings.size() - 1) / kSampledStrings;
    sample.AddString(strings[at + 1], strings[at]);
  }
  const std::size_t count =
      kUnjoinedTokensPerGroupMax * kSampledStrings / (sample.sequence().size() + 1);
  return std::min(static_cast<unsigned>(std::bit_width(count / 2)), token_format::kGroupShiftMax);
}

class TokenListEncoder {
 public:
  explicit TokenListEncoder(std::span<const std::string_view> strings)
      : group_shift_(ChooseGroupShift(strings)),
        base_(strings[strings.size() / 2].substr(0, token_format::kLengthMax)) {
    std::size_t group_bytes = 0;
    for (std::size_t i = 0; i < strings.size(); ++i) {
      tokenizer_.AddString(strings[i], BeginsGroup(i) ? base_ : strings[i - 1]);
      group_bytes = (BeginsGroup(i) ? 0 : group_bytes) + strings[i].size();
      group_bytes_max_ = std::max(group_bytes_max_, group_bytes);
    }
    tokenizer_.JoinTokens();
    for (std::size_t id = 0; id < tokenizer_.tokens().size(); ++id) {
      if (UsesOf(id) > 0) {
        ranked_.push_back(static_cast<Tokenizer::Id>(id));
      }
    }
    std::ranges::sort(ranked_, std::greater{},
                      [this](auto id) { return std::pair(UsesOf(id), -id); });
    code_by_id_.resize(tokenizer_.tokens().size());
  }

  bool AppendTo(std::string& out) {
    if (!StoreTokens() || !AssignCodes() || !StoreCodes()) {
      return false;
    }
    out.push_back(static_cast<char>(group_shift_));
    PutLittle(out, static_cast<std::uint16_t>(group_bytes_max_));
    PutString(out, base_);
    PutString(out, texts_);
    PutLittle(out, static_cast<std::uint16_t>(ranked_.size()));
    out.append(tokens_).append(slots_).append(group_offsets_).append(codes_);
    return true;
  }

 private:
  struct Code {
    std::uint32_t value = 0;
    unsigned bits = 0;
  };

  bool BeginsGroup(std::size_t i) const { return i >> group_shift_ << group_shift_ == i; }
  std::uint32_t UsesOf(std::size_t id) const { return tokenizer_.tokens()[id].uses; }

  bool StoreTokens() {
    using namespace token_format;
    std::string text;
    for (const Tokenizer::Id id : ranked_) {
      Tokenizer::Token token = tokenizer_.tokens()[id];
      text.clear();
      if (token.source == Source::kText) {
        tokenizer_.AppendText(id, text);
      }
      std::size_t offset = 0;
      if (text.size() == 1) {
        token.source = Source::kByte;
        offset = static_cast<std::uint8_t>(text[0]);
      } else if (offset = texts_.find(text); offset == std::string::npos) {
        offset = texts_.size();
        texts_.append(text);
      }
      PutLittle<std::uint32_t>(
          tokens_, token.length | static_cast<std::uint32_t>(token.source) << kSourceShift |
                       std::uint32_t{token.ends_string} << kEndsStringShift |
                       static_cast<std::uint32_t>(offset) << kOffsetShift);
      tokens_.resize(tokens_.size() - sizeof(std::uint32_t) + kTokenBytes);
    }
    return texts_.size() <= kOffsetMax;
  }

  // Codes are shortest if all slots are used equally often. So the tokens, from the most frequent,
  // take slots in proportion to their uses: several slots for one token, or one for several tokens.
  // Both numbers are powers of two. The remaining tokens make up for the rounding.
  bool AssignCodes() {
    using namespace token_format;
    std::size_t uses_left = tokenizer_.sequence().size();
    std::uint32_t slot = 0;
    for (std::uint32_t rank = 0; rank < ranked_.size();) {
      const unsigned bits = ChooseCodeBits(std::span(ranked_).subspan(rank), uses_left, slot);
      if (bits > kCodeBitsMax) {
        return false;
      }
      const std::uint32_t first = slot << bits >> kSlotBits;
      const std::uint32_t addend = (rank - first) & kNumberMask;
      for (const std::uint32_t end = slot + std::max(kSlots >> bits, 1U); slot < end; ++slot) {
        PutLittle(slots_, static_cast<std::uint16_t>(addend << kAddendShift | bits));
      }
      const std::uint32_t end = slot << bits >> kSlotBits;
      for (std::uint32_t code = first; code < end && rank < ranked_.size(); ++code, ++rank) {
        code_by_id_[ranked_[rank]] = {code, bits};
        uses_left -= UsesOf(ranked_[rank]);
      }
    }
    slots_.resize(kSlots * sizeof(std::uint16_t));
    return true;
  }

  // For the first of the tokens `left`, which have `uses` together and get the slots from `slot`
  // on.
  unsigned ChooseCodeBits(std::span<const Tokenizer::Id> left, std::size_t uses,
                          std::uint32_t slot) const {
    using namespace token_format;
    const std::uint32_t free_slots = kSlots - slot;
    const double uses_per_slot_min = static_cast<double>(uses) / free_slots / std::numbers::sqrt2;
    for (unsigned bits = 1; bits < kSlotBits; ++bits) {
      const std::uint32_t slots = kSlots >> bits;
      if (slot % slots == 0 && (slots < free_slots || left.size() == 1) &&
          UsesOf(left[0]) >= slots * uses_per_slot_min) {
        return bits;
      }
    }
    std::size_t count = 0;
    for (double sum = 0; count < left.size() && (sum < uses_per_slot_min || free_slots == 1);) {
      sum += UsesOf(left[count++]);
    }
    return kSlotBits + static_cast<unsigned>(std::bit_width(count - 1));
  }

  bool StoreCodes() {
    BitWriter writer(codes_);
    std::size_t strings = 0;
    bool begins_group = true;
    for (const Tokenizer::Id id : tokenizer_.sequence()) {
      if (begins_group) {
        writer.EndByte();
        PutLittle(group_offsets_, static_cast<std::uint16_t>(codes_.size()));
      }
      writer.Put(code_by_id_[id].value, code_by_id_[id].bits);
      begins_group = tokenizer_.tokens()[id].ends_string && BeginsGroup(++strings);
    }
    writer.EndByte();
    return codes_.size() <= UINT16_MAX;
  }

  const unsigned group_shift_;
  const std::string_view base_;
  std::size_t group_bytes_max_ = 0;
  Tokenizer tokenizer_;
  std::vector<Tokenizer::Id> ranked_;  // The used tokens, from the most frequent.
  std::vector<Code> code_by_id_;
  // The parts of the list.
  std::string texts_;
  std::string tokens_;
  std::string slots_;
  std::string group_offsets_;
  std::string codes_;
};

}  // namespace

bool EncodeTokenList(std::span<const std::string_view> strings, std::string& out) {
  return TokenListEncoder(strings).AppendTo(out);
}

}  // namespace firn
