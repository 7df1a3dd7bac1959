// SPDX-License-Identifier: Apache-2.0
//
// A readable file that bypasses the page cache. Evicting the cached pages instead would slow down
// other readers. Where the file system refuses, reads are ordinary ones.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "env/file_calls.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"

namespace firn::posix {
namespace {

// Offsets, lengths and addresses must be multiples of the device's sector size.
constexpr std::size_t kDirectAlignment = 4096;

class PosixDirectFile final : public ReadableFile {
 public:
  PosixDirectFile(std::string path, Descriptor descriptor)
      : path_(std::move(path)), descriptor_(std::move(descriptor)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    const std::size_t skipped = offset % kDirectAlignment;
    const std::size_t length =
        (skipped + out.size() + kDirectAlignment - 1) / kDirectAlignment * kDirectAlignment;
    std::size_t room = length + kDirectAlignment;
    const auto memory = std::make_unique_for_overwrite<char[]>(room);
    void* aligned = memory.get();
    char* const buffer = static_cast<char*>(std::align(kDirectAlignment, length, aligned, room));
    const auto read = [&](std::size_t done) {
      return ::pread(descriptor_.get(), buffer + done, std::min(length - done, kTransferBytesMax),
                     static_cast<off_t>(offset - skipped + done));
    };
    ssize_t count = TransferAll(length, read);
    // The device has larger sectors, or the file system rejects a read at the file's unaligned end.
    if (count < 0 && errno == EINVAL && SetDirectReads(descriptor_.get(), false) == 0) {
      count = TransferAll(length, read);
    }
    if (count < 0) {
      return AccessError("read", path_ + " @" + std::to_string(offset), errno);
    }
    const auto all = static_cast<std::size_t>(count);
    const std::size_t wanted = std::min(out.size(), all - std::min(all, skipped));
    std::copy_n(buffer + skipped, wanted, out.data());
    return wanted;
  }

  Result<std::uint64_t> Size() const override { return SizeOf(descriptor_.get(), path_); }

 private:
  const std::string path_;
  const Descriptor descriptor_;
};

}  // namespace

Result<std::unique_ptr<ReadableFile>> OpenDirectFile(const std::string& path) {
  FIRN_TRY_ASSIGN(Descriptor descriptor, OpenDescriptor("open", path, O_RDONLY));
  SetDirectReads(descriptor.get(), true);
  return {std::make_unique<PosixDirectFile>(path, std::move(descriptor))};
}

}  // namespace firn::posix
