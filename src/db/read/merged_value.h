// SPDX-License-Identifier: Apache-2.0
//
// Resolves the merge operands of a key to its value.
#pragma once

#include <cstdint>
#include <forward_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/read_context.h"
#include "db/read/read_mode.h"
#include "db/tree/view.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/merge_registry.h"
#include "format/operand.h"

namespace firn {

// What a read needs to resolve values.
struct ValueContext {
  std::shared_ptr<const MergeRegistry> merges{};  // May be null.
  UnixTime now{0};
  ReadMode mode = ReadMode::kValues;
};

// An operand that a lookup found as its key's newest version.
struct FoundOperand {
  const Lookup& lookup;
  const KeyState& newest;
};

// The operands of one key, newest first. `view` and the key must outlive it.
class OperandChain {
 public:
  OperandChain(const View& view, const Lookup& lookup, std::size_t count_max = SIZE_MAX)
      : view_(view), lookup_(lookup), count_max_(count_max) {}

  // Copies `operand`, and adds those that follow it in the memtables. Returns the lookup that finds
  // the next operand or the base value.
  Lookup Add(KeyState operand);
  // Add then takes no more from the memtables.
  bool is_full() const { return operands_.size() >= count_max_; }
  // `base` is no blob reference. Runs the merge operator, so do not call under an EpochGuard.
  Result<MergeResult> ApplyTo(const Found& base, const ValueContext& context) const;

 private:
  void AddPinned(const KeyState& operand);
  bool AddFrom(const Memtable& memtable);

  const View& view_;
  const Lookup lookup_;
  const std::size_t count_max_;
  std::vector<std::string_view> operands_;
  std::forward_list<std::string> copies_;
  SequenceNumber below_;  // The base value, or the next operand, is older than this.
};

// Reads down to the key's base value and applies all operands to it. The result may have expired.
// `read_context` belongs to the reader. Fails with kUnsupported if the merge operator is missing.
// For kKeysOnly, only the result's presence and expiry are meaningful.
Result<MergeResult> MergedValue(const View& view, const FoundOperand& operand,
                                const ValueContext& context, ReadContext& read_context);

}  // namespace firn
