// SPDX-License-Identifier: Apache-2.0
#include "sstable/column_list.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <numeric>
#include <vector>

#include "base/coding.h"
#include "sstable/bit_stream.h"
#include "sstable/byte_values.h"

namespace firn {
namespace {

// Adjacent columns with the same alphabet.
struct ColumnField {
  static constexpr std::size_t kStoredBytes = 4;
  static constexpr unsigned kAlphabetBits = 13;

  static ColumnField Load(const char* bytes) {
    const auto word = LoadLittle<std::uint32_t>(bytes);
    return {word & 0xFF, word >> 8 & 0xFF, (word >> 16 & 7) + 1, word >> 19};
  }
  void AppendTo(std::string& out) const {
    PutLittle<std::uint32_t>(out, begin | end << 8 | (bits - 1) << 16 | alphabet << 19);
  }
  const char* AlphabetIn(const char* alphabets) const {
    const bool is_stored = alphabet >= kByteValueCount;
    return (is_stored ? alphabets : kByteValues.data()) +
           (alphabet - (is_stored ? kByteValueCount : 0));
  }

  std::uint32_t begin;
  std::uint32_t end;
  std::uint32_t bits;
  // The first of consecutive byte values, or 256 plus the offset of a stored alphabet.
  std::uint32_t alphabet;
};

unsigned BitsUpTo(std::size_t largest) { return static_cast<unsigned>(std::bit_width(largest)); }

class ColumnListEncoder {
 public:
  ColumnListEncoder(std::span<const std::string_view> strings, std::size_t length_min,
                    std::size_t length_max)
      : strings_(strings), length_min_(length_min), codes_(length_max) {
    for (const std::string_view string : strings) {
      ByteMap* column = codes_.data();
      for (const char byte : string) {
        (*column++)[static_cast<std::uint8_t>(byte)] = 1;
      }
    }
    for (std::uint32_t column = 0; column < length_max; ++column) {
      AddColumn(column);
    }
  }

  void AppendTo(std::string& out) const {
    out.push_back(static_cast<char>(length_min_));
    PutString(out, constants_);
    out.push_back(static_cast<char>(fields_.size()));
    for (const ColumnField& field : fields_) {
      field.AppendTo(out);
    }
    PutString(out, alphabets_);
    BitWriter rows(out);
    const unsigned length_bits = BitsUpTo(constants_.size() - length_min_);
    for (const std::string_view string : strings_) {
      rows.Put(static_cast<std::uint32_t>(string.size() - length_min_), length_bits);
      for (const ColumnField& field : fields_) {
        for (std::size_t at = field.begin; at < field.end; ++at) {
          rows.Put(at < string.size() ? codes_[at][static_cast<std::uint8_t>(string[at])] : 0,
                   field.bits);
        }
      }
    }
    rows.EndByte();
  }

 private:
  using ByteMap = std::array<std::uint8_t, kByteValueCount>;

  // In ascending order.
  static std::string BytesIn(const ByteMap& occurs) {
    std::array<char, kByteValueCount> bytes;
    std::size_t count = 0;
    for (std::size_t byte = 0; byte < kByteValueCount; ++byte) {
      bytes[count] = static_cast<char>(byte);
      count += occurs[byte];
    }
    return {bytes.data(), count};
  }

  // Adds the bytes of the following columns while they need the same number of bits, as the digits
  // of a hash do. Returns how many columns share the result.
  std::size_t WidenAlphabet(std::size_t first, unsigned bits, ByteMap& occurs) const {
    const auto bits_of = [](const ByteMap& map) {
      return BitsUpTo(std::accumulate(map.begin(), map.end(), 0U) - 1);
    };
    std::size_t end = first + 1;
    for (ByteMap wider; end < codes_.size(); ++end, occurs = wider) {
      std::ranges::transform(occurs, codes_[end], wider.begin(), std::bit_or<std::uint8_t>());
      if (bits_of(codes_[end]) != bits || bits_of(wider) != bits) {
        break;
      }
    }
    return end - first;
  }

  void AddColumn(std::uint32_t column) {
    const std::string used = BytesIn(codes_[column]);
    constants_.push_back(used[0]);
    if (used.size() == 1) {
      return;
    }
    const ColumnField field = ChooseField(column, used);
    const char* const alphabet = field.AlphabetIn(alphabets_.data());
    for (std::size_t code = std::size_t{1} << field.bits; code-- > 0;) {
      codes_[column][static_cast<std::uint8_t>(alphabet[code])] = static_cast<std::uint8_t>(code);
    }
    ColumnField* const last = fields_.empty() ? nullptr : &fields_.back();
    if (last != nullptr && last->end == column && last->bits == field.bits &&
        last->alphabet == field.alphabet) {
      ++last->end;
    } else {
      fields_.push_back(field);
    }
  }

