// SPDX-License-Identifier: Apache-2.0
//
// Counts the bytes of an archive's tables that go to and come from a store. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/object_store.h"

namespace firn {

class TableMeter final : public ObjectStore {
 public:
  explicit TableMeter(std::shared_ptr<ObjectStore> base) : base_(std::move(base)) {}

  Result<void> Put(std::string_view name, const ObjectContent& content, Overwrite mode) override {
    uploaded_ += name.starts_with(kPrefix) ? content.bytes : 0;
    return base_->Put(name, content, mode);
  }
  Result<std::string> Get(std::string_view name, std::uint64_t from, std::uint64_t count) override {
    Result<std::string> bytes = base_->Get(name, from, count);
    downloaded_ += bytes && name.starts_with(kPrefix) ? bytes->size() : 0;
    return bytes;
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    return base_->List(prefix, after, limit);
  }
  Result<void> Delete(std::string_view name) override { return base_->Delete(name); }
  std::string Url() const override { return base_->Url(); }

  std::uint64_t uploaded() const { return uploaded_; }
  std::uint64_t downloaded() const { return downloaded_; }
  void Reset() { uploaded_ = downloaded_ = 0; }

 private:
  static constexpr std::string_view kPrefix = "tables/";

  const std::shared_ptr<ObjectStore> base_;
  std::atomic<std::uint64_t> uploaded_{0};
  std::atomic<std::uint64_t> downloaded_{0};
};

}  // namespace firn
