// SPDX-License-Identifier: Apache-2.0
//
// An open POSIX descriptor, with system calls that retry interrupted and short transfers. Errors
// name the operation, path and cause.
//
// Before it reports EMFILE, OpenDescriptor closes idle readable files (posix_readable_file.cc). The
// functions are thread-safe; a Descriptor is not.
#pragma once

#include <sys/types.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "firn/result.h"

namespace firn::posix {

class Descriptor {
 public:
  Descriptor() = default;
  explicit Descriptor(int number) : number_(number) {}
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  ~Descriptor();

  int get() const { return number_; }
  bool valid() const { return number_ >= 0; }
  int Release() { return std::exchange(number_, -1); }
  // Like close(2). Releases the descriptor even on failure.
  int Close();

 private:
  int number_ = -1;
};

// The error for `error_number`: "create /db/000001.wal: no space left on device".
Error SystemError(std::string_view operation, std::string_view path, int error_number);
// Like SystemError, but always kIo, because a failed sync is unrecoverable.
Error SyncError(std::string_view operation, std::string_view path, int error_number);
// Like SystemError, for opening and reading. A lack of memory is kNoSpace, because it is transient
// and says nothing about the file.
Error AccessError(std::string_view operation, std::string_view path, int error_number);

// Retries a system call on EINTR.
template <typename Call>
auto RetryOnEintr(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR) {
    result = call();
  }
  return result;
}

// The most to pass to one read or write. macOS rejects 2 GiB and more.
inline constexpr std::size_t kTransferBytesMax = std::size_t{1} << 30;

// Calls `transfer(done)`, where `done` is the byte count so far, until `length` bytes are
// transferred or it returns 0 or fails. Returns the total, or -1 with errno set.
template <typename Call>
ssize_t TransferAll(std::size_t length, Call transfer) {
  std::size_t done = 0;
  while (done < length) {
    const ssize_t moved = RetryOnEintr([&] { return transfer(done); });
    if (moved < 0) {
      return -1;
    }
    if (moved == 0) {
      break;
    }
    done += static_cast<std::size_t>(moved);
  }
  return static_cast<ssize_t>(done);
}

inline constexpr mode_t kFileMode = 0644;

// Calls open(2) with O_CLOEXEC, and registers the result in the descriptor table
// (descriptor_table.h). Closes idle readable files if descriptors run out. `operation` appears in
// errors.
Result<Descriptor> OpenDescriptor(std::string_view operation, const std::string& path, int flags,
                                  mode_t mode = kFileMode);
// The same for a temporary file, whose name means nothing to the user. Errors name `shown_path`.
Result<Descriptor> OpenDescriptorAs(std::string_view operation, const std::string& path,
                                    std::string_view shown_path, int flags,
                                    mode_t mode = kFileMode);

// Writes all of `bytes` at `offset`.
Result<void> WriteAt(int descriptor, const std::string& path, std::uint64_t offset,
                     std::string_view bytes);

Result<void> SyncData(int descriptor, const std::string& path);
Result<std::uint64_t> SizeOf(int descriptor, const std::string& path);

// "/db" for "/db/SUPER" and "/db/SUPER/", "." for "SUPER".
std::string ParentOf(const std::string& path);
// Returns the canonical path of a directory that exists or can be created: absolute, without
// symlinks, dots or extra slashes. On failure, such as a missing parent, returns `path` unchanged.
std::string CanonicalPathOf(const std::string& path);

// Makes the directory's entries durable, if the file system supports that.
Result<void> SyncDirectory(const Descriptor& directory, const std::string& path);
Result<void> SyncDirectoryAt(const std::string& path);

}  // namespace firn::posix