  // `used` has the bytes of the column in ascending order.
  ColumnField ChooseField(std::uint32_t column, std::string_view used) {
    const unsigned bits = BitsUpTo(used.size() - 1);
    const std::size_t alphabet_bytes = std::size_t{1} << bits;
    if (!fields_.empty() && fields_.back().bits == bits) {
      const std::string_view last(fields_.back().AlphabetIn(alphabets_.data()), alphabet_bytes);
      if (used.find_first_not_of(last) == std::string_view::npos) {
        return {column, column + 1, bits, fields_.back().alphabet};
      }
    }
    const std::uint32_t lowest = static_cast<std::uint8_t>(used.front());
    const unsigned range_bits = BitsUpTo(static_cast<std::uint8_t>(used.back()) - lowest);
    const auto stored_at = static_cast<std::uint32_t>(kByteValueCount + alphabets_.size());
    ByteMap occurs = codes_[column];
    const std::size_t columns = range_bits > bits ? WidenAlphabet(column, bits, occurs) : 1;
    if ((range_bits - bits) * columns * strings_.size() <= 8 * alphabet_bytes ||
        stored_at >> ColumnField::kAlphabetBits != 0) {
      return {column, column + 1, range_bits, range_bits == 8 ? 0 : lowest};
    }
    const std::string alphabet = BytesIn(occurs);
    alphabets_.append(alphabet).append(alphabet_bytes - alphabet.size(), '\0');
    return {column, column + 1, bits, stored_at};
  }

  const std::span<const std::string_view> strings_;
  const std::size_t length_min_;
  // For each column, 1 for the bytes that occur. AddColumn replaces that with their codes.
  std::vector<ByteMap> codes_;
  std::string constants_;
  std::vector<ColumnField> fields_;
  std::string alphabets_;
};

}  // namespace

bool EncodeColumnList(std::span<const std::string_view> strings, std::string& out) {
  const auto [shortest, longest] =
      std::ranges::minmax(strings, {}, [](std::string_view string) { return string.size(); });
  if (longest.size() > kColumnCountMax) {
    return false;
  }
  ColumnListEncoder(strings, shortest.size(), longest.size()).AppendTo(out);
  return true;
}

bool ColumnListReader::Open(std::string_view list, std::uint32_t count) {
  Decoder in(list);
  length_min_ = in.Little<std::uint8_t>();
  const std::string_view constants = in.String();
  fields_ = in.Bytes(in.Little<std::uint8_t>() * ColumnField::kStoredBytes);
  const std::string_view alphabets = in.String();
  if (!in.ok() || constants.size() > kColumnCountMax || constants.size() < length_min_) {
    return false;
  }
  length_max_ = constants.copy(string_.data(), constants.size());
  row_bits_ = length_bits_ = BitsUpTo(length_max_ - length_min_);
  alphabets_ = alphabets.data();
  rows_ = in.rest().data();
  std::size_t end = 0;
  bool is_bad = false;
  for (std::size_t at = 0; at < fields_.size(); at += ColumnField::kStoredBytes) {
    const ColumnField field = ColumnField::Load(fields_.data() + at);
    const std::size_t alphabet_end =
        field.alphabet + (field.alphabet >= kByteValueCount ? 1U << field.bits : 0);
    is_bad |= field.begin < end || field.end <= field.begin ||
              alphabet_end > kByteValueCount + alphabets.size();
    end = field.end;
    row_bits_ += (field.end - field.begin) * field.bits;
  }
  return !is_bad && end <= length_max_ && in.rest().size() == (count * row_bits_ + 7) / 8;
}

// Members are copied first, because a store to `string_` could alias them.
std::string_view ColumnListReader::At(std::uint32_t i, std::size_t bytes_max) {
  const char* const rows = rows_;
  const char* const alphabets = alphabets_;
  std::size_t position = i * row_bits_;
  const std::size_t extra_length = BitsAt(rows, position) >> 56 >> (8 - length_bits_);
  const std::size_t length = std::min({length_min_ + extra_length, length_max_, bytes_max});
  position += length_bits_;
  for (std::string_view rest = fields_; !rest.empty();
       rest.remove_prefix(ColumnField::kStoredBytes)) {
    const ColumnField field = ColumnField::Load(rest.data());
    if (field.begin >= length) {
      break;
    }
    const char* const alphabet = field.AlphabetIn(alphabets);
    const std::size_t end = std::min<std::size_t>(field.end, length);
    for (std::size_t column = field.begin; column < end; ++column, position += field.bits) {
      string_[column] = alphabet[BitsAt(rows, position) >> (64 - field.bits)];
    }
  }
  return {string_.data(), length};
}

}  // namespace firn
