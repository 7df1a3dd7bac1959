// SPDX-License-Identifier: Apache-2.0
//
// Splits text into the phrases of a table, taking the longest at each position. Knows the phrases
// that the table had when the parser was made. Immutable and thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "sstable/phrase_table.h"

namespace firn {

class PhraseParser {
 public:
  explicit PhraseParser(std::shared_ptr<const PhraseTable> table);

  const PhraseTable& table() const { return *table_; }

  // Replaces `codes`. `text` must be followed by kPhraseBytesMax readable bytes.
  void Parse(std::string_view text, std::vector<PhraseCode>& codes) const;

 private:
  std::uint32_t LengthsAt(const char* text) const;
  // Returns the index of the phrase's slot, or of the empty one that ends its search.
  std::size_t SlotOf(const char* text, std::uint32_t length, std::uint64_t hash) const;

  const std::shared_ptr<const PhraseTable> table_;
  const unsigned shift_;  // Reduces a hash to an index of lengths_.
  // By a hash of their first bytes, the lengths of phrases. Bit n - 1 stands for n bytes.
  std::vector<std::uint32_t> lengths_;
  // A hash table with linear probing. A slot holds 16 bits of the hash and a code, or 0.
  std::vector<std::uint32_t> slots_;
  std::vector<PhraseCode> pairs_;  // The phrases of two bytes, by their text.
};

}  // namespace firn
