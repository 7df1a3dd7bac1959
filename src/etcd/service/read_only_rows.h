// SPDX-License-Identifier: Apache-2.0
//
// The rows of a past moment as a store that nothing is written to: for transactions that only read.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "base/check.h"
#include "etcd/store.h"

namespace firn::server {

class ReadOnlyRows final : public etcd::RowStore {
 public:
  // `rows` outlives it; null: there are none.
  ReadOnlyRows(const etcd::RowReader* rows, std::uint64_t sequence)
      : rows_(rows), sequence_(sequence) {}

  Result<std::optional<Row>> Get(std::string_view name) const override {
    return rows_ == nullptr ? Result<std::optional<Row>>(std::nullopt) : rows_->Get(name);
  }
  std::unique_ptr<etcd::RowCursor> Open(const etcd::RowRange& range) const override {
    return rows_ == nullptr ? std::make_unique<NoRows>() : rows_->Open(range);
  }
  void Put(std::string_view, std::string_view) override { FIRN_CHECK(false); }
  void Delete(std::string_view) override { FIRN_CHECK(false); }
  std::uint64_t sequence() const override { return sequence_; }
  std::uint64_t room() const override { return 0; }

 private:
  class NoRows final : public etcd::RowCursor {
   public:
    bool valid() const override { return false; }
    std::string_view name() const override { return {}; }
    std::string_view value() const override { return {}; }
    std::uint64_t sequence() const override { return 0; }
    void Next() override {}
    void Seek(std::string_view) override {}
    Result<void> status() const override { return {}; }
  };

  const etcd::RowReader* const rows_;
  const std::uint64_t sequence_;
};

}  // namespace firn::server
