// SPDX-License-Identifier: Apache-2.0
//
// An in-memory RowStore that keeps all versions.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/key_counts.h"
#include "etcd/store.h"

namespace firn::etcd {

// The end of an unbounded range.
inline constexpr std::string_view kOpen("\0", 1);

class MemoryRows final : public RowStore {
 public:
  Result<std::optional<Row>> Get(std::string_view name) const override {
    return GetAt(name, sequence_);
  }
  std::optional<Row> GetAt(std::string_view name, std::uint64_t sequence) const {
    const auto versions = rows_.find(name);
    if (versions == rows_.end()) {
      return std::nullopt;
    }
    const auto later = versions->second.upper_bound(sequence);
    if (later == versions->second.begin() || !std::prev(later)->second) {
      return std::nullopt;
    }
    return Row{.value = *std::prev(later)->second, .sequence = std::prev(later)->first};
  }
  std::unique_ptr<RowCursor> Open(const RowRange& range) const override {
    return std::make_unique<Cursor>(*this, range, sequence_);
  }
  std::unique_ptr<RowReader> ReaderAt(std::uint64_t sequence) const {
    return std::make_unique<Past>(*this, std::min(sequence, sequence_));
  }

  void Put(std::string_view name, std::string_view value) override {
    rows_[std::string(name)][++sequence_] = std::string(value);
  }
  void Delete(std::string_view name) override {
    rows_[std::string(name)][++sequence_] = std::nullopt;
  }
  void CountKey(std::string_view key, int change) override {
    if (key_counts_ != nullptr) {
      key_counts_->Note(key, change, sequence_);
    }
  }
  void set_key_counts(KeyCounts* counts) { key_counts_ = counts; }
  std::uint64_t sequence() const override { return sequence_; }
  std::uint64_t room() const override { return room_; }
  void set_room(std::uint64_t room) { room_ = room; }
  ByteBudget byte_budget() const override { return budget_; }
  void set_byte_budget(const ByteBudget& budget) { budget_ = budget; }

 private:
  using Rows =
      std::map<std::string, std::map<std::uint64_t, std::optional<std::string>>, std::less<>>;

  class Cursor final : public RowCursor {
   public:
    Cursor(const MemoryRows& rows, const RowRange& range, std::uint64_t sequence)
        : rows_(rows), sequence_(sequence), to_(range.to) {
      Seek(range.from);
    }
    bool valid() const override { return row_.has_value(); }
    std::string_view name() const override { return at_->first; }
    std::string_view value() const override { return row_->value; }
    std::uint64_t sequence() const override { return row_->sequence; }
    void Next() override {
      ++at_;
      Find();
    }
    void Seek(std::string_view name) override {
      at_ = rows_.rows_.lower_bound(name);
      Find();
    }
    Result<void> status() const override { return {}; }

   private:
    void Find() {
      row_.reset();
      while (at_ != rows_.rows_.end() && at_->first < to_) {
        row_ = rows_.GetAt(at_->first, sequence_);
        if (row_) {
          return;
        }
        ++at_;
      }
    }

    const MemoryRows& rows_;
    const std::uint64_t sequence_;
    const std::string to_;
    Rows::const_iterator at_;
    std::optional<Row> row_;
  };

  class Past final : public RowReader {
   public:
    Past(const MemoryRows& rows, std::uint64_t sequence) : rows_(rows), sequence_(sequence) {}
    Result<std::optional<Row>> Get(std::string_view name) const override {
      return rows_.GetAt(name, sequence_);
    }
    std::unique_ptr<RowCursor> Open(const RowRange& range) const override {
      return std::make_unique<Cursor>(rows_, range, sequence_);
    }

   private:
    const MemoryRows& rows_;
    const std::uint64_t sequence_;
  };

  Rows rows_;
  std::uint64_t sequence_ = 0;
  std::uint64_t room_ = 60'000;
  ByteBudget budget_;
  KeyCounts* key_counts_ = nullptr;
};

}  // namespace firn::etcd
