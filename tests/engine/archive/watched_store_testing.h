// SPDX-License-Identifier: Apache-2.0
//
// One process's view of a store: it may have another URL, and a test sees its requests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/object_store.h"

namespace firn::archive_testing {

struct StoreWatch {
  std::string url{};
  std::function<void()> before_request = [] {};
  std::function<void(std::string_view name, std::uint64_t bytes)> after_get = [](auto, auto) {};
  std::function<std::optional<std::chrono::milliseconds>()> server_time = [] {
    return std::nullopt;
  };
};

class WatchedStore final : public ObjectStore {
 public:
  WatchedStore(std::shared_ptr<ObjectStore> store, StoreWatch watch)
      : store_(std::move(store)), watch_(std::move(watch)) {}

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    watch_.before_request();
    return store_->Put(name, content, overwrite);
  }
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    watch_.before_request();
    Result<std::string> bytes = store_->Get(name, offset, length);
    watch_.after_get(name, bytes ? bytes->size() : 0);
    return bytes;
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    watch_.before_request();
    return store_->List(prefix, after, limit);
  }
  Result<void> Delete(std::string_view name) override {
    watch_.before_request();
    return store_->Delete(name);
  }
  std::string Url() const override { return watch_.url; }
  std::optional<std::chrono::milliseconds> ServerTime() const override {
    return watch_.server_time();
  }

 private:
  const std::shared_ptr<ObjectStore> store_;
  const StoreWatch watch_;
};

}  // namespace firn::archive_testing
