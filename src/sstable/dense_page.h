// SPDX-License-Identifier: Apache-2.0
//
// A dense page is a block whose values are encoded so that each decodes alone
// (docs/internals/format/dense.md). Its keys are stored as they are, so a search reads the page in
// place.
//
//   the block up to its values | code ends | codes
//
// A code names a phrase, or repeats a run of earlier codes of the page. A value thus shares text
// with its neighbours without depending on their decoding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "sstable/block.h"
#include "sstable/phrase_parser.h"
#include "sstable/phrase_table.h"

namespace firn {

// Decoding may read this far beyond a page.
inline constexpr std::size_t kPageSlackBytes = 16;
// All values of a page together.
inline constexpr std::size_t kPageValueBytesMax = UINT16_MAX;

// Parses the keys of a page that expands to `raw_bytes`. Block::value must not be used on the
// result. Decoding checks the codes. Fails with kCorruption.
Result<Block> ParseDensePage(std::string_view page, std::size_t raw_bytes);

// These take the result of ParseDensePage, and trust none of its codes. They fail with kCorruption.

// How much of value i a read needs. One that skips values needs only expiry times and operands.
std::size_t BytesToDecode(const Block& page, std::uint32_t i, bool skips_value);
// `out` must have the size that BytesToDecode returns.
Result<void> DecodeValue(const Block& page, std::uint32_t i, const PhraseTable& phrases,
                         std::span<char> out);
// `raw` must have the size of the block.
Result<void> ExpandPage(const Block& page, const PhraseTable& phrases, std::span<char> raw);

// Adds the phrases that a page from PageEncoder uses. It must be followed by kSlackBytes.
void NoteUsedPhrases(std::string_view page, PhraseSet& used);

// Reuses its buffers. Not thread-safe.
class PageEncoder {
 public:
  // Encodes a block into `out`. It has no padding, and is followed by kSlackBytes. Returns the
  // bytes used; 0 if they do not fit, or if the values are too large for a page.
  std::size_t Encode(std::string_view block, const PhraseParser& parser, std::span<char> out);

 private:
  void AppendWithRuns(std::span<const PhraseCode> phrases);

  std::string text_;
  std::vector<std::string_view> values_;  // Point into text_.
  ParsedValues phrases_;
  std::vector<PhraseCode> codes_;
  std::vector<std::uint32_t> recent_;  // By the hash of two codes, their last two positions.
};

}  // namespace firn
