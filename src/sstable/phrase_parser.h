// SPDX-License-Identifier: Apache-2.0
//
// Splits values into the phrases of a table, taking the longest at each position. A rare hash
// collision yields a shorter phrase, never a wrong one. Knows the phrases that the table had when
// the parser was made. Immutable and thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "sstable/phrase_table.h"

namespace firn {

// The result of PhraseParser::Parse. Reuse it to keep its buffers.
class ParsedValues {
 public:
  std::span<const PhraseCode> codes_of(std::size_t value) const {
    return std::span(codes_).subspan(ends_[value], ends_[value + 1] - ends_[value]);
  }

 private:
  friend class PhraseParser;

  std::vector<PhraseCode> codes_;
  std::vector<std::size_t> ends_;
  std::vector<PhraseCode> lane_codes_;
};

class PhraseParser {
 public:
  explicit PhraseParser(std::shared_ptr<const PhraseTable> table);

  const PhraseTable& table() const { return *table_; }

  // Each value must be followed by kPhraseBytesMax readable bytes. It is fastest with some tens of
  // kilobytes in one call.
  void Parse(std::span<const std::string_view> values, ParsedValues& parsed) const;

 private:
  struct Lane;

  // Returns the index of the node's slot, or of the empty one that ends its search.
  std::size_t SlotOf(std::uint64_t hash) const;
  void AddNode(std::uint64_t hash, PhraseCode code);
  void AddMarkers(std::string_view phrase);
  PhraseCode FindLongest(std::string_view text) const;
  template <std::size_t StepBytes>
  void StepLanes(std::span<Lane*> lanes) const;
  void RunLanes(std::span<Lane> group) const;
  // Appends the lane's codes, given that the value is parsed up to `at`. Returns the new position.
  const char* JoinLane(const Lane& lane, const char* at, std::vector<PhraseCode>& codes) const;

  const std::shared_ptr<const PhraseTable> table_;
  // The nodes, in a hash table with linear probing. A slot holds a 16-bit tag and a code, or 0.
  std::vector<std::uint32_t> slots_;
  std::vector<std::uint64_t> filter_;  // A Bloom filter of the nodes.
};

}  // namespace firn
