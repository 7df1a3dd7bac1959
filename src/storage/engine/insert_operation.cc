// SPDX-License-Identifier: Apache-2.0
#include "storage/engine/insert_operation.h"

#include <optional>
#include <string>

#include "storage/values/expiry.h"
#include "storage/values/operand.h"

namespace firn {
namespace {

// Larger values would be copied too often.
constexpr std::size_t kChangedAtOnceMax = 512;

struct Changed {
  Kind kind;
  std::string value;
};

// What the operand makes of the newest version that the memtable has of its key. The program's
// function is not called here.
std::optional<Changed> ChangeNewest(const KeyState& newest, const BatchOperation& operation,
                                    const Clock& clock) {
  if (newest.value.size() + operation.value.size() > kChangedAtOnceMax) {
    return std::nullopt;
  }
  if (newest.kind == Kind::kMerge) {
    auto both = CombineOperands(newest.value, newest.sequence, operation.value);
    return both ? std::optional(Changed{Kind::kMerge, *std::move(both)}) : std::nullopt;
  }
  ChangingValue value = ChangingValue::Of(newest.kind, newest.value);
  const UnixTime now = HasTimes(operation.value) ? UnixTime{0} : clock.UnixNow();
  const MergeFunction none;
  if (!ApplyOperand(operation.key, value, operation.value, {.function = none, .now = now})) {
    return std::nullopt;
  }
  return value.expires ? Changed{Kind::kPutWithExpiry, WithExpiry(*value.expires, *value.bytes)}
                       : Changed{Kind::kPut, *std::move(value.bytes)};
}

}  // namespace

void InsertOperation(const BatchOperation& operation, SequenceNumber sequence,
                     InsertionQueue& queue, const Clock& clock) {
  Memtable& memtable = queue.memtable();
  if (operation.kind == Kind::kRangeDelete) {
    memtable.DeleteRange(operation.Tombstone(sequence));
    return;
  }
  if (operation.kind == Kind::kMerge) {
    queue.Drain();
    const Found newest = memtable.Find(Lookup(operation.key, sequence));
    if (const auto changed = newest ? ChangeNewest(*newest, operation, clock) : std::nullopt) {
      memtable.Insert(sequence, changed->kind, operation.key, changed->value);
      return;
    }
  }
  queue.Add({.key = operation.key,
             .sequence = sequence,
             .kind = operation.kind,
             .value = operation.value});
}

}  // namespace firn
