// SPDX-License-Identifier: Apache-2.0
//
// RocksDB as the reference for Firn's semantics. Keyspaces are column families. RocksDB has no
// expiry per key, so values and operands carry their times as text and a merge operator reads them.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/merge_operator.h>

#include <array>
#include <charconv>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "engine/model_sum.h"
#include "env/testing/temporary_directory.h"

namespace firn::differential_test {

inline constexpr std::size_t kKeyspaceCount = 3;
using Rows = std::vector<std::pair<std::string, std::string>>;

struct Operation {
  enum class Kind : char { kPut, kAdd, kAppend, kMerge, kDelete, kDeleteRange, kGet, kScan };
  Kind kind = Kind::kPut;
  std::size_t keyspace = 0;
  std::string key{};                   // The lower bound of a range.
  std::optional<std::string> upper{};  // The upper bound of a range.
  std::string value{};
  std::int64_t lifetime_ms = 0;  // 0 means no expiry.
  bool reverse = false;
  std::size_t limit = SIZE_MAX;

  bool is_read() const { return kind >= Kind::kGet; }
};

// Associative only in keyspace 1. Operand order matters in all keyspaces.
inline std::string MergeIn(std::size_t keyspace, std::string_view key,
                           std::optional<std::string_view> value, std::string_view operand) {
  if (keyspace == 1) {
    return (value ? std::string(*value) + "," : "").append(operand);
  }
  return std::to_string(keyspace).append(operand).append(key).append(
      value.value_or("-").substr(0, 40));
}

class RocksDbReference {
 public:
  using Snapshot = std::shared_ptr<const rocksdb::Snapshot>;

  RocksDbReference() {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.avoid_flush_during_shutdown = true;
    rocksdb::DB* opened = nullptr;
    Check(rocksdb::DB::Open(options, directory_.path(), &opened));
    database_.reset(opened);
    for (std::size_t keyspace = 0; keyspace < kKeyspaceCount; ++keyspace) {
      Recreate(keyspace);
    }
  }

  void Recreate(std::size_t keyspace) {
    if (families_[keyspace]) {
      Check(database_->DropColumnFamily(families_[keyspace].get()));
    }
    rocksdb::ColumnFamilyOptions options;
    options.merge_operator = std::make_shared<Merger>(keyspace);
    rocksdb::ColumnFamilyHandle* family = nullptr;
    Check(database_->CreateColumnFamily(options, std::to_string(keyspace), &family));
    families_[keyspace].reset(family);
  }

  Snapshot TakeSnapshot() {
    return {database_->GetSnapshot(), [this](auto* taken) { database_->ReleaseSnapshot(taken); }};
  }

  void Write(const Operation& write, std::int64_t now) {
    using enum Operation::Kind;
    rocksdb::ColumnFamilyHandle* family = families_[write.keyspace].get();
    const std::string value =
        Time(write.lifetime_ms > 0 ? now + write.lifetime_ms : kNever) + write.value;
    if (write.kind == kPut) {
      Check(database_->Put({}, family, write.key, value));
    } else if (write.kind == kDelete) {
      Check(database_->Delete({}, family, write.key));
    } else if (write.kind == kDeleteRange) {
      Check(database_->DeleteRange({}, family, write.key, write.upper.value_or(kPastAllKeys)));
    } else {
      Check(database_->Merge({}, family, write.key,
                             static_cast<char>(write.kind) + Time(now) + value));
    }
  }

  // Whether the last of `writes` is an add that must be refused, if its key had `value` before all.
  static bool RefusesLast(std::span<const Operation> writes, std::optional<std::string> value) {
    using enum Operation::Kind;
    const Operation& last = writes.back();
    for (const Operation& write : writes) {
      const bool covers = write.kind == kDeleteRange
                              ? write.key <= last.key && (!write.upper || last.key < *write.upper)
                              : write.key == last.key;
      if (write.is_read() || write.keyspace != last.keyspace || !covers) {
        continue;
      }
      switch (write.kind) {
        case kPut: value = write.value; break;
        case kAdd: value = ModelSum(value, std::stoll(write.value)); break;
        case kAppend: value = value.value_or("") + write.value; break;
        case kMerge: value = MergeIn(write.keyspace, write.key, value, write.value); break;
        default: value.reset();
      }
    }
    return last.kind == kAdd && !value;
  }

