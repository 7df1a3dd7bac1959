// SPDX-License-Identifier: Apache-2.0
//
// Applies operands for good while a flush or merge writes a key: those that every reader sees, with
// the value that they change. Stands between what the filter keeps and the output. One thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/propagate.h"
#include "firn/result.h"
#include "storage/entry.h"
#include "storage/values/expiry.h"
#include "storage/values/operand.h"

namespace firn {

class OperandFold {
 public:
  // Entries up to `seen_by_all` are seen by every reader.
  OperandFold(SequenceNumber seen_by_all, MergeFunction function, UnixTime now)
      : seen_by_all_(seen_by_all), function_(std::move(function)), now_(now) {}

  // Whether operands wait for an older version of their key, or for End.
  bool holds_any() const { return !operands_.empty(); }
  std::string_view key() const { return key_; }

  // Takes the next entry of a key, whose value is in memory, and writes what is known to be final
  // with `write(Entry)`, which returns Result<void>.
  template <typename Write>
  Result<void> Take(const Entry& entry, Write&& write) {
    if (passed_ && entry.key == key_) {
      return write(entry);
    }
    passed_ = false;
    const bool is_seen = entry.sequence <= seen_by_all_;
    if (entry.kind == Kind::kMerge && is_seen && bytes_ + entry.value.size() <= kHeldBytesMax) {
      if (operands_.empty()) {
        key_.assign(entry.key);
      }
      operands_.push_back({entry.sequence, std::string(entry.value)});
      bytes_ += entry.value.size();
      return {};
    }
    if (holds_any()) {
      if (is_seen && entry.kind != Kind::kMerge) {
        ChangingValue value = ChangingValue::Of(entry.kind, entry.value);
        if (Apply(value)) {
          return WriteValue(value, write);
        }
      }
      FIRN_TRY(WriteOperands(write));
    }
    if (entry.kind == Kind::kMerge) {
      key_.assign(entry.key);
      passed_ = true;
    }
    return write(entry);
  }

  // Writes what it holds as it is: the next version can't be changed here.
  template <typename Write>
  Result<void> GiveUp(Write&& write) {
    return WriteOperands(write);
  }

  // After the last version of the key. `nothing_below`: no older one is anywhere.
  template <typename Write>
  Result<void> End(bool nothing_below, Write&& write) {
    if (nothing_below) {
      ChangingValue value;
      if (Apply(value)) {
        return WriteValue(value, write);
      }
    }
    Combine();
    return WriteOperands(write);
  }

 private:
  // More is left as it is, and what it changes too.
  static constexpr std::size_t kHeldBytesMax = std::size_t{1} << 20;

  struct Operand {
    SequenceNumber sequence;
    std::string bytes;
  };

  // Applies the operands to the version that they change. False where that can't be done here.
  bool Apply(ChangingValue& value) const;
  // Neighbours that are one operand together become one.
  void Combine();

  template <typename Write>
  Result<void> WriteValue(const ChangingValue& value, Write&& write) {
    const SequenceNumber sequence = operands_.front().sequence;
    Clear();
    const std::string stored = value.expires ? WithExpiry(*value.expires, *value.bytes) : "";
    return write(Entry{.key = key_,
                       .sequence = sequence,
                       .kind = value.expires ? Kind::kPutWithExpiry : Kind::kPut,
                       .value = value.expires ? std::string_view(stored) : *value.bytes});
  }
  template <typename Write>
  Result<void> WriteOperands(Write&& write) {
    for (const Operand& operand : operands_) {
      FIRN_TRY(write(Entry{.key = key_,
                           .sequence = operand.sequence,
                           .kind = Kind::kMerge,
                           .value = operand.bytes}));
    }
    Clear();
    return {};
  }
  void Clear() {
    operands_.clear();
    bytes_ = 0;
  }

  const SequenceNumber seen_by_all_;
  const MergeFunction function_;
  const UnixTime now_;
  std::string key_;
  std::vector<Operand> operands_;  // Newest first.
  std::size_t bytes_ = 0;
  // An operand of the key was written that not every reader sees: it needs what is older as it is.
  bool passed_ = false;
};

}  // namespace firn
