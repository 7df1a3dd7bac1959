// SPDX-License-Identifier: Apache-2.0
#include "server/late_store.h"

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"

namespace firn::server {
namespace {

class LateStore final : public ObjectStore {
 public:
  LateStore(std::string url, StoreFactory open) : url_(std::move(url)), open_(std::move(open)) {}

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    FIRN_TRY_ASSIGN(ObjectStore* const store, Open());
    return store->Put(name, content, overwrite);
  }
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    FIRN_TRY_ASSIGN(ObjectStore* const store, Open());
    return store->Get(name, offset, length);
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    FIRN_TRY_ASSIGN(ObjectStore* const store, Open());
    return store->List(prefix, after, limit);
  }
  Result<void> Delete(std::string_view name) override {
    FIRN_TRY_ASSIGN(ObjectStore* const store, Open());
    return store->Delete(name);
  }
  std::string Url() const override { return url_; }
  std::optional<std::chrono::milliseconds> ServerTime() const override {
    const MutexLock lock(mutex_);
    return store_ != nullptr ? store_->ServerTime() : std::nullopt;
  }

 private:
  Result<ObjectStore*> Open() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    if (store_ == nullptr) {
      FIRN_TRY_ASSIGN(store_, open_());
    }
    return store_.get();
  }

  const std::string url_;
  const StoreFactory open_;
  mutable Mutex mutex_;
  std::shared_ptr<ObjectStore> store_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<ObjectStore> OpenWhenPossible(std::string url, StoreFactory open) {
  return std::make_shared<LateStore>(std::move(url), std::move(open));
}

}  // namespace firn::server
