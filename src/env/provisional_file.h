// SPDX-License-Identifier: Apache-2.0
//
// A file that is being written and goes again unless it is kept: whoever fails before the end
// leaves nothing behind. Not thread-safe, but may be handed to another thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "env/file_system.h"

namespace firn {

class ProvisionalFile {
 public:
  // `files` outlives the object.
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

  // Neither kept nor abandoned nor moved away.
  bool is_open() const { return file_ != nullptr; }
  Result<void> Append(std::string_view bytes) { return file_->Append(bytes); }

  // Syncs and closes the file, which stays then. Blocks on the disk. After an error it still goes.
  Result<void> Keep() {
    FIRN_TRY(file_->Sync());
    FIRN_TRY(file_->Close());
    file_.reset();
    return {};
  }

  // Closes and deletes it; harmless afterwards. Nobody can act on a failure here: whoever names
  // files this way looks for those left behind.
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
