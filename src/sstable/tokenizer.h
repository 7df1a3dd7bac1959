// SPDX-License-Identifier: Apache-2.0
//
// Finds the tokens of one token list. Each string is first split into what it shares with the one
// before it, and single bytes. Then a few rounds join neighbours into longer texts, as in byte pair
// encoding (Gage 1994). A pair is joined only if that shortens the codes by more than the new token
// takes. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sstable/token_list.h"

namespace firn {

class Tokenizer {
 public:
  using Id = std::uint16_t;
  struct Token {
    token_format::Source source;
    std::uint8_t length;
    bool ends_string;
    Id left = 0;  // The two parts of a joined token.
    Id right = 0;
    std::uint32_t uses = 0;
  };

  Tokenizer();

  void AddString(std::string_view string, std::string_view previous);
  // Call once, after the last string. Only this counts the uses.
  void JoinTokens();

  // The tokens of all strings, in order.
  std::span<const Id> sequence() const { return sequence_; }
  // By their ids. Many are unused.
  std::span<const Token> tokens() const { return tokens_; }
  // Requires a token that does not copy from the previous string.
  void AppendText(Id id, std::string& out) const;

 private:
  struct Pair {
    Id left = 0;
    Id right = 0;
    std::uint32_t uses = 0;
    float saved_bits = 0;
    Id joined = 0;  // 0 until it is first joined.
  };

  void AddShared(std::size_t bytes);
  void CountUses();
  void CountPairs();
  float BitsSavedBy(const Pair& pair) const;
  Id Join(Pair& pair);
  void JoinBestPairs();
  void SplitRareTokens();

  std::vector<Token> tokens_;
  std::vector<Id> sequence_;
  std::vector<Pair> pairs_;             // The first is a placeholder, which saves nothing.
  std::vector<std::uint16_t> pair_at_;  // For each position, the pair that begins there.
  std::vector<std::uint16_t> pair_by_hash_;
};

}  // namespace firn
