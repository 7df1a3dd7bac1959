// SPDX-License-Identifier: Apache-2.0
//
// What Database::Merge, Add and Append write: a change of a value that is not read first. An entry
// of kind kMerge holds an operand; a read applies all that stand before the value, the oldest
// first. Flushes and merges do it for good, and a write does it at once where the memtable has the
// value, so that few are left.
//
// An operand says when it was written (docs/format/operands.md). So it changes a value that expires
// if it was written before that, and begins anew if not, whenever it is applied.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/format/entry.h"
#include "db/format/expiry.h"
#include "db/format/keyspace.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// --- Operand.

// The low bits of the first byte of an operand. Numbers are for ever.
enum class OperandKind : std::uint8_t {
  kFunction = 0,  // For Callbacks::merge.
  kAdd = 1,       // A number as text.
  kAppend = 2,
};

// As a WriteBatch has it: without times.
std::string EncodeOperand(OperandKind kind, std::string_view operand);
// The same operand, written at that time. One that has times keeps its lifetime.
std::string WithWritingTime(std::string_view operand, UnixTime written);
// The same operand: a value that it creates expires so long after it was written.
std::string WithLifetime(std::string_view operand, std::chrono::milliseconds lifetime);
bool HasTimes(std::string_view operand);

// What the program gave, of an operand that no other was combined with.
struct PlainOperand {
  OperandKind kind;
  std::string_view bytes;
};
PlainOperand WithoutTimes(std::string_view operand);

// Of an operand that has the sequence `own`: the first one whose work it does. What it changes is
// older than that.
SequenceNumber FirstOf(std::string_view operand, SequenceNumber own);

// A value while operands are applied to it.
struct ChangingValue {
  std::optional<std::string> bytes{};  // Nothing: there is none.
  std::optional<UnixTime> expires{};

  // Of an entry that is no operand.
  static ChangingValue Of(Kind kind, std::string_view stored);
  bool IsExpired(UnixTime now) const { return expires && *expires <= now; }
  bool IsLive(UnixTime now) const { return bytes && !IsExpired(now); }

  // The entry that stores the value. Requires `bytes`.
  Kind kind() const { return expires ? Kind::kPutWithExpiry : Kind::kPut; }
  std::string Encode() && { return expires ? WithExpiry(*expires, *bytes) : *std::move(bytes); }
};

// What the operands of one key are applied with.
struct MergeContext {
  std::string_view key{};  // As stored; the operator receives the user's key.
  const MergeOperator* merge_operator = nullptr;
  UnixTime now{0};  // The write time of operands from earlier releases, which carry none.
};

// Applies the operands from last to first. Fails with kUnsupported if one needs a missing operator.
Result<void> ApplyOperands(ChangingValue& value, std::span<const std::string_view> newest_first,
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

// --- Merge registry.
//
// Maps stored keys to the program's merge operators. Thread-safe.

class MergeRegistry {
 public:
  // Returns null if there is no function at all.
  static std::shared_ptr<MergeRegistry> Create(const MergeFunction& fallback,
                                               const MergeOperators& by_name) {
    return fallback || !by_name.empty() ? std::make_shared<MergeRegistry>(fallback, by_name)
                                        : nullptr;
  }
  MergeRegistry(MergeFunction fallback, MergeOperators by_name)
      : fallback_{.merge = std::move(fallback)}, by_name_(std::move(by_name)) {}

  // Keys carry the number of their keyspace, operators its name. Until the two are bound the
  // keyspace has no operator, so a flush during recovery leaves its operands alone.
  void BindKeyspace(std::uint32_t number, std::string_view name) {
    MutexLock lock(mutex_);
    by_number_[number] = FindByName(name);
  }

  // Returns null if the key's keyspace has none.
  const MergeOperator* FindOperator(std::string_view stored_key) const {
    if (by_name_.empty() || !IsOfKeyspaces(stored_key)) {
      return FindByName("");
    }
    MutexLock lock(mutex_);
    const auto found = by_number_.find(NumberOf(stored_key));
    return found == by_number_.end() ? nullptr : found->second;
  }

 private:
  const MergeOperator* FindByName(std::string_view name) const {
    const auto found = by_name_.find(name);
    const MergeOperator& chosen = found == by_name_.end() ? fallback_ : found->second;
    return chosen.merge ? &chosen : nullptr;
  }

  const MergeOperator fallback_;
  const MergeOperators by_name_;
  mutable Mutex mutex_;
  std::map<std::uint32_t, const MergeOperator*> by_number_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
