// SPDX-License-Identifier: Apache-2.0
#include "db/read/merged_value.h"

#include "base/check.h"
#include "db/read/point_read.h"

namespace firn {

// Follows the version lists of the memtables, which is cheaper than a lookup for each operand.
Lookup OperandChain::Add(KeyState operand) {
  operand.value = copies_.emplace_front(operand.value);
  AddPinned(operand);
  bool continues = below_ < kFirstOwnSequence && AddFrom(*view_.active);
  for (const FrozenMemtable& frozen : view_.frozen_newest_first) {
    continues = continues && AddFrom(*frozen.memtable);
  }
  return lookup_.Before(below_);
}

void OperandChain::AddPinned(const KeyState& operand) {
  operands_.push_back(operand.value);
  below_ = FirstOf(operand.value, operand.sequence);
}

// Returns false if the chain ends in this memtable.
bool OperandChain::AddFrom(const Memtable& memtable) {
  const SequenceNumber deleted = memtable.ranges().Newest(lookup_.key, lookup_.reader);
  bool continues = deleted.value == 0;
  memtable.VisitVersions(lookup_.Before(below_), [&](const KeyState& version) {
    if (version.kind != Kind::kMerge || version.sequence < deleted || is_full()) {
      continues = false;
      return SequenceNumber{};
    }
    AddPinned(version);
    return below_;
  });
  return continues;
}

Result<MergeResult> OperandChain::ApplyTo(const Found& base, const ValueContext& context) const {
  MergeResult value = base ? MergeResult::Of(base->kind, base->value) : MergeResult{};
  MergeContext merge{.key = lookup_.key, .now = context.now};
  MergeOperator discarding;
  if (context.mode == ReadMode::kKeysOnly) {
    // No operator can delete a key or change its expiry, so this one finds the same keys.
    discarding.merge = [](auto&&...) { return std::string(); };
    merge.merge_operator = &discarding;
    merge.skips_value = true;
  } else if (context.merges != nullptr) {
    merge.merge_operator = context.merges->FindOperator(lookup_.key);
  }
  FIRN_TRY(ApplyOperands(value, operands_, merge));
  return value;
}

Result<MergeResult> MergedValue(const View& view, const FoundOperand& operand,
                                const ValueContext& context, ReadContext& read_context) {
  // A caller that must not wait for the disk cannot wait for a long chain either.
  constexpr std::size_t kQuickOperandsMax = 256;
  OperandChain chain(view, operand.lookup,
                     read_context.stays_in_memory() ? kQuickOperandsMax : SIZE_MAX);
  read_context.LeaveEpoch();  // Each read below enters its own epoch.
  Lookup lookup = chain.Add(operand.newest);
  for (;;) {
    ReadContext older_scope;
    older_scope.SetOwner(&view);
    if (read_context.stays_in_memory()) {
      older_scope.StayInMemory();
    }
    ReadTrace trace;
    const Result<Found> older = WithLoadedValue(
        view, FindWithOwnWrites(view, lookup, older_scope, trace), context.mode, older_scope);
    if (older_scope.has_given_up() || chain.is_full()) {
      FIRN_TRY(read_context.PrepareForDisk());
    }
    FIRN_TRY(older);
    if (!*older || (*older)->kind != Kind::kMerge) {
      older_scope.LeaveEpoch();
      return chain.ApplyTo(*older, context);
    }
    lookup = chain.Add(**older);
  }
}

}  // namespace firn