  std::optional<std::string> Get(const Operation& write, std::int64_t now,
                                 const Snapshot& snapshot = nullptr) const {
    const Rows rows =
        Read({.kind = Operation::Kind::kGet, .keyspace = write.keyspace, .key = write.key}, now,
             snapshot);
    return rows.empty() ? std::nullopt : std::optional(rows.front().second);
  }

  Rows Read(const Operation& read, std::int64_t now, const Snapshot& snapshot = nullptr) const {
    const std::string end =
        read.kind == Operation::Kind::kGet ? read.key + '\0' : read.upper.value_or(kPastAllKeys);
    const rocksdb::Slice lower(read.key);
    const rocksdb::Slice upper(end);
    rocksdb::ReadOptions options;
    options.snapshot = snapshot.get();
    options.iterate_lower_bound = &lower;
    options.iterate_upper_bound = &upper;
    const std::unique_ptr<rocksdb::Iterator> cursor(
        database_->NewIterator(options, families_[read.keyspace].get()));
    Rows rows;
    for (read.reverse ? cursor->SeekToLast() : cursor->SeekToFirst();
         cursor->Valid() && rows.size() < read.limit;
         read.reverse ? cursor->Prev() : cursor->Next()) {
      const std::string_view stored = cursor->value().ToStringView();
      if (stored.substr(0, kTimeBytes) > Time(now)) {
        rows.emplace_back(cursor->key().ToString(), stored.substr(kTimeBytes));
      }
    }
    Check(cursor->status());
    return rows;
  }

 private:
  static constexpr std::size_t kTimeBytes = 13;  // Milliseconds since 1970, which sort as text.
  static constexpr std::int64_t kNever = 9'999'999'999'999;
  static constexpr const char* kPastAllKeys = "\xFF\xFF\xFF";

  static std::string Time(std::int64_t milliseconds) { return std::to_string(milliseconds); }
  static void Check(const rocksdb::Status& status) { FIRN_CHECK(status.ok(), status.ToString()); }

  // An operand is its kind, its write time, the expiry of a value that it creates, and its bytes.
  class Merger final : public rocksdb::MergeOperator {
   public:
    explicit Merger(std::size_t keyspace) : keyspace_(keyspace) {}
    const char* Name() const override { return "reference"; }

    bool FullMergeV2(const MergeOperationInput& in, MergeOperationOutput* out) const override {
      std::string stored = in.existing_value != nullptr ? in.existing_value->ToString() : "";
      for (const rocksdb::Slice& operand : in.operand_list) {
        stored = Apply(in.key.ToStringView(), stored, operand.ToStringView());
      }
      out->new_value = std::move(stored);
      return true;
    }

   private:
    static std::uint64_t Number(std::string_view text) {
      std::int64_t number = 0;
      const bool is_number = std::from_chars(text.begin(), text.end(), number).ptr == text.end();
      return is_number ? static_cast<std::uint64_t>(number) : 0;
    }

    std::string Apply(std::string_view key, std::string_view stored,
                      std::string_view operand) const {
      const bool is_live = stored.substr(0, kTimeBytes) > operand.substr(1, kTimeBytes);
      const auto value = is_live ? std::optional(stored.substr(kTimeBytes)) : std::nullopt;
      const std::string_view bytes = operand.substr(1 + 2 * kTimeBytes);
      std::string result(is_live ? stored.substr(0, kTimeBytes)
                                 : operand.substr(1 + kTimeBytes, kTimeBytes));
      switch (static_cast<Operation::Kind>(operand.front())) {
        case Operation::Kind::kAdd:
          return result + std::to_string(static_cast<std::int64_t>(Number(value.value_or("")) +
                                                                   Number(bytes)));
        case Operation::Kind::kAppend: return result.append(value.value_or("")).append(bytes);
        default: return result + MergeIn(keyspace_, key, value, bytes);
      }
    }

    const std::size_t keyspace_;
  };

  const TemporaryDirectory directory_;
  std::unique_ptr<rocksdb::DB> database_;
  std::array<std::unique_ptr<rocksdb::ColumnFamilyHandle>, kKeyspaceCount> families_;
};

}  // namespace firn::differential_test
