// SPDX-License-Identifier: Apache-2.0
//
// AtomicFile renames a file into place once it is complete and synced. Until then the file has no
// name, so even kill -9 leaves nothing behind. Without O_TMPFILE it is a ".part" file, which the
// destructor, SIGINT, SIGTERM and SIGHUP remove. The signals remove only the newest
// instance's file. Commands use it through CommandOutput. Not thread-safe.
#pragma once

#include <sys/stat.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::cli {

struct FileCreation {
  mode_t mode = S_IRUSR | S_IWUSR;
  bool is_rewrite = false;  // The data comes from the replaced file, so its owner is trusted.
  // A replaced file passes on exactly its owner, group, ACL and mode, whatever the umask is. Finish
  // fails if it cannot.
  bool keeps_access = false;
};

// Whether another user has put this entry into a directory that all may write, such as /tmp. It
// must not decide where our data goes, or who reads it. Linux has the same rule for open(2).
bool IsPlantedEntry(const std::string& path, const struct stat& status);

class AtomicFile {
 public:
  // `path` must be missing or a regular file. A file that is replaced passes on its owner, group,
  // ACL and mode, except that "others" get no more access than to a new file. If all could read
  // it, its group was not chosen on purpose, and gets no access to a private file.
  // Fails with kAlreadyExists (unless `may_replace`), kInvalidArgument, kNotFound, kIo or kNoSpace.
  static Result<AtomicFile> Begin(const std::string& path, bool may_replace,
                                  const FileCreation& creation = {});
  AtomicFile(AtomicFile&& other) noexcept
      : path_(std::move(other.path_)),
        may_replace_(other.may_replace_),
        replaced_(other.replaced_),
        keeps_access_(other.keeps_access_),
        temp_path_(std::exchange(other.temp_path_, {})),
        is_unnamed_(other.is_unnamed_),
        file_(std::move(other.file_)) {}
  AtomicFile& operator=(AtomicFile&&) = delete;
  ~AtomicFile();

  const std::string& path() const { return path_; }
  Result<void> Append(std::string_view bytes);
  // Durably renames the file into place. Returns kAlreadyExists if the name was taken meanwhile.
  Result<void> Finish();

 private:
  AtomicFile(std::string path, bool may_replace)
      : path_(std::move(path)), may_replace_(may_replace) {}

  Result<void> Create(const FileCreation& creation);
  Result<void> Rename() const;

  std::string path_;
  bool may_replace_ = false;
  std::optional<struct stat> replaced_;
  bool keeps_access_ = false;
  std::string temp_path_;    // Temporary path; empty if there is none.
  bool is_unnamed_ = false;  // Finish has yet to link the file to `temp_path_`.
  posix::Descriptor file_;
};

}  // namespace firn::cli
