// SPDX-License-Identifier: Apache-2.0
#include "replica/archive/folder_store.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

class FolderStore final : public ObjectStore {
 public:
  FolderStore(std::shared_ptr<ObjectStore> store, std::string name)
      : store_(std::move(store)), name_(std::move(name)) {}

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    return store_->Put(PathOf(name), content, overwrite);
  }
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    return store_->Get(PathOf(name), offset, length);
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    FIRN_TRY_ASSIGN(std::vector<ObjectInfo> objects,
                    store_->List(PathOf(prefix), after.empty() ? "" : PathOf(after), limit));
    for (ObjectInfo& object : objects) {
      object.name.erase(0, name_.size() + 1);
    }
    return objects;
  }
  Result<void> Delete(std::string_view name) override { return store_->Delete(PathOf(name)); }
  std::string Url() const override { return store_->Url() + "/" + name_; }
  std::optional<std::chrono::milliseconds> ServerTime() const override {
    return store_->ServerTime();
  }

 private:
  std::string PathOf(std::string_view name) const { return name_ + "/" + std::string(name); }

  const std::shared_ptr<ObjectStore> store_;
  const std::string name_;
};

}  // namespace

std::shared_ptr<ObjectStore> OpenFolder(std::shared_ptr<ObjectStore> store,
                                        const std::string& name) {
  return std::make_shared<FolderStore>(std::move(store), name);
}

Result<std::vector<std::string>> ListFolders(ObjectStore& store, std::size_t limit) {
  constexpr std::size_t kPageObjectsMax = 1000;
  std::vector<std::string> folders;
  std::string after;
  for (std::size_t requests = 0, count = 1; requests < limit; ++requests) {
    FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> page, store.List("", after, count));
    if (page.empty()) {
      break;
    }
    for (const ObjectInfo& object : page) {
      after = object.name;
      if (const std::size_t slash = after.find('/'); slash != std::string::npos) {
        if (folders.empty() || folders.back() != after.substr(0, slash)) {
          folders.push_back(after.substr(0, slash));
        }
        after = std::max(after, folders.back() + "/~");  // Only foreign names sort after that.
      }
    }
    // Pages grow among objects that cannot be skipped, such as backups beside the folders.
    count = after == page.back().name ? std::min(2 * count, kPageObjectsMax) : 1;
  }
  return folders;
}

}  // namespace firn
