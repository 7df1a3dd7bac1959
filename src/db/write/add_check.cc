// SPDX-License-Identifier: Apache-2.0
#include "db/write/add_check.h"

#include <algorithm>

#include "base/check.h"
#include "db/read/merged_value.h"
#include "db/read/point_read.h"
#include "format/addition.h"
#include "format/keyspace.h"

namespace firn {
namespace {

// If flushes, or merges of the same key, overtake this many reads, the leader reads after all.
constexpr int kOvertakenReadsMax = 4;

Found FindInMemtables(const View& view, const Lookup& lookup) {
  Found found = view.active->Find(lookup);
  for (const FrozenMemtable& frozen : view.frozen_newest_first) {
    found = found ? found : frozen.memtable->Find(lookup);
  }
  return found;
}

// `newest` is the key's newest version in the memtables. The result may have expired.
Result<MergeResult> ResolveValue(const View& view, const Lookup& lookup, Found newest,
                                 const ValueContext& context, ReadContext& read_context) {
  if (!newest) {
    ReadTrace trace;
    FIRN_TRY_ASSIGN(newest, WithLoadedValue(view, FindNewest(view, lookup, read_context, trace),
                                            ReadMode::kValues, read_context));
  }
  if (newest && newest->kind == Kind::kMerge) {
    return MergedValue(view, {lookup, *newest}, context, read_context);
  }
  return newest ? MergeResult::Of(newest->kind, newest->value) : MergeResult{};
}

bool NeedsMergeOperator(std::string_view operand) {
  return WithoutTimes(operand).kind == OperandKind::kFunction;
}

}  // namespace

bool IsAdd(const BatchOperation& operation) {
  return operation.kind == Kind::kMerge && WithoutTimes(operation.value).kind == OperandKind::kAdd;
}

AddCheck::AddCheck(const EngineSetup& setup, const CurrentView& view, std::string_view operations)
    : setup_(setup), view_(view), operations_(operations) {
  while (!operations.empty()) {
    if (const BatchOperation operation = DecodeOperation(operations).value(); IsAdd(operation)) {
      adds_.push_back({.name = operation.key, .index = adds_.size()});
    }
  }
  sums_.reserve(adds_.size());
  keys_.reserve(adds_.size());
  std::ranges::sort(adds_, {}, &Add::name);
  for (Add& add : adds_) {
    if (keys_.empty() || keys_.back().name != add.name) {
      keys_.push_back({.name = add.name});
    }
    add.key = &keys_.back();
  }
  std::ranges::sort(adds_, {}, &Add::index);
}

// A refusal is not final, because an earlier write may still be in the queue.
void AddCheck::ReadValues() {
  ++reads_;
  needs_values_ = false;
  if (std::string_view rest = operations_; DecodeOperation(rest).has_value() && rest.empty()) {
    static_cast<void>(ValueOf(keys_.front(), Role::kWriter));  // A lone add needs nothing else.
    return;
  }
  static_cast<void>(Run(Role::kWriter));
}

std::optional<std::string_view> AddCheck::Decide() {
  if (Result<void> ran = Run(Role::kLeader); !ran) {
    refusal_ = needs_values_ ? Result<void>() : std::move(ran);
    return std::nullopt;
  }
  if (rewritten_.empty()) [[likely]] {
    return operations_;
  }
  if (rewritten_.append(operations_.substr(copied_)).size() > kBatchBytesMax) {
    refusal_ = Error{ErrorCode::kInvalidArgument,
                     "with the values that its adds replace, the write exceeds the limit of " +
                         std::to_string(kBatchBytesMax) + " bytes: split it"};
    return std::nullopt;
  }
  return rewritten_;
}

std::vector<std::int64_t> AddCheck::AllSums() const {
  std::vector<std::int64_t> numbers(sums_.size());
  std::ranges::transform(sums_, numbers.begin(), &Sum::number);
  return numbers;
}

Result<void> AddCheck::Run(Role role) {
  for (Key& key : keys_) {
    key.value.reset();
    key.operands.clear();
  }
  sums_.clear();
  rewritten_.clear();
  inserted_sums_ = copied_ = 0;
  for (std::string_view rest = operations_; !rest.empty();) {
    position_ = operations_.size() - rest.size();
    if (const BatchOperation operation = DecodeOperation(rest).value(); IsAdd(operation)) {
      FIRN_TRY(RunAdd(operation, role));
    } else {
      NoteOperation(operation);
    }
  }
  return {};
}

// Operands wait for the next add, because a put may make them irrelevant first.
void AddCheck::NoteOperation(const BatchOperation& operation) {
  const auto covers = [&operation](const Key& key) {
    return operation.kind == Kind::kRangeDelete
               ? operation.reaches_end || key.name < operation.value
               : key.name == operation.key;
  };
  for (auto key = std::ranges::lower_bound(keys_, operation.key, {}, &Key::name);
       key != keys_.end() && covers(*key); ++key) {
    if (operation.kind == Kind::kMerge) {
      key->operands.push_back(operation.value);
    } else {
      key->value = MergeResult::Of(operation.kind, operation.value);
      key->operands.clear();
    }
  }
}

Result<void> AddCheck::RunAdd(const BatchOperation& add, Role role) {
  Key& key = *adds_[sums_.size()].key;
  // A compaction filter may still change the stored value, which a replay of the operand would use.
  const bool may_be_filtered = !key.value && setup_.options.callbacks.filter != nullptr;
  if (!key.value) {
    FIRN_TRY_ASSIGN(key.value, ValueOf(key, role));
  }
  if (!key.operands.empty()) [[unlikely]] {
    FIRN_TRY(ApplyOwnOperands(key, role));
  }
  MergeResult& value = *key.value;
  const UnixTime written = WriteTimeOf(add.value).value_or(UnixTime{0});
  if (value.IsExpired(written)) {
    value = {};
  }
  const std::int64_t number = IntegerOrZero(WithoutTimes(add.value).bytes);
  Result<Addition> addition = DecideAdd(UserKeyOf(add.key), value.bytes, number);
  // The value has expired while the write waited, and a compaction may have dropped its bytes.
  const bool starts_anew = !addition && value.expires && value.IsExpired(setup_.ReadTime());
  if (starts_anew) [[unlikely]] {
    value = {};
    addition = Addition{.sum = number};
  }
  FIRN_TRY(addition);

  if (addition->bare_value || starts_anew || (may_be_filtered && value.bytes)) [[unlikely]] {
    rewritten_.append(operations_.substr(copied_, position_ - copied_));
    copied_ = position_;
    if (value.bytes) {
      EncodePutUntil(rewritten_, add.key, addition->bare_value.value_or(*value.bytes),
                     value.expires.value_or(UnixTime::max()));
    } else {
      EncodeDelete(rewritten_, add.key);
    }
  }
  const bool has_kept_expiry = value.expires.has_value();
  if (const auto lifetime = LifetimeOf(add.value); lifetime && !value.bytes) {
    value.expires = EndAfter(written, *lifetime);
  }
  last_sum_ = addition->sum;
  value.bytes = std::to_string(last_sum_);
  sums_.push_back({value.kind(), MergeResult(value).Encode(), has_kept_expiry, last_sum_});
  return {};
}

// Reads above the visible sequence, because the add follows writes that still await their sync.
// The leader may be inserting meanwhile, but then the next leader sees a newer version.
Result<MergeResult> AddCheck::ValueOf(Key& key, Role role) {
  ReadContext read_context;
  const View& view = *view_.Peek();
  const Lookup lookup(key.name, kSequenceMax);
  const Found newest = FindInMemtables(view, lookup);
  if (newest && newest->kind != Kind::kMerge) [[likely]] {
    return MergeResult::Of(newest->kind, newest->value);
  }
  const SequenceNumber sequence = newest ? newest->sequence : SequenceNumber{};
  if (key.reading && key.reading->newest == sequence &&
      key.reading->active_memtable >= view.flushed_memtables &&
      key.reading->bulk_loads == view.bulk_loads) {
    return key.reading->value;
  }
  read_context.SetOwner(&view);
  read_context.SetUncounted();
  if (!MayBlock(role)) {
    read_context.StayInMemory();
  }
  const ValueContext context{.merges = MayBlock(role) ? setup_.merges : nullptr,
                             .now = setup_.ReadTime()};
  Result<MergeResult> value = ResolveValue(view, lookup, newest, context, read_context);
  if (!value && !MayBlock(role)) {
    return SendBack();
  }
  key.reading = Reading{.value = std::move(value),
                        .newest = sequence,
                        .active_memtable = view.flushed_memtables + view.frozen_newest_first.size(),
                        .bulk_loads = view.bulk_loads};
  return key.reading->value;
}

// Applies the appends and merges that precede an add in its own write.
Result<void> AddCheck::ApplyOwnOperands(Key& key, Role role) {
  std::vector<std::string_view> operands = std::exchange(key.operands, {});
  std::ranges::reverse(operands);
  MergeResult& value = *key.value;
  if (std::ranges::none_of(operands, NeedsMergeOperator)) {
    return ApplyOperands(value, operands, {.key = key.name});
  }
  auto known = merged_.find(sums_.size());
  if (known == merged_.end() || known->second.first != value) {
    if (!MayBlock(role)) {
      return SendBack();
    }
    const MergeContext context{.key = key.name,
                               .merge_operator = setup_.merges != nullptr
                                                     ? setup_.merges->FindOperator(key.name)
                                                     : nullptr};
    MergeResult after = value;
    const Result<void> applied = ApplyOperands(after, operands, context);
    std::pair merge(value, applied ? Result<MergeResult>(std::move(after)) : applied.error());
    known = merged_.insert_or_assign(sums_.size(), std::move(merge)).first;
  }
  FIRN_TRY_ASSIGN(value, known->second.second);
  return {};
}

bool AddCheck::MayBlock(Role role) const {
  return role == Role::kWriter || reads_ > kOvertakenReadsMax;
}

Error AddCheck::SendBack() {
  needs_values_ = true;
  return {ErrorCode::kBusy, {}};
}

// After a crash the operand is applied again, and needs the expiry time of the value below it.
// Compactions keep that time only if they see an operand in the memtable (I-C10).
bool AddCheck::InsertSum(std::string_view key, SequenceNumber sequence,
                         InsertionQueue& insertions) {
  const Sum& sum = sums_[inserted_sums_++];
  if (sum.has_kept_expiry) {
    insertions.Drain();
    if (!insertions.memtable().Find(Lookup(key, sequence))) {
      return false;
    }
  }
  insertions.Add({.key = key, .sequence = sequence, .kind = sum.kind, .value = sum.stored});
  return true;
}

}  // namespace firn
