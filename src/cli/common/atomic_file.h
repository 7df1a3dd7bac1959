// SPDX-License-Identifier: Apache-2.0
//
// AtomicFile renames a file into place once it is complete and synced. Until then the file has no
// name, so even kill -9 leaves nothing behind. Without O_TMPFILE it is a ".part" file, which the
// destructor, SIGINT, SIGTERM and SIGHUP remove. Pipes and tapes are written directly. Only one
// instance may exist per process. Not thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::cli {

class AtomicFile {
 public:
  // Fails with kAlreadyExists (unless `may_replace`), kNotFound, kIo or kNoSpace.
  static Result<AtomicFile> Begin(const std::string& path, bool may_replace);
  AtomicFile(AtomicFile&& other) noexcept
      : path_(std::move(other.path_)),
        may_replace_(other.may_replace_),
        temp_path_(std::exchange(other.temp_path_, {})),
        is_unnamed_(other.is_unnamed_),
        file_(std::move(other.file_)) {}
  AtomicFile& operator=(AtomicFile&&) = delete;
  ~AtomicFile();

  Result<void> Append(std::string_view bytes);
  // Durably renames the file into place. Returns kAlreadyExists if the name was taken meanwhile.
  Result<void> Finish();

 private:
  AtomicFile(std::string path, bool may_replace)
      : path_(std::move(path)), may_replace_(may_replace) {}

  std::string path_;
  bool may_replace_ = false;
  std::string temp_path_;    // Temporary path; empty if there is none.
  bool is_unnamed_ = false;  // Finish has yet to link the file to `temp_path_`.
  posix::Descriptor file_;
};

}  // namespace firn::cli
