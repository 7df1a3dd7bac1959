// SPDX-License-Identifier: Apache-2.0
#include "db/merged_value.h"

#include <forward_list>
#include <vector>

#include "base/check.h"
#include "db/point_read.h"

namespace firn {

namespace {

// The operands of one key, newest first.
class OperandChain {
 public:
  const std::vector<std::string_view>& operands() const { return operands_; }
  // The base value, or the next operand, is older than this.
  SequenceNumber below() const { return below_; }

  void AddCopy(KeyState operand) {
    operand.value = copies_.emplace_front(operand.value);
    AddPinned(operand);
  }

  // Follows the version lists of the memtables, which is cheaper than a lookup for each operand.
  void AddFromMemtables(const View& view, const Lookup& lookup) {
    bool continues = below_ < kFirstOwnSequence && AddFrom(*view.active, lookup);
    for (const FrozenMemtable& frozen : view.frozen_newest_first) {
      continues = continues && AddFrom(*frozen.memtable, lookup);
    }
  }

 private:
  void AddPinned(const KeyState& operand) {
    operands_.push_back(operand.value);
    below_ = FirstOf(operand.value, operand.sequence);
  }

  // Returns false if the chain ends in this memtable.
  bool AddFrom(const Memtable& memtable, const Lookup& lookup) {
    const SequenceNumber deleted = memtable.ranges().Newest(lookup.key, lookup.reader);
    bool continues = deleted.value == 0;
    memtable.VisitVersions(lookup.Before(below_), [&](const KeyState& version) {
      if (version.kind != Kind::kMerge || version.sequence < deleted) {
        continues = false;
        return SequenceNumber{};
      }
      AddPinned(version);
      return below_;
    });
    return continues;
  }

  std::vector<std::string_view> operands_;
  std::forward_list<std::string> copies_;
  SequenceNumber below_;
};

}  // namespace

Result<MergeResult> MergedValue(const View& view, const FoundOperand& operand,
                                const ValueContext& context, ReadContext& read_context) {
  const auto& [lookup, newest] = operand;
  OperandChain chain;
  chain.AddCopy(newest);
  read_context.LeaveEpoch();  // Each read below enters its own epoch.
  MergeResult value;
  for (;;) {
    chain.AddFromMemtables(view, lookup);
    ReadContext older_scope;
    older_scope.SetOwner(&view);
    if (read_context.stays_in_memory()) {
      older_scope.StayInMemory();
    }
    ReadTrace trace;
    const Result<Found> older = WithLoadedValue(
        view, FindWithOwnWrites(view, lookup.Before(chain.below()), older_scope, trace),
        older_scope);
    if (older_scope.has_given_up()) {
      FIRN_TRY(read_context.PrepareForDisk());
    }
    FIRN_TRY(older);
    if (!*older || (*older)->kind != Kind::kMerge) {
      value = *older ? MergeResult::Of((*older)->kind, (*older)->value) : MergeResult{};
      break;
    }
    chain.AddCopy(**older);
  }
  const MergeContext merge{
      .key = lookup.key,
      .merge_operator = context.merges ? context.merges->FindOperator(lookup.key) : nullptr,
      .now = context.now};
  FIRN_TRY(ApplyOperands(value, chain.operands(), merge));
  return value;
}

}  // namespace firn
