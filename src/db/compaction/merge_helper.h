// SPDX-License-Identifier: Apache-2.0
//
// Folds merge operands while a flush or compaction writes a key. It sits between VersionFilter and
// the output. Operands that no snapshot separates are applied to the value below them, or combined
// into few entries if that value is elsewhere. They arrive newest first, so they wait in memory. If
// there are too many, the newest are written as they are, for a later compaction. Not thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/strong_id.h"
#include "db/tree/large_value_memory.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/merge_registry.h"
#include "format/operand.h"

namespace firn {

class MergeHelper {
 public:
  // The entry's value is passed separately, so that a large one need not be copied.
  using Output = std::function<Result<void>(const Entry& entry, std::string value)>;
  // Returns a value as it is stored, with any expiry, or nullopt if it is unreadable.
  using Loader = std::function<Result<std::optional<std::string>>()>;
  // Whether a result of this size may be written.
  using Admission = std::function<bool(std::size_t bytes)>;

  // `merges` may be null. `loan` covers the waiting operands and the value that they change.
  MergeHelper(const MergeRegistry* merges, UnixTime now, LargeValueMemory::Loan& loan,
              Output output)
      : merges_(merges), now_(now), loan_(loan), output_(std::move(output)) {}

  // Whether operands are waiting for an older version of key(), or for FinishKey.
  bool has_pending() const { return !pending_.empty(); }
  std::size_t pending_bytes() const { return pending_bytes_; }
  std::string_view key() const { return key_; }

  // Takes the next operand, which is in memory. `stripe` is VersionFilter::stripe().
  Result<void> AddOperand(const Entry& operand, std::optional<std::size_t> stripe);
  // Takes the value or tombstone below the waiting operands. Returns true if it wrote the result,
  // which replaces `base`. Otherwise it wrote the operands, and the caller writes `base`. `load`
  // reads a value that is not in memory, and is called only if that is needed.
  Result<bool> FoldInto(const Entry& base, std::optional<std::size_t> stripe,
                        const Loader& load = nullptr, const Admission& admit = nullptr);
  // Call after the last version of the key. `is_bottom`: no table holds an older one.
  Result<void> FinishKey(bool is_bottom);

 private:
  struct Operand {
    SequenceNumber sequence;
    std::string bytes;

    std::size_t memory_bytes() const { return sizeof(Operand) + bytes.size(); }
  };

  MergeContext Context() const;
  // Returns false, and writes nothing, if the operator is missing or the result is too large.
  Result<bool> WriteApplied(MergeResult value, const Admission& admit = nullptr);
  // Writes the pending operands without applying them.
  Result<void> WritePending();
  Result<void> WriteNewest();
  Result<void> WriteOperand(Operand operand);
  void CombineTail();
  void CloseTail();

  const MergeRegistry* const merges_;
  const UnixTime now_;
  LargeValueMemory::Loan& loan_;
  const Output output_;
  std::string key_;
  std::deque<Operand> pending_;  // Newest first.
  std::size_t pending_bytes_ = 0;
  // The oldest pending operands, which may still be combined.
  std::size_t tail_count_ = 0;
  std::size_t tail_bytes_ = 0;
  std::size_t stripe_ = 0;
  // Operands already written for the key include the effect of those from this sequence on. Their
  // readers continue below it, so nothing may be folded across it.
  SequenceNumber covered_from_ = kSequenceMax;
};

}  // namespace firn
