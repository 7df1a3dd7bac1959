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
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "firn/options.h"
#include "firn/result.h"
#include "storage/entry.h"
#include "storage/values/expiry.h"

namespace firn {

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
};

// What operands are applied with.
struct MergeContext {
  const MergeFunction& function;
  UnixTime now;  // Stands in for the time of operands of earlier versions, which have none.
};

// The key is as it is stored; a function is given the program's. False where that takes a function
// that is not there, or another version of Firn.
bool ApplyOperand(std::string_view key, ChangingValue& value, std::string_view operand,
                  const MergeContext& context);
// Applies all, the newest of which comes first. kUnsupported where one cannot be.
Result<void> ApplyOperands(std::string_view key, ChangingValue& value,
                           const std::vector<std::string>& newest_first,
                           const MergeContext& context);

// Makes one operand that does what several do, one after the other. It keeps apart what was written
// at different times, the last few to the millisecond and what is older to the second.
class OperandCombiner {
 public:
  // The next newer operand. False where only the value tells what both do: nothing has changed.
  bool Take(std::string_view operand, SequenceNumber sequence);
  std::size_t part_count() const { return parts_.size(); }
  // The operand, which has the sequence of the last one taken. Begins anew.
  std::string Finish();

 private:
  struct Part {
    UnixTime written;
    std::string bytes;
  };
  void Add(Part part);
  void Join(Part& older, Part newer) const;

  std::string only_;  // Until there is a second one.
  std::size_t count_ = 0;
  OperandKind kind_ = OperandKind::kFunction;
  bool has_times_ = false;
  std::uint64_t lifetime_ = 0;  // As it is stored.
  SequenceNumber first_;
  std::vector<Part> parts_;  // Oldest first.
};

// One operand that does what both do; `sequence` is that of the older. Nothing where only the value
// tells, or where they are better left apart.
std::optional<std::string> CombineOperands(std::string_view older, SequenceNumber sequence,
                                           std::string_view newer);

}  // namespace firn
