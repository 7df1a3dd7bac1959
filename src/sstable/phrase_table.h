// SPDX-License-Identifier: Apache-2.0
//
// The phrases of dense pages (docs/internals/format/dense.md). A 16-bit code names one byte, or a
// phrase of up to 32 bytes. Many files share a table, but each stores only the phrases that it
// uses, so no file holds text of another. In memory, a table is the union of what its open files
// have added.
//
// Thread-safe. Decoding takes no lock, and may run while phrases are added.
#pragma once

#include <atomic>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "firn/result.h"

namespace firn {

using PhraseCode = std::uint16_t;

inline constexpr std::size_t kPhraseBytesMax = 32;
inline constexpr std::uint32_t kFirstPhraseCode = 256;  // A lower code is a byte.
inline constexpr std::uint32_t kPhraseCodesMax = 49'152;

using PhraseSet = std::bitset<kPhraseCodesMax>;

// Some phrases of one table, as a file stores them.
struct PhraseList {
  std::uint64_t id = 0;  // Names the table. Never 0.
  std::string lengths;   // One for each code from kFirstPhraseCode on; 0 if it is absent.
  std::string texts;

  void Add(std::string_view phrase) {
    lengths.push_back(static_cast<char>(phrase.size()));
    texts.append(phrase);
  }
  std::uint32_t code_count() const {
    return kFirstPhraseCode + static_cast<std::uint32_t>(lengths.size());
  }
  std::string Encode() const;
  // Fails with kCorruption.
  static Result<PhraseList> Parse(std::string_view bytes);
};

class PhraseTable {
 public:
  explicit PhraseTable(const PhraseList& phrases);
  ~PhraseTable();
  PhraseTable(const PhraseTable&) = delete;
  PhraseTable& operator=(const PhraseTable&) = delete;

  // Adds the phrases that are new. Returns false, and adds none, if any contradicts the table.
  bool Merge(const PhraseList& phrases);

  std::uint64_t id() const { return id_; }
  std::uint32_t code_count() const { return code_count_; }
  std::size_t memory_bytes() const {
    return EntryBytes() + text_bytes_.load(std::memory_order_relaxed);
  }
  // Requires code < code_count(). Empty if no file has added the phrase.
  std::string_view TextOf(std::uint32_t code) const {
    const std::uint32_t entry = entries_[code].load(std::memory_order_acquire);
    return {texts_ + (entry >> kLengthBits), entry & kLengthMask};
  }
  PhraseList Only(const PhraseSet& used) const;

  // Writes the codes' text to the start of `out`, and may change the rest of it. Returns the text's
  // size, or SIZE_MAX if it does not fit. An unknown code has no text.
  std::size_t Decode(std::span<const PhraseCode> codes, std::span<char> out) const;

 private:
  static constexpr unsigned kLengthBits = 6;
  static constexpr std::uint32_t kLengthMask = (1U << kLengthBits) - 1;

  std::size_t EntryBytes() const { return (code_count_ + 1) * sizeof(std::uint32_t); }
  std::size_t MappedBytes() const;

  const std::uint64_t id_;
  const std::uint32_t code_count_;
  // For each code, the offset of its text and its length. One more stands for all unknown codes.
  std::atomic<std::uint32_t>* const entries_;
  char* const texts_;
  Mutex mutex_;  // Serializes Merge.
  std::atomic<std::uint32_t> text_bytes_{0};
};

}  // namespace firn
