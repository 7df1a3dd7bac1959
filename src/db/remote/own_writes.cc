// SPDX-License-Identifier: Apache-2.0
#include "db/remote/own_writes.h"

#include <iterator>
#include <ranges>
#include <utility>

#include "base/check.h"
#include "db/remote/spans.h"
#include "format/addition.h"

namespace firn::remote {

Result<void> OwnWrites::Effect::ApplyTo(std::string_view key, std::optional<std::string>& value,
                                        ReadMode mode) const {
  if (replaces) {
    value = base;
  }
  for (const std::string_view stored : std::views::reverse(operands)) {
    const PlainOperand operand = WithoutTimes(stored);
    if (mode == ReadMode::kKeysOnly) {
      value.emplace();
    } else if (operand.kind == OperandKind::kAppend) {
      (value ? *value : value.emplace()).append(operand.bytes);
    } else {
      FIRN_TRY_ASSIGN(const Addition addition, DecideAdd(key, value, IntegerOrZero(operand.bytes)));
      value = std::to_string(addition.sum);
    }
  }
  return {};
}

std::string_view OwnWrites::Keep(std::string_view operations) {
  const MutexLock lock(mutex_);
  return kept_.emplace_front(operations);
}

std::size_t OwnWrites::count() const {
  const MutexLock lock(mutex_);
  return count_;
}

Result<void> OwnWrites::Add(std::string_view operations,
                            std::optional<std::chrono::milliseconds> lifetime) {
  return VisitOperations(operations, [&](const BatchOperation& operation) -> Result<void> {
    const MutexLock lock(mutex_);
    (operation.kind == Kind::kRangeDelete ? range_deletes_ : by_key_[operation.key])
        .push_back({++count_, operation, lifetime});
    return {};
  });
}

OwnWrites::Effect OwnWrites::EffectOn(std::string_view key, std::size_t count) const {
  const MutexLock lock(mutex_);
  std::size_t deleted_by = 0;
  for (const auto& [number, range, lifetime] : range_deletes_) {
    if (number <= count && range.key <= key && Precedes(key, range.Tombstone({}).upper)) {
      deleted_by = number;
    }
  }
  Effect effect{.replaces = deleted_by > 0};
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) {
    return effect;
  }
  for (auto write = found->second.rbegin();
       write != found->second.rend() && write->number > deleted_by; ++write) {
    const BatchOperation& operation = write->operation;
    if (write->number > count) {
      continue;
    }
    effect.lifetime = operation.kind != Kind::kDelete ? write->lifetime : effect.lifetime;
    if (operation.kind != Kind::kMerge) {
      effect.replaces = true;
      effect.base = operation.kind == Kind::kPut ? std::optional(operation.value) : std::nullopt;
      break;
    }
    effect.operands.push_back(operation.value);
  }
  return effect;
}

std::optional<std::string_view> OwnWrites::FindKey(Cut from, bool is_forward) const {
  const MutexLock lock(mutex_);
  const auto after = from ? by_key_.lower_bound(*from) : by_key_.end();
  if (after == (is_forward ? by_key_.end() : by_key_.begin())) {
    return std::nullopt;
  }
  return is_forward ? after->first : std::prev(after)->first;
}

Cut OwnWrites::SkipDeleted(Cut from, bool is_forward, std::size_t count) const {
  const MutexLock lock(mutex_);
  for (bool has_moved = true; std::exchange(has_moved, false);) {
    for (const auto& [number, range, lifetime] : range_deletes_) {
      const Cut upper = range.Tombstone({}).upper;
      const Cut end = is_forward ? upper : range.key;
      if (number <= count && from != end && !Precedes(from, range.key) && !Precedes(upper, from)) {
        from = end;
        has_moved = true;
      }
    }
  }
  return from;
}

}  // namespace firn::remote
