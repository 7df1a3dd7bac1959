// SPDX-License-Identifier: Apache-2.0
#include "db/write/insert_operation.h"

#include <optional>
#include <string>
#include <utility>

#include "db/read/merged_value.h"
#include "db/version/local_read_scope.h"
#include "format/entry.h"
#include "format/operand.h"
#include "wal/operations.h"

namespace firn {

namespace {

// Larger values would be copied too often.
constexpr std::size_t kEagerMergeBytesMax = 512;

// An operand with more parts is not copied again for each write.
constexpr std::size_t kPartsMax = 16;

struct Changed {
  Kind kind;
  std::string value;
};

std::optional<Changed> ApplyTo(MergeResult value, std::string_view operand,
                               const EngineSetup& setup) {
  const UnixTime now = HasTimes(operand) ? UnixTime{0} : setup.UnixNow();
  if (!ApplyOperands(value, {&operand, 1}, {.now = now})) {
    return std::nullopt;
  }
  const Kind kind = value.kind();
  return Changed{kind, std::move(value).Encode()};
}

// A counter whose base value is in a table gains a part with each tick of the clock. Reading the
// base, at most once for each memtable, turns it into a plain value again. All writers wait for
// this read, so a base that only the archive has stays unread.
std::optional<MergeResult> ReadCounter(const FoundOperand& operand, const InsertContext& context) {
  const std::shared_ptr<const View> view = context.view->Get();
  const SequenceNumber first = FirstOf(operand.newest.value, operand.newest.sequence);
  if (view->active->Find(operand.lookup.Before(first))) {
    return std::nullopt;
  }
  const LocalReadScope local;
  ReadContext read_context;
  read_context.SetOwner(view.get());
  Result<MergeResult> value =
      MergedValue(*view, operand, {.now = context.setup.UnixNow()}, read_context);
  return value ? std::optional(*std::move(value)) : std::nullopt;
}

// Folds an Add or Append into the newest version that the memtable has of its key.
std::optional<Changed> MergeIntoNewest(const Memtable& memtable, const Lookup& lookup,
                                       std::string_view operand, const InsertContext& context) {
  const Found newest = memtable.Find(lookup);
  if (!newest || newest->value.size() + operand.size() > kEagerMergeBytesMax) {
    return std::nullopt;
  }
  if (newest->kind != Kind::kMerge) {
    return ApplyTo(MergeResult::Of(newest->kind, newest->value), operand, context.setup);
  }
  OperandCombiner combiner;
  combiner.AddNewer(newest->value, newest->sequence);
  if (combiner.AddNewer(operand, lookup.sequence) && combiner.part_count() <= kPartsMax) {
    return Changed{Kind::kMerge, combiner.Finish()};
  }
  if (context.view == nullptr || WithoutTimes(operand).kind != OperandKind::kAdd) {
    return std::nullopt;
  }
  std::optional<MergeResult> counter = ReadCounter({lookup, *newest}, context);
  return counter ? ApplyTo(*std::move(counter), operand, context.setup) : std::nullopt;
}

}  // namespace

void InsertOperation(const BatchOperation& operation, SequenceNumber sequence,
                     InsertionQueue& queue, const InsertContext& context) {
  Memtable& memtable = queue.memtable();
  if (operation.kind == Kind::kRangeDelete) {
    memtable.DeleteRange(operation.Tombstone(sequence));
    return;
  }
  // The program's merge operator is never called on the commit path.
  if (operation.kind == Kind::kMerge &&
      WithoutTimes(operation.value).kind != OperandKind::kFunction) {
    queue.Drain();
    const Lookup lookup(operation.key, sequence);
    if (const auto changed = MergeIntoNewest(memtable, lookup, operation.value, context)) {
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
