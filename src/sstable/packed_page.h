// SPDX-License-Identifier: Apache-2.0
//
// A packed page is a block of small records whose keys are compressed as well as its values
// (docs/internals/format/packed.md, decision 50). It needs no dictionary.
//
//   the block's header | stamps | prefix | the rest of each key | the values
//
// A page has hundreds of entries, so a read neither decodes nor checks all of them. A forged page
// with a valid checksum may thus yield keys out of order, but never an out-of-bounds read. Parsing
// the expanded block checks the order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "base/strong_id.h"
#include "firn/result.h"
#include "sstable/block.h"
#include "sstable/packed_list.h"

namespace firn {

// Whether a packed page is worth trying. Phrases suit larger values better, and take less CPU time.
bool HasSmallRecords(const Block& block);
bool AreSmallRecords(std::uint64_t count, std::uint64_t key_bytes, std::uint64_t value_bytes);

// Encodes a block that has entries and no padding, and returns the bytes used. Returns 0, and
// leaves `out` unchanged, if they do not fit or if the block is too large for a page.
std::size_t EncodePackedPage(const Block& block, std::span<char> out);

// `page` must be followed by kSlackBytes, and `raw` must have the size of the block. Fails with
// kCorruption.
Result<void> ExpandPackedPage(std::string_view page, std::span<char> raw);

// Not thread-safe.
class PackedPageReader {
 public:
  // `page` must be followed by kSlackBytes. `stamps` is the result of Block::ParseStamps for it.
  // Both must stay valid until the next Open.
  void Open(std::string_view page, const Block& stamps);
  // Once this is false, the results of all calls are in range but mean nothing.
  bool ok() const { return keys_.ok() && values_.ok(); }
  // kCorruption unless ok().
  Result<void> status() const;

  // These are as in Block.
  std::uint32_t LowerBound(std::string_view key, SequenceNumber as_of);
  std::uint32_t UpperBound(std::string_view key);
  std::uint32_t Find(std::string_view key, SequenceNumber as_of);

  // The key after the block's prefix. It is valid until the next search or Suffix.
  std::string_view Suffix(std::uint32_t i) { return keys_.At(i); }
  // Valid until the next Value. For `skips_value`, see Lookup.
  std::string_view Value(std::uint32_t i, bool skips_value = false) {
    const bool is_needed =
        !skips_value || stamps_->kind(i) == Kind::kMerge || HasExpiry(stamps_->kind(i));
    return is_needed ? values_.At(i) : "";
  }

 private:
  template <typename Predicate>
  std::uint32_t Search(std::string_view key, Predicate skips_version);

  const Block* stamps_ = nullptr;
  PackedListReader keys_;
  PackedListReader values_;
};

}  // namespace firn
