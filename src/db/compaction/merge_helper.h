// SPDX-License-Identifier: Apache-2.0
//
// Folds merge operands while a flush or compaction writes a key. It sits between VersionFilter and
// the output. Operands that no snapshot separates are applied to the value below them, or combined
// into few entries if that value is elsewhere. Not thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/merge_registry.h"
#include "format/operand.h"

namespace firn {

class MergeHelper {
 public:
  using Output = std::function<Result<void>(const Entry&)>;

  // `merges` may be null.
  MergeHelper(const MergeRegistry* merges, UnixTime now, Output output)
      : merges_(merges), now_(now), output_(std::move(output)) {}

  // Whether operands are waiting for an older version of key(), or for FinishKey.
  bool has_pending() const { return !pending_.empty(); }
  std::string_view key() const { return key_; }

  // Whether a value in this stripe would have the waiting operands applied to it.
  bool AwaitsValueIn(std::optional<std::size_t> stripe) const {
    return has_pending() && stripe == stripe_;
  }
  // Takes the next entry, whose value is in memory. `stripe` is VersionFilter::stripe().
  Result<void> AddEntry(const Entry& entry, std::optional<std::size_t> stripe);
  // Writes the pending operands without applying them.
  Result<void> WritePending();
  // Call after the last version of the key. `is_bottom`: no table holds an older one.
  Result<void> FinishKey(bool is_bottom);

 private:
  struct Operand {
    SequenceNumber sequence;
    std::string bytes;
  };

  MergeContext Context() const;
  // Returns false, and writes nothing, if the operator is missing or the result is too large.
  Result<bool> WriteApplied(MergeResult value);
  Result<void> WriteOperand(SequenceNumber sequence, std::string_view bytes);
  void CombinePending();

  const MergeRegistry* const merges_;
  const UnixTime now_;
  const Output output_;
  std::string key_;
  std::vector<Operand> pending_;  // Newest first.
  std::size_t pending_bytes_ = 0;
  std::size_t stripe_ = 0;
  // Operands already written for the key include the effect of those from this sequence on. Their
  // readers continue below it, so nothing may be folded across it.
  SequenceNumber covered_from_ = kSequenceMax;
};

}  // namespace firn
