// SPDX-License-Identifier: Apache-2.0
//
// Decoding has two loops, neither with a branch that depends on the data. The first replaces runs
// by their codes, and the second copies the phrases.
#include "sstable/dense_page.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "base/check.h"
#include "base/coding.h"
#include "format/expiry.h"

namespace firn {
namespace {

// A run is kPhraseCodesMax + ((distance - 1) << kRunLengthBits | (length - 2)).
constexpr unsigned kRunLengthBits = 3;
constexpr std::uint32_t kRunLengthMask = (1U << kRunLengthBits) - 1;
constexpr std::size_t kRunLengthMax = kRunLengthMask + 2;
constexpr std::size_t kRunDistanceMax = (65'536 - kPhraseCodesMax) >> kRunLengthBits;
constexpr std::size_t kCodeBytes = sizeof(PhraseCode);
static_assert((kRunLengthMax - 1) * kCodeBytes <= kPageSlackBytes);

constexpr std::uint32_t kCodesPerBatch = 128;
constexpr unsigned kRecentBits = 12;

Error BadPage(std::string_view what) {
  return {ErrorCode::kCorruption, std::string("invalid dense page: ").append(what)};
}

// The columns that follow the keys.
class Codes {
 public:
  explicit Codes(const Block& page)
      : ends_(page.keys().data() + page.keys().size()), codes_(ends_ + page.count() * kCodeBytes) {}

  // The start of value i, which is the end of value i - 1.
  std::uint32_t start(std::uint32_t i) const {
    return i == 0 ? 0 : LoadLittle<std::uint16_t>(ends_ + (i - 1) * kCodeBytes);
  }
  const char* at(std::uint32_t position) const { return codes_ + position * kCodeBytes; }

  // Decodes the codes in [begin, end), and returns their size. SIZE_MAX if they are malformed or
  // do not fit.
  std::size_t Decode(std::uint32_t begin, std::uint32_t end, const PhraseTable& table,
                     std::span<char> out) const {
    std::array<PhraseCode, kCodesPerBatch * kRunLengthMax> phrases;
    const std::size_t room = out.size();
    for (std::uint32_t position = begin; position < end;) {
      PhraseCode* next = phrases.data();
      std::uint32_t is_bad = 0;
      for (const std::uint32_t stop = std::min(end, position + kCodesPerBatch); position < stop;
           ++position) {
        const std::uint32_t code = LoadLittle<PhraseCode>(at(position));
        const std::uint32_t is_run = code >= kPhraseCodesMax ? ~0U : 0;
        const std::uint32_t distance = (((code - kPhraseCodesMax) >> kRunLengthBits) + 1) & is_run;
        const std::uint32_t more = ((code & kRunLengthMask) + 1) & is_run;
        // A run must lie between the first code and itself.
        is_bad |= (position - distance) | (distance - more + is_run);
        std::memcpy(next, at(position - std::min(distance, position)), kRunLengthMax * kCodeBytes);
        next += 1 + more;
      }
      const std::size_t bytes = table.Decode({phrases.data(), next}, out);
      if (is_bad >> 31 != 0 || bytes > out.size()) {
        return SIZE_MAX;
      }
      out = out.subspan(bytes);
    }
    return room - out.size();
  }

  // Fills `out` with the expiry time of value i. Each code yields at least one byte.
  bool DecodeExpiry(std::uint32_t i, const PhraseTable& table, std::span<char> out) const {
    std::array<char, kExpiryBytes * kRunLengthMax * kPhraseBytesMax> text;
    const std::uint32_t end = std::min(start(i + 1), start(i) + std::uint32_t{kExpiryBytes});
    const std::size_t bytes = Decode(start(i), end, table, text);
    if (bytes < out.size() || bytes > text.size()) {
      return false;
    }
    std::copy_n(text.begin(), out.size(), out.begin());
    return true;
  }

 private:
  const char* const ends_;
  const char* const codes_;
};

}  // namespace

Result<Block> ParseDensePage(std::string_view page, std::size_t raw_bytes) {
  FIRN_TRY_ASSIGN(const Block block, Block::ParseKeys(page));
  const std::size_t value_bytes = block.ValueOffset(block.count());
  const std::size_t rest = page.size() - block.keys().size();
  if (block.count() == 0 || value_bytes > kPageValueBytesMax ||
      block.keys().size() + value_bytes != raw_bytes || rest < block.count() * kCodeBytes) {
    return BadPage("sizes do not match the index");
  }
  const Codes codes(block);
  bool descends = false;
  for (std::uint32_t i = 1; i < block.count(); ++i) {
    descends |= codes.start(i + 1) < codes.start(i);
  }
  if (descends || (block.count() + codes.start(block.count())) * kCodeBytes != rest) {
    return BadPage("code offsets out of order");
  }
  return block;
}

std::size_t BytesToDecode(const Block& page, std::uint32_t i, bool skips_value) {
  const std::size_t bytes = page.ValueBytes(i);
  if (!skips_value || page.kind(i) == Kind::kMerge) {
    return bytes;
  }
  return HasExpiry(page.kind(i)) ? std::min(bytes, kExpiryBytes) : 0;
}

Result<void> DecodeValue(const Block& page, std::uint32_t i, const PhraseTable& phrases,
                         std::span<char> out) {
  const Codes codes(page);
  const bool is_decoded =
      out.size() == page.ValueBytes(i)
          ? codes.Decode(codes.start(i), codes.start(i + 1), phrases, out) == out.size()
          : out.empty() || codes.DecodeExpiry(i, phrases, out);
  if (!is_decoded) [[unlikely]] {
    return BadPage("the codes of entry " + std::to_string(i) + " do not yield its value");
  }
  return {};
}

// Value by value, so that it accepts exactly the pages that DecodeValue does.
Result<void> ExpandPage(const Block& page, const PhraseTable& phrases, std::span<char> raw) {
  const std::span<char> values = raw.subspan(page.keys().copy(raw.data(), raw.size()));
  for (std::uint32_t i = 0; i < page.count(); ++i) {
    FIRN_TRY(
        DecodeValue(page, i, phrases, values.subspan(page.ValueOffset(i), page.ValueBytes(i))));
  }
  return {};
}

void NoteUsedPhrases(std::string_view page, PhraseSet& used) {
  const Block block = Block::ParseKeys(page).value();
  const Codes codes(block);
  for (std::uint32_t position = codes.start(block.count()); position-- > 0;) {
    const auto code = LoadLittle<PhraseCode>(codes.at(position));
    used[code < kPhraseCodesMax ? code : 0] = true;
  }
}

std::size_t PageEncoder::Encode(std::string_view block, const PhraseParser& parser,
                                std::span<char> out) {
  const Block parsed = Block::ParseKeys(block).value();
  const std::string_view keys = parsed.keys();
  const std::size_t codes_at = keys.size() + parsed.count() * kCodeBytes;
  if (block.size() - keys.size() > kPageValueBytesMax || codes_at > out.size()) {
    return 0;
  }
  text_.assign(block.substr(keys.size())).append(kPhraseBytesMax, '\0');
  values_.clear();
  for (std::uint32_t i = 0; i < parsed.count(); ++i) {
    values_.emplace_back(text_.data() + parsed.ValueOffset(i), parsed.ValueBytes(i));
  }
  parser.Parse(values_, phrases_);
  codes_.clear();
  recent_.assign(std::size_t{1} << kRecentBits, 0);
  for (std::uint32_t i = 0; i < parsed.count(); ++i) {
    AppendWithRuns(phrases_.codes_of(i));
    if (codes_at + codes_.size() * kCodeBytes > out.size()) {
      return 0;
    }
    StoreLittle(&out[keys.size() + i * kCodeBytes], static_cast<std::uint16_t>(codes_.size()));
  }
  keys.copy(out.data(), keys.size());
  std::ranges::copy(std::as_bytes(std::span(codes_)),
                    std::as_writable_bytes(out.subspan(codes_at)).begin());
  return codes_at + codes_.size() * kCodeBytes;
}

void PageEncoder::AppendWithRuns(std::span<const PhraseCode> phrases) {
  const auto recent_of = [this](std::uint32_t first, std::uint32_t second) -> std::uint32_t& {
    return recent_[(first << 16 | second) * 0x9E3779B1U >> (32 - kRecentBits)];
  };
  while (!phrases.empty()) {
    std::size_t length = 1;
    std::size_t distance = 0;
    const std::uint32_t recent = phrases.size() > 1 ? recent_of(phrases[0], phrases[1]) : 0;
    for (const std::size_t from : {recent & 0xFFFF, recent >> 16}) {
      const std::size_t back = codes_.size() - from;
      const std::size_t most =
          back > kRunDistanceMax ? 0 : std::min({kRunLengthMax, back, phrases.size()});
      std::size_t same = 0;
      while (same < most && codes_[from + same] == phrases[same]) {
        ++same;
      }
      distance = same > length ? back : distance;
      length = std::max(length, same);
    }
    if (length > 1) {
      codes_.push_back(static_cast<PhraseCode>(kPhraseCodesMax +
                                               ((distance - 1) << kRunLengthBits | (length - 2))));
    } else {
      if (!codes_.empty() && codes_.back() < kPhraseCodesMax) {
        std::uint32_t& positions = recent_of(codes_.back(), phrases[0]);
        positions = positions << 16 | static_cast<std::uint32_t>(codes_.size() - 1);
      }
      codes_.push_back(phrases[0]);
    }
    phrases = phrases.subspan(length);
  }
}

}  // namespace firn
