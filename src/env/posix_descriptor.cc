// SPDX-License-Identifier: Apache-2.0
#include "env/posix_descriptor.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <new>
#include <optional>
#include <system_error>

#include "base/descriptor_shortage.h"
#include "base/text/ascii.h"
#include "env/descriptor_table.h"
#include "env/file_calls.h"
#include "env/posix_file_system.h"

namespace firn::posix {

namespace {

bool IsDescriptorShortage(int error_number) {
  return error_number == EMFILE || error_number == ENFILE;
}

// Callers retry after kNoSpace, whereas kIo would disable writes. See base/descriptor_shortage.h.
ErrorCode CodeOf(int error_number) {
  switch (error_number) {
    case ENOENT: return ErrorCode::kNotFound;
    case ENOTDIR: return ErrorCode::kInvalidArgument;
    case EEXIST: return ErrorCode::kAlreadyExists;
    case ENOSPC:
    case EDQUOT:
    case EMFILE:
    case ENFILE: return ErrorCode::kNoSpace;
    case EXDEV: return ErrorCode::kUnsupported;
    default: return IsUnsupported(error_number) ? ErrorCode::kUnsupported : ErrorCode::kIo;
  }
}

std::string Describe(std::string_view operation, std::string_view path, int error_number) {
  std::string reason = error_number == EMFILE   ? kTooManyOpenFiles
                       : error_number == ENFILE ? std::string(kTooManyOpenFiles) + " in system"
                                                : std::generic_category().message(error_number);
  reason[0] = text::LowerCaseOf(reason[0]);
  return std::string(operation).append(" ").append(path).append(": ").append(reason);
}

}  // namespace

Descriptor::~Descriptor() {
  if (valid()) {
    Close();
  }
}

// Linux frees the descriptor even on EINTR, so close is never retried.
int Descriptor::Close() {
  const int number = Release();
  return CloseInTable(number, [number] { return ::close(number); });
}

Error SystemError(std::string_view operation, std::string_view path, int error_number) {
  if (IsDescriptorShortage(error_number)) {
    NoteRefusedDescriptor();
  }
  return {CodeOf(error_number), Describe(operation, path, error_number)};
}

Error SyncError(std::string_view operation, std::string_view path, int error_number) {
  return {ErrorCode::kIo, Describe(operation, path, error_number)};
}

Error AccessError(std::string_view operation, std::string_view path, int error_number) {
  Error error = SystemError(operation, path, error_number);
  error.code = error_number == ENOMEM ? ErrorCode::kNoSpace : error.code;
  return error;
}

Result<Descriptor> OpenDescriptor(std::string_view operation, const std::string& path, int flags,
                                  mode_t mode) {
  return OpenDescriptorAs(operation, path, path, flags, mode);
}

Result<Descriptor> OpenDescriptorAs(std::string_view operation, const std::string& path,
                                    std::string_view shown_path, int flags, mode_t mode) {
  while (true) {
    const int number = OpenInTable([&] {
      return RetryOnEintr([&] { return ::open(path.c_str(), flags | O_CLOEXEC, mode); });
    });
    if (number >= 0) {
      return Descriptor(number);
    }
    const int error_number = errno;
    if (!IsDescriptorShortage(error_number) || !CloseIdleReadableFiles()) {
      return AccessError(operation, shown_path, error_number);
    }
  }
}

Result<void> WriteAt(int descriptor, const std::string& path, std::uint64_t offset,
                     std::string_view bytes) {
  const ssize_t written = TransferAll(bytes.size(), [&](std::size_t done) {
    return ::pwrite(descriptor, bytes.data() + done,
                    std::min(bytes.size() - done, kTransferBytesMax),
                    static_cast<off_t>(offset + done));
  });
  if (written < 0) {
    return SystemError("write", path, errno);
  }
  if (static_cast<std::size_t>(written) != bytes.size()) {
    return SystemError("write", path, EIO);
  }
  return {};
}

Result<void> SyncData(int descriptor, const std::string& path) {
  if (RetryOnEintr([&] { return SyncContent(descriptor); }) != 0) {
    return SyncError("sync", path, errno);
  }
  return {};
}

Result<std::uint64_t> SizeOf(int descriptor, const std::string& path) {
  struct stat status;
  if (::fstat(descriptor, &status) != 0) {
    return AccessError("stat", path, errno);
  }
  return static_cast<std::uint64_t>(status.st_size);
}

namespace {

// "a//b" for "a//b//"; "/" for "//".
std::string_view WithoutSlashes(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) {
    path.remove_suffix(1);
  }
  return path;
}

// Returns nullopt if a path component is missing or inaccessible.
std::optional<std::string> Resolved(const std::string& path) {
  const std::unique_ptr<char, void (*)(void*)> name(::realpath(path.c_str(), nullptr), std::free);
  return name != nullptr ? std::optional<std::string>(name.get()) : std::nullopt;
}

}  // namespace

std::string ParentOf(const std::string& path) {
  const std::string_view name = WithoutSlashes(path);
  const auto slash = name.find_last_of('/');
  if (slash == std::string_view::npos) {
    return ".";
  }
  return std::string(WithoutSlashes(name.substr(0, slash + 1)));
}

std::string CanonicalPathOf(const std::string& path) {
  if (std::optional<std::string> name = Resolved(path)) {
    return *std::move(name);
  }
  const std::string_view trimmed = WithoutSlashes(path);
  const std::string_view last = trimmed.substr(trimmed.find_last_of('/') + 1);
  const std::optional<std::string> parent = Resolved(ParentOf(path));
  if (!parent || last.empty() || last == "." || last == "..") {
    return path;
  }
  return (*parent == "/" ? "" : *parent) + "/" + std::string(last);
}

// Some file systems, such as a virtual machine's shared folders, cannot sync a directory and return
// EINVAL. There is no alternative, so that error is ignored.
Result<void> SyncDirectory(const Descriptor& directory, const std::string& path) {
  if (RetryOnEintr([&] { return SyncEntries(directory.get()); }) != 0 && errno != EINVAL) {
    return SyncError("sync directory", path, errno);
  }
  return {};
}

Result<void> SyncDirectoryAt(const std::string& path) {
  Result<Descriptor> opened = OpenDescriptor("sync directory", path, O_RDONLY | O_DIRECTORY);
  if (!opened) {
    // A sync that could not start counts as failed, whatever the cause.
    return Error{ErrorCode::kIo, std::move(opened).error().context};
  }
  return SyncDirectory(*std::move(opened), path);
}

}  // namespace firn::posix
