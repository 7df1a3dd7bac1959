// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/spill_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "base/check.h"

namespace firn::transfer {
namespace {

constexpr std::size_t kSpillWriteBytes = std::size_t{256} << 10;

}  // namespace

Result<void> SpillFile::Append(std::string_view bytes) {
  if (buffer_.size() + bytes.size() > kSpillWriteBytes) {
    FIRN_TRY(Write(buffer_));
    buffer_.clear();
  }
  if (bytes.size() > kSpillWriteBytes) {
    return Write(bytes);
  }
  buffer_ += bytes;
  return {};
}

Result<Extent> SpillFile::EndExtent() {
  FIRN_TRY(Write(buffer_));
  buffer_.clear();
  return std::exchange(open_, {.begin = open_.end, .end = open_.end});
}

Result<void> SpillFile::Read(std::uint64_t offset, char* out, std::size_t length) const {
  const ssize_t count = posix::TransferAll(length, [&](std::size_t done) {
    return ::pread(file_.get(), out + done, length - done, static_cast<off_t>(offset + done));
  });
  if (count != static_cast<ssize_t>(length)) {
    return Failure("read", count < 0 ? errno : EIO);
  }
  return {};
}

void SpillFile::Discard(Extent extent) const {
  static_cast<void>(::fallocate(file_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                static_cast<off_t>(extent.begin),
                                static_cast<off_t>(extent.end - extent.begin)));
}

Result<void> SpillFile::Create() {
  int number = ::open(directory_.c_str(), O_RDWR | O_TMPFILE | O_EXCL | O_CLOEXEC, 0600);
  if (number < 0) {  // NFS, for one, has no O_TMPFILE.
    std::string path = directory_ + "/.firn-sort-XXXXXX";
    number = ::mkostemp(path.data(), O_CLOEXEC);
    if (number < 0) {
      return Failure("create", errno);
    }
    ::unlink(path.c_str());
  }
  file_ = posix::Descriptor(number);
  return {};
}

Result<void> SpillFile::Write(std::string_view bytes) {
  if (!file_.valid()) {
    FIRN_TRY(Create());
  }
  const ssize_t count = posix::TransferAll(bytes.size(), [&](std::size_t done) {
    return ::write(file_.get(), bytes.data() + done, bytes.size() - done);
  });
  if (count != static_cast<ssize_t>(bytes.size())) {
    return Failure("write", count < 0 ? errno : EIO);
  }
  open_.end += bytes.size();
  return {};
}

Error SpillFile::Failure(const char* operation, int error_number) const {
  Error error = posix::SystemError(operation, "a temporary file in " + directory_, error_number);
  error.context +=
      "; the command needs at least the uncompressed size of the data there, or in --temp-dir";
  return error;
}

Result<std::string_view> SpillReader::Read(std::size_t length, std::string& overflow) {
  const std::size_t buffered = buffer_.size() - at_;
  if (length <= buffered) [[likely]] {
    at_ += length;
    return std::string_view(buffer_.data() + at_ - length, length);
  }
  const std::uint64_t left = unread_.end - unread_.begin;
  if (length - buffered > left) {
    return Error{ErrorCode::kCorruption, "a temporary file of the sort is damaged"};
  }
  buffer_.erase(0, std::exchange(at_, 0));
  const bool fits = length <= buffer_bytes_;
  std::string& target = fits ? buffer_ : overflow.assign(buffer_);
  const std::size_t count =
      std::min<std::uint64_t>(std::max(length, buffer_bytes_) - buffered, left);
  target.resize(buffered + count);
  FIRN_TRY(file_->Read(unread_.begin, target.data() + buffered, count));
  unread_.begin += count;
  at_ = fits ? length : buffered;
  return std::string_view(target.data(), length);
}

}  // namespace firn::transfer
