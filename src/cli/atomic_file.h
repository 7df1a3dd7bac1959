// SPDX-License-Identifier: Apache-2.0
//
// A large file that gets its name once it is complete and synced. Until then it has no name, so
// even kill -9 leaves nothing behind. On file systems without O_TMPFILE it is a ".part" file, which
// the destructor, SIGINT, SIGTERM and SIGHUP remove. A pipe or a tape is written to directly.
//
// One object in a process at a time. Not thread-safe.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::cli {

// --- Atomic file.

class AtomicFile {
 public:
  // kAlreadyExists unless the file may be replaced; kNotFound, kIo, kNoSpace.
  static Result<AtomicFile> Begin(const std::string& path, bool may_replace);
  AtomicFile(AtomicFile&& other) noexcept
      : path_(std::move(other.path_)),
        may_replace_(other.may_replace_),
        draft_(std::exchange(other.draft_, {})),
        is_unnamed_(other.is_unnamed_),
        file_(std::move(other.file_)) {}
  AtomicFile& operator=(AtomicFile&&) = delete;
  ~AtomicFile();

  Result<void> Append(std::string_view bytes);
  // Gives it its name, for good. kAlreadyExists: another file has it now.
  Result<void> Finish();

 private:
  AtomicFile(std::string path, bool may_replace)
      : path_(std::move(path)), may_replace_(may_replace) {}

  std::string path_;
  bool may_replace_ = false;
  std::string draft_;        // Empty: there is none, or none any more.
  bool is_unnamed_ = false;  // Finish has yet to link the file to `draft_`.
  posix::Descriptor file_;
};

// --- Private files.
//
// The data of a cluster hold every key, and the secrets and password hashes of its users: only the
// user who runs the program may read them, whatever umask the shell has. Databases of the embedded
// library are different: other users read them on purpose.

// Every file that this process creates from now on is 0600 at most, every directory 0700. Returns
// the former umask. Call it before there are other threads.
mode_t KeepNewFilesPrivate();

// The same if the directory is closed to other users itself.
void KeepNewFilesAsPrivateAs(const std::string& directory);

// Takes the rights of others from a directory and all that is in it, and returns how many entries
// that changed. Leaves alone what belongs to another user. The group keeps its rights where the
// directory hands its group down (setgid), as volumes do that Kubernetes mounts with an fsGroup. A
// directory that does not exist is fine. kIo names what could not be changed, after the rest.
Result<std::size_t> CloseToOthers(const std::string& directory);

}  // namespace firn::cli
