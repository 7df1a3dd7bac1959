// SPDX-License-Identifier: Apache-2.0
//
// What every file of the machine is made of: a descriptor that closes itself, transfers that go on
// after interruptions and short counts, and errors that name the operation, the path and the
// reason.
//
// Descriptors run out. Files opened for reading register as openings that can be given up while
// nobody reads them, and OpenDescriptor asks for that (posix_readable_file.h) before it reports
// EMFILE. Functions are thread-safe; a Descriptor belongs to its owner.
#pragma once

#include <sys/types.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "firn/result.h"

namespace firn::posix {

// --- Posix descriptor.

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
  // As close(2). The descriptor is gone even when that fails.
  int Close();

 private:
  int number_ = -1;
};

// The error for `error_number`: "create /db/000001.wal: no space left on device".
Error SystemError(std::string_view operation, std::string_view path, int error_number);
// The same for a failed sync, which is kIo whatever the reason: nothing heals it.
Error SyncError(std::string_view operation, std::string_view path, int error_number);

// Repeats a system call while signals interrupt it.
template <typename Call>
auto Uninterrupted(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR) {
    result = call();
  }
  return result;
}

// Calls `transfer(done)`, which moves some bytes after the first `done`, until `length` are moved,
// it moves none, or it fails. Returns the bytes moved, or -1 with errno.
template <typename Call>
ssize_t TransferAll(std::size_t length, Call transfer) {
  std::size_t done = 0;
  while (done < length) {
    const ssize_t moved = Uninterrupted([&] { return transfer(done); });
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

// open(2) with O_CLOEXEC; files it creates are 0644. The descriptor is never one of the standard
// ones, and forked children do not have it (posix_descriptor.h). When descriptors have run out it
// gives up idle readable files first. `operation` is for the error.
Result<Descriptor> OpenDescriptor(std::string_view operation, const std::string& path, int flags);

// Writes all of `bytes` at `offset`.
Result<void> WriteAt(int descriptor, const std::string& path, std::uint64_t offset,
                     std::string_view bytes);

Result<void> SyncData(int descriptor, const std::string& path);
Result<std::uint64_t> SizeOf(int descriptor, const std::string& path);

// "/db" for "/db/SUPER" and "/db/SUPER/", "." for "SUPER".
std::string ParentOf(const std::string& path);
// The one name of a directory that is there or may be made: absolute, without links, dots and
// spare slashes. Where there is none, such as for a parent that is missing, `path` as it is.
std::string WholeNameOf(const std::string& path);

// Makes the names in a directory survive power loss, where the file system can do that.
Result<void> SyncDirectory(const Descriptor& directory, const std::string& path);
Result<void> SyncDirectoryAt(const std::string& path);

// --- Descriptor table.
//
// The numbers of all descriptors that were opened here. For two reasons:
//   - None is 0, 1 or 2, whatever the program has closed: what anybody prints would go into a file
//     of a database.
//   - A forked child closes them all at once. It has no use for them, and would keep a database
//     locked and the space of deleted files taken after its parent has ended.
// Thread-safe. A fork waits for calls that are under way.

// Runs `open`, which returns a new descriptor with O_CLOEXEC, or -1 with errno. So does this.
int OpenInTable(const std::function<int()>& open);

// Runs `close`, which closes `number`, from the table or not, and returns what it does, with errno.
int CloseInTable(int number, const std::function<int()>& close);

std::size_t OpenDescriptorCount();

// Runs `call` while no child is being forked: for what takes several steps until a child does not
// inherit it.
void BetweenForks(const std::function<void()>& call);

}  // namespace firn::posix
