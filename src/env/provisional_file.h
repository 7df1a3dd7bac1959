// SPDX-License-Identifier: Apache-2.0
//
// A new file that is deleted unless Keep succeeds, so that a failed writer leaves nothing behind.
// Not thread-safe, but may be handed to another thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

class ProvisionalFile {
 public:
  // `files` must outlive this object.
  ProvisionalFile(FileSystem& files, std::string path, std::unique_ptr<AppendableFile> file)
      : files_(&files), path_(std::move(path)), file_(std::move(file)) {}
  ~ProvisionalFile() { Abandon(); }
  ProvisionalFile(ProvisionalFile&&) = default;
  ProvisionalFile& operator=(ProvisionalFile&& other) noexcept {
    std::swap(files_, other.files_);
    std::swap(path_, other.path_);
    std::swap(file_, other.file_);
    return *this;
  }
  ProvisionalFile(const ProvisionalFile&) = delete;
  ProvisionalFile& operator=(const ProvisionalFile&) = delete;

  // True until the file is kept, abandoned or moved from.
  bool is_open() const { return file_ != nullptr; }
  Result<void> Append(std::string_view bytes) { return file_->Append(bytes); }

  // Syncs, closes and keeps the file. Blocks. After an error, the destructor still deletes it.
  Result<void> Keep() {
    FIRN_TRY(file_->Sync());
    FIRN_TRY(file_->Close());
    file_.reset();
    return {};
  }

  // Closes and deletes the file. Idempotent. Ignores errors, because the owner cleans up leftover
  // files later.
  void Abandon() {
    if (file_ != nullptr) {
      static_cast<void>(file_->Close());
      file_.reset();
      static_cast<void>(files_->Delete(path_));
    }
  }

 private:
  FileSystem* files_;
  std::string path_;
  std::unique_ptr<AppendableFile> file_;
};

}  // namespace firn
