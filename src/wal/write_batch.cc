// SPDX-License-Identifier: Apache-2.0
//
// The public WriteBatch, a string of encoded operations (operations.h).
#include <algorithm>
#include <chrono>

#include "firn/limits.h"
#include "firn/write_batch.h"
#include "format/entry.h"
#include "format/keyspace.h"
#include "format/operand.h"
#include "wal/operations.h"

namespace firn {

namespace {

std::string ExpiringOperand(OperandKind kind, std::string_view bytes,
                            std::chrono::milliseconds lifetime) {
  std::string operand = EncodeOperand(kind, bytes);
  // The decoder allows operands with times to be larger, so it would accept an oversized one.
  if (operand.size() > kValueBytesMax) {
    return operand;
  }
  return WithLifetime(operand, lifetime);
}

}  // namespace

BatchEntry EntryOf(const BatchOperation& operation) {
  using Shown = BatchEntry::Kind;
  BatchEntry entry{.kind = Shown::kPut, .key = operation.key, .value = operation.value};
  switch (operation.kind) {
    case Kind::kDelete: entry.kind = Shown::kDelete; break;
    case Kind::kRangeDelete:
      entry.kind = Shown::kDeleteRange;
      entry.upper = operation.Tombstone({}).upper;
      entry.value = {};
      break;
    case Kind::kPutWithExpiry:
      // A stored time is unsigned, so one that reads as negative is the far future.
      entry.expires = TimePointOf(
          ExpiryOf(operation.value) < UnixTime{0} ? UnixTime::max() : ExpiryOf(operation.value));
      entry.value = WithoutExpiry(operation.value);
      break;
    case Kind::kMerge: {
      constexpr Shown kKinds[] = {Shown::kMerge, Shown::kAdd, Shown::kAppend};
      const PlainOperand operand = WithoutTimes(operation.value);
      entry.kind = kKinds[static_cast<std::uint8_t>(operand.kind)];
      entry.value = operand.bytes;
      break;
    }
    default: break;
  }
  return entry;
}

void WriteBatch::Put(std::string_view key, std::string_view value) {
  NoteKey(key);
  EncodePut(operations_, key, value);
}

void WriteBatch::Put(std::string_view key, std::string_view value,
                     std::chrono::system_clock::time_point expires) {
  NoteKey(key);
  needs_placement_ = true;
  EncodePut(operations_, key, WithExpiry(UnixTimeOf(expires), value), Kind::kPutWithExpiry);
}

void WriteBatch::Delete(std::string_view key) {
  NoteKey(key);
  EncodeDelete(operations_, key);
}

void WriteBatch::DeleteRange(std::string_view lower, std::optional<std::string_view> upper) {
  needs_placement_ = needs_placement_ || !upper || *upper > kKeyspaceMark;
  EncodeRangeDelete(operations_, lower, upper);
  ++count_;
}

void WriteBatch::Merge(std::string_view key, std::string_view operand) {
  NoteKey(key);
  EncodePut(operations_, key, EncodeOperand(OperandKind::kFunction, operand), Kind::kMerge);
}

void WriteBatch::Add(std::string_view key, std::int64_t number) {
  NoteKey(key);
  EncodePut(operations_, key, EncodeOperand(OperandKind::kAdd, std::to_string(number)),
            Kind::kMerge);
}

void WriteBatch::Append(std::string_view key, std::string_view bytes) {
  NoteKey(key);
  EncodePut(operations_, key, EncodeOperand(OperandKind::kAppend, bytes), Kind::kMerge);
}

void WriteBatch::PutWithExpiry(std::string_view key, std::string_view value,
                               std::chrono::milliseconds expire_after) {
  NoteKey(key);
  needs_placement_ = true;
  EncodePutWithLifetime(operations_, key, value, expire_after);
}

void WriteBatch::MergeWithExpiry(std::string_view key, std::string_view operand,
                                 std::chrono::milliseconds expire_after) {
  NoteKey(key);
  EncodePut(operations_, key, ExpiringOperand(OperandKind::kFunction, operand, expire_after),
            Kind::kMerge);
}

void WriteBatch::AddWithExpiry(std::string_view key, std::int64_t number,
                               std::chrono::milliseconds expire_after) {
  NoteKey(key);
  EncodePut(operations_, key,
            ExpiringOperand(OperandKind::kAdd, std::to_string(number), expire_after), Kind::kMerge);
}

void WriteBatch::AppendWithExpiry(std::string_view key, std::string_view bytes,
                                  std::chrono::milliseconds expire_after) {
  NoteKey(key);
  EncodePut(operations_, key, ExpiringOperand(OperandKind::kAppend, bytes, expire_after),
            Kind::kMerge);
}

void WriteBatch::NoteKey(std::string_view key) {
  needs_placement_ = needs_placement_ || IsKeyspaceKey(key);
  ++count_;
}

void WriteBatch::Append(const WriteBatch& other) {
  if (&other == this) {
    return Append(WriteBatch(other));
  }
  if (!sections_.empty() && (other.sections_.empty() || other.sections_.front().begin > 0)) {
    sections_.push_back({.begin = operations_.size(), .is_for_writer = true, .keyspace = nullptr});
  }
  for (const Section& section : other.sections_) {
    sections_.push_back(section);
    sections_.back().begin += operations_.size();
  }
  operations_.append(other.operations_);
  count_ += other.count_;
  needs_placement_ = needs_placement_ || other.needs_placement_;
}

void WriteBatch::ForEach(const std::function<void(const BatchEntry&)>& visit) const {
  std::string_view rest = operations_;
  auto next = sections_.begin();
  std::optional<std::string_view> keyspace;
  while (!rest.empty()) {
    for (; next != sections_.end() && next->begin <= operations_.size() - rest.size(); ++next) {
      keyspace.reset();
      if (!next->is_for_writer) {
        keyspace = next->keyspace != nullptr ? std::string_view(next->keyspace->name) : "";
      }
    }
    const BatchOperation operation = DecodeOperation(rest).value();  // Our own encoding is valid.
    BatchEntry entry = EntryOf(operation);
    entry.expire_after = LifetimeOf(operation);
    if (entry.expire_after) {
      entry.expires.reset();
    }
    entry.keyspace = keyspace;
    visit(entry);
  }
}

void WriteBatch::Clear() {
  operations_.clear();
  sections_.clear();
  count_ = 0;
  needs_placement_ = false;
}

}  // namespace firn
