// SPDX-License-Identifier: Apache-2.0
#include "server/keyless_folder.h"

#include <atomic>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "archive/encryption/key_objects.h"
#include "archive/format/encryption_mark.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "env/posix_file_system.h"
#include "replica/archive/folder_store.h"
#include "replica/archive/member_archive.h"

namespace firn::server {
namespace {

// Returns its URL, or an empty string.
Result<std::string> FindEncryptedFolder(ObjectStore& shared) {
  constexpr std::size_t kNamesMax = 1'000;
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, ListFolders(shared, kNamesMax));
  for (const std::string& name : names) {
    if (MemberFolder::Parse(name)) {
      FIRN_TRY_ASSIGN(const bool is_encrypted, encryption::HasKeyObjects(shared, name + "/"));
      if (is_encrypted) {
        return shared.Url() + "/" + name;
      }
    }
  }
  return std::string();
}

class KeylessFolder final : public ObjectStore {
 public:
  KeylessFolder(std::shared_ptr<ObjectStore> folder, std::shared_ptr<ObjectStore> shared,
                std::string directory)
      : folder_(std::move(folder)), shared_(std::move(shared)), directory_(std::move(directory)) {}

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    // Another member may pass the mark on at any time.
    FIRN_TRY_ASSIGN(const bool had_key, HasEncryptionMark(*PosixFileSystem(), directory_));
    if (had_key) {
      return PlaintextRefusal(directory_);
    }
    if (!may_put_) {
      FIRN_TRY_ASSIGN(const std::string encrypted, FindEncrypted());
      if (!encrypted.empty()) {
        return Error{ErrorCode::kInvalidArgument, encrypted + ": " + std::string(kKeyIsNeeded)};
      }
      may_put_ = true;
    }
    return folder_->Put(name, content, overwrite);
  }
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    return folder_->Get(name, offset, length);
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    return folder_->List(prefix, after, limit);
  }
  Result<void> Delete(std::string_view name) override { return folder_->Delete(name); }
  std::string Url() const override { return folder_->Url(); }
  std::optional<std::chrono::milliseconds> ServerTime() const override {
    return folder_->ServerTime();
  }

 private:
  Result<std::string> FindEncrypted() {
    FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> first, folder_->List("", "", 1));
    if (!first.empty()) {
      FIRN_TRY_ASSIGN(const bool is_encrypted, encryption::HasKeyObjects(*folder_));
      return is_encrypted ? Url() : std::string();
    }
    Result<std::string> other = FindEncryptedFolder(*shared_);
    if (!other && other.error().code == ErrorCode::kInvalidArgument) {
      return std::string();  // A policy may confine each member to its folder.
    }
    return other;
  }

  const std::shared_ptr<ObjectStore> folder_;
  const std::shared_ptr<ObjectStore> shared_;
  const std::string directory_;
  std::atomic<bool> may_put_ = false;
};

}  // namespace

std::shared_ptr<ObjectStore> GuardKeylessFolder(std::shared_ptr<ObjectStore> folder,
                                                std::shared_ptr<ObjectStore> shared,
                                                const std::string& directory) {
  return std::make_shared<KeylessFolder>(std::move(folder), std::move(shared), directory);
}

Result<void> KeepEncryptionMark(const NodeSetup& setup, bool has_key) {
  FileSystem& files = *setup.environment.files;
  const std::string store = StorePath(setup, kFirstStore);
  const bool is_restored = HasEncryptionMark(files, store).value_or(false);  // It may be damaged.
  if (has_key || is_restored) {
    FIRN_TRY(WriteEncryptionMark(files, setup.directory));
  }
  return is_restored ? files.Delete(JoinPath(store, kEncryptionMarkName)) : Result<void>();
}

}  // namespace firn::server
