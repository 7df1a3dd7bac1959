// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/merge_helper.h"

#include <algorithm>

#include "base/check.h"
#include "format/entry.h"
#include "format/merge_failure.h"
#include "format/value_source.h"

namespace firn {
namespace {

constexpr std::size_t kPendingBytesMax = std::size_t{4} << 20;
// Large entries are streamed past this class and could not be folded again.
constexpr std::size_t kCombinedBytesMax = kLargeValueBytes / 4;

}  // namespace

Result<void> MergeHelper::AddEntry(const Entry& entry, std::optional<std::size_t> stripe) {
  if (has_pending() && stripe != stripe_) {
    FIRN_TRY(WritePending());
  }
  if (entry.kind != Kind::kMerge) {
    if (has_pending()) {
      FIRN_TRY_ASSIGN(const bool applied, WriteApplied(MergeResult::Of(entry.kind, entry.value)));
      if (applied) {
        return {};
      }
      FIRN_TRY(WritePending());
    }
    return output_(entry);
  }
  if (entry.key != key_) {
    key_.assign(entry.key);
    covered_from_ = kSequenceMax;
  }
  if (!stripe || entry.sequence >= covered_from_) {
    return WriteOperand(entry.sequence, entry.value);
  }
  stripe_ = *stripe;
  pending_.push_back({entry.sequence, std::string(entry.value)});
  pending_bytes_ += sizeof(Operand) + entry.value.size();
  if (pending_bytes_ <= kPendingBytesMax) {
    return {};
  }
  CombinePending();
  return pending_bytes_ > kPendingBytesMax / 2 ? WritePending() : Result<void>();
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

Result<bool> MergeHelper::WriteApplied(MergeResult value) {
  std::vector<std::string_view> operands;
  operands.reserve(pending_.size());
  for (const Operand& operand : pending_) {
    operands.emplace_back(operand.bytes);
  }
  if (!ApplyOperands(value, operands, Context()) || !value.bytes ||
      value.bytes->size() > kValueBytesMax) {
    return false;
  }
  const SequenceNumber sequence = pending_.front().sequence;
  pending_.clear();
  pending_bytes_ = 0;
  const Kind kind = value.kind();
  const std::string stored = std::move(value).Encode();
  FIRN_TRY(output_({.key = key_, .sequence = sequence, .kind = kind, .value = stored}));
  return true;
}

Result<void> MergeHelper::WritePending() {
  CombinePending();
  for (const Operand& operand : pending_) {
    FIRN_TRY(WriteOperand(operand.sequence, operand.bytes));
  }
  pending_.clear();
  pending_bytes_ = 0;
  return {};
}

Result<void> MergeHelper::WriteOperand(SequenceNumber sequence, std::string_view bytes) {
  covered_from_ = std::min(covered_from_, FirstOf(bytes, sequence));
  return output_({.key = key_, .sequence = sequence, .kind = Kind::kMerge, .value = bytes});
}

void MergeHelper::CombinePending() try {
  if (pending_.size() < 2) {
    return;
  }
  std::vector<Operand> combined;
  std::size_t combined_bytes = 0;
  OperandCombiner combiner(Context());
  for (auto next = pending_.rbegin(); next != pending_.rend();) {
    SequenceNumber newest;
    for (std::size_t bytes = 0; next != pending_.rend(); ++next) {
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
    combined_bytes += sizeof(Operand) + combined.back().bytes.size();
  }
  std::ranges::reverse(combined);
  pending_ = std::move(combined);
  pending_bytes_ = combined_bytes;
} catch (const MergeFailure&) {
  return;  // The operands stay as they are, and a read reports the failure.
}

}  // namespace firn
