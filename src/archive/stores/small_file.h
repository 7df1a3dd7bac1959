// SPDX-License-Identifier: Apache-2.0
//
// Reads a file of settings, a token or a key, which has at most 1 MiB. It may be a pipe.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string>

#include "base/check.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn {

inline Result<std::string> ReadSmallFile(const std::string& path) {
  constexpr std::size_t kBytesMax = 1 << 20;
  FIRN_TRY_ASSIGN(const posix::Descriptor file, posix::OpenDescriptor("open", path, O_RDONLY));
  std::string text;
  std::array<char, 4096> buffer{};
  while (text.size() <= kBytesMax) {
    const ssize_t count =
        posix::RetryOnEintr([&] { return ::read(file.get(), buffer.data(), buffer.size()); });
    if (count <= 0) {
      return count == 0 ? Result<std::string>(text) : posix::SystemError("read", path, errno);
    }
    text.append(buffer.data(), static_cast<std::size_t>(count));
  }
  return Error{ErrorCode::kInvalidArgument, path + ": larger than 1 MiB"};
}

}  // namespace firn
