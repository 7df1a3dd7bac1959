// SPDX-License-Identifier: Apache-2.0
//
// Merge operands and operators. Database::Merge, Add and Append change a value by writing an
// operand in a kMerge entry. A read applies all operands above the value, oldest first. Few remain,
// because flushes and compactions fold them, and a write folds its operand immediately if the
// memtable has the value. An add is checked before it is written (addition.h), and never again.
//
// An operand records its write time (docs/internals/format/operands.md). Whenever it is applied, it
// changes an expiring value if it was written before the expiry, and starts a new value otherwise.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "firn/options.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/expiry.h"

namespace firn {

// The low bits of an operand's first byte. Never renumber.
enum class OperandKind : std::uint8_t {
  kFunction = 0,  // For Callbacks::merge.
  kAdd = 1,       // A number as text. Wraps around, and takes any other value for 0.
  kAppend = 2,
  // Never stored. An add among a transaction's own writes, which fails a read as it would fail the
  // commit.
  kUncommittedAdd = 0x3E,
};

// Encodes an operand without timestamps, as in a WriteBatch.
std::string EncodeOperand(OperandKind kind, std::string_view operand);
// Sets the write time, and preserves any lifetime.
std::string WithWriteTime(std::string_view operand, UnixTime written);
// Sets the lifetime of a value that the operand creates, counted from the write time.
std::string WithLifetime(std::string_view operand, std::chrono::milliseconds lifetime);
std::optional<std::chrono::milliseconds> LifetimeOf(std::string_view operand);
std::optional<UnixTime> WriteTimeOf(std::string_view operand);
bool HasTimes(std::string_view operand);
// Turns an operand of kind kAdd into one of kind kUncommittedAdd.
std::string AsUncommittedAdd(std::string_view operand);

// The user's original operand. Not valid for combined operands.
struct PlainOperand {
  OperandKind kind;
  std::string_view bytes;
};
PlainOperand WithoutTimes(std::string_view operand);

// Returns the oldest sequence combined into the operand at `own`. The operand applies to versions
// older than that.
SequenceNumber FirstOf(std::string_view operand, SequenceNumber own);

// A value while operands are applied to it.
struct MergeResult {
  std::optional<std::string> bytes{};  // nullopt if absent.
  std::optional<UnixTime> expires{};

  // `kind` must not be kMerge.
  static MergeResult Of(Kind kind, std::string_view stored);
  bool operator==(const MergeResult&) const = default;
  bool IsExpired(UnixTime now) const { return expires && *expires <= now; }
  bool IsLive(UnixTime now) const { return bytes && !IsExpired(now); }

  // The entry that stores the value. Requires `bytes`.
  Kind kind() const { return expires ? Kind::kPutWithExpiry : Kind::kPut; }
  std::string Encode() && { return expires ? WithExpiry(*expires, *bytes) : *std::move(bytes); }
};

// Context for applying the operands of one key.
struct MergeContext {
  std::string_view key{};  // As stored; the operator receives the user's key.
  const MergeOperator* merge_operator = nullptr;
  UnixTime now{0};           // The write time of operands from earlier releases, which carry none.
  bool skips_value = false;  // The bytes are missing, and only presence and expiry matter.
};

// Applies the operands from last to first. Fails with kUnsupported if one needs a missing operator,
// and like DecideAdd for a kUncommittedAdd.
Result<void> ApplyOperands(MergeResult& value, std::span<const std::string_view> newest_first,
                           const MergeContext& context);

// Folds operands with an associative operator as a balanced tree. Where the result grows with each
// operand, this copies O(n log n) bytes instead of O(n^2).
class PairwiseFolder {
 public:
  bool empty() const { return count_ == 0; }
  void AddNewer(std::string_view operand, const MergeContext& context);
  // Requires !empty(). Resets the folder.
  std::string Finish(const MergeContext& context);

 private:
  void FoldLastPair(const MergeContext& context);

  std::vector<std::string> subtrees_;  // Oldest first; one for each bit set in count_.
  std::uint64_t count_ = 0;
};

// Builds one operand with the effect of several consecutive ones. Operands written at different
// times stay separate parts of it, because the value below may expire between them.
class OperandCombiner {
 public:
  explicit OperandCombiner(const MergeContext& context = {}) : context_(context) {}

  // Adds the next newer operand. Returns false, and changes nothing, if it cannot be combined with
  // the previous ones. The first is always accepted, and its bytes must stay valid until Finish.
  bool AddNewer(std::string_view operand, SequenceNumber sequence);
  // Returns the combined operand, which takes the sequence of the newest. Resets the combiner.
  std::string Finish();

  std::size_t part_count() const { return part_count_; }

 private:
  bool IsAssociative() const;
  void AddParts(std::string_view operand);
  void ClosePart();

  MergeContext context_;
  std::size_t count_ = 0;
  std::string_view oldest_;
  SequenceNumber first_;
  OperandKind kind_ = OperandKind::kFunction;
  bool has_times_ = false;
  std::uint64_t lifetime_ = 0;  // As stored.

  std::size_t part_count_ = 0;
  std::string closed_parts_;  // Encoded.
  UnixTime closed_time_{0};   // Write time of the last closed part.
  std::string open_part_;
  PairwiseFolder open_folder_;  // Replaces open_part_ for an associative operator.
  UnixTime open_time_{0};
};

}  // namespace firn
