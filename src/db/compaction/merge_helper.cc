// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/merge_helper.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "base/check.h"
#include "format/blob_reference.h"
#include "format/entry.h"
#include "format/expiry.h"
#include "format/merge_failure.h"
#include "format/value_source.h"

namespace firn {
namespace {

// Operands that combine into little, such as those of a counter, never need a loan.
constexpr std::size_t kTailBytesMax = kLargeValueBytes / 2;
// Large operands would not be compressed.
constexpr std::size_t kCombinedBytesMax = kLargeValueBytes / 4;

// Like MergeResult::Of, without a copy.
MergeResult ValueOf(Kind kind, std::string stored) {
  if (kind == Kind::kDelete) {
    return {};
  }
  std::optional<UnixTime> expires;
  if (HasExpiry(kind)) {
    expires = ExpiryOf(stored);
    stored.erase(0, kExpiryBytes);
  }
  return {.bytes = std::move(stored), .expires = expires};
}

}  // namespace

Result<void> MergeHelper::AddOperand(const Entry& operand, std::optional<std::size_t> stripe) {
  if (has_pending() && stripe != stripe_) {
    FIRN_TRY(WritePending());
  }
  if (operand.key != key_) {
    key_.assign(operand.key);
    covered_from_ = kSequenceMax;
  }
  loan_.Cover(pending_bytes_ + operand.value.size());
  Operand copy{operand.sequence, std::string(operand.value)};
  if (!stripe || operand.sequence >= covered_from_) {
    return WriteOperand(std::move(copy));
  }
  if (copy.bytes.size() >= kCombinedBytesMax) {
    CombineTail();
    CloseTail();
  } else {
    ++tail_count_;
    tail_bytes_ += copy.memory_bytes();
  }
  stripe_ = *stripe;
  pending_bytes_ += copy.memory_bytes();
  pending_.push_back(std::move(copy));
  if (tail_bytes_ > kTailBytesMax) {
    CombineTail();
    if (tail_bytes_ > kTailBytesMax / 2) {
      CloseTail();
    }
  }
  // The oldest always stays, so that each compaction makes progress.
  while (pending_.size() > std::max<std::size_t>(1, tail_count_) &&
         pending_bytes_ > loan_.operand_bytes_max()) {
    FIRN_TRY(WriteNewest());
  }
  return {};
}

Result<bool> MergeHelper::FoldInto(const Entry& base, std::optional<std::size_t> stripe,
                                   const Loader& load, const Admission& admit) {
  bool is_applied = false;
  if (stripe == stripe_) {
    loan_.Cover(pending_bytes_ + base.value.size() + SeparatedBytes(base));
    FIRN_TRY_ASSIGN(std::optional<std::string> stored,
                    load ? load() : std::optional(std::string(base.value)));
    if (stored) {
      FIRN_TRY_ASSIGN(is_applied, WriteApplied(ValueOf(base.kind, *std::move(stored)), admit));
    }
  }
  FIRN_TRY(WritePending());
  return is_applied;
}

Result<void> MergeHelper::FinishKey(bool is_bottom) {
  if (is_bottom) {
    FIRN_TRY(WriteApplied({}));
  }
  return WritePending();
}

MergeContext MergeHelper::Context() const {
  return {.key = key_,
          .merge_operator = merges_ != nullptr ? merges_->FindOperator(key_) : nullptr,
          .now = now_};
}

Result<bool> MergeHelper::WriteApplied(MergeResult value, const Admission& admit) {
  std::vector<std::string_view> operands;
  operands.reserve(pending_.size());
  for (const Operand& operand : pending_) {
    operands.emplace_back(operand.bytes);
  }
  if (!ApplyOperands(value, operands, Context()) || !value.bytes ||
      value.bytes->size() > kValueBytesMax || (admit && !admit(value.bytes->size()))) {
    return false;
  }
  const Entry entry{
      .key = key_, .sequence = pending_.front().sequence, .kind = value.kind(), .value = {}};
  pending_.clear();
  pending_bytes_ = 0;
  CloseTail();
  FIRN_TRY(output_(entry, std::move(value).Encode()));
  return true;
}

Result<void> MergeHelper::WritePending() {
  CombineTail();
  CloseTail();
  while (has_pending()) {
    FIRN_TRY(WriteNewest());
  }
  loan_.Cover(0);
  return {};
}

Result<void> MergeHelper::WriteNewest() {
  Operand newest = std::move(pending_.front());
  pending_.pop_front();
  pending_bytes_ -= newest.memory_bytes();
  return WriteOperand(std::move(newest));
}

Result<void> MergeHelper::WriteOperand(Operand operand) {
  covered_from_ = std::min(covered_from_, FirstOf(operand.bytes, operand.sequence));
  return output_({.key = key_, .sequence = operand.sequence, .kind = Kind::kMerge, .value = {}},
                 std::move(operand.bytes));
}

void MergeHelper::CloseTail() {
  tail_count_ = 0;
  tail_bytes_ = 0;
}

void MergeHelper::CombineTail() try {
  if (tail_count_ < 2) {
    return;
  }
  std::vector<Operand> combined;  // Oldest first.
  std::size_t combined_bytes = 0;
  OperandCombiner combiner(Context());
  const auto end = pending_.rbegin() + static_cast<std::ptrdiff_t>(tail_count_);
  for (auto next = pending_.rbegin(); next != end;) {
    SequenceNumber newest;
    for (std::size_t bytes = 0; next != end; ++next) {
      if ((bytes > 0 && bytes + next->bytes.size() > kCombinedBytesMax) ||
          !combiner.AddNewer(next->bytes, next->sequence)) {
        break;
      }
      bytes += next->bytes.size();
      newest = next->sequence;
    }
    combined.push_back({newest, combiner.Finish()});
    if (combined.back().bytes.size() > kValueBytesMax) {
      return;  // The operator's result would not fit into a table.
    }
    combined_bytes += combined.back().memory_bytes();
  }
  pending_.erase(end.base(), pending_.end());
  std::move(combined.rbegin(), combined.rend(), std::back_inserter(pending_));
  pending_bytes_ = pending_bytes_ - tail_bytes_ + combined_bytes;
  tail_count_ = combined.size();
  tail_bytes_ = combined_bytes;
} catch (const MergeFailure&) {
  return;  // The operands stay as they are, and a read reports the failure.
}

}  // namespace firn
