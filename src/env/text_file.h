// SPDX-License-Identifier: Apache-2.0
//
// Reads a file that a person has saved: settings, certificates, a token or a key. It may be a pipe.
// The functions are inline for the reason that base/saved_text.h gives.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/saved_text.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn {

// Returns the bytes unchanged, for a file that may be binary. The limit ends an endless device.
inline Result<std::string> ReadSavedBytes(const std::string& path) {
  constexpr std::size_t kBytesMax = std::size_t{256} << 20;
  FIRN_TRY_ASSIGN(const posix::Descriptor file, posix::OpenDescriptor("open", path, O_RDONLY));
  std::string bytes;
  std::array<char, 4096> buffer{};
  while (bytes.size() <= kBytesMax) {
    const ssize_t count =
        posix::RetryOnEintr([&] { return ::read(file.get(), buffer.data(), buffer.size()); });
    if (count < 0) {
      return posix::SystemError("read", path, errno);
    }
    if (count == 0) {
      return bytes;
    }
    bytes.append(buffer.data(), static_cast<std::size_t>(count));
  }
  return Error{ErrorCode::kInvalidArgument, path + ": larger than 256 MiB"};
}

// Returns the text as UTF-8, without a byte order mark. Errors name the path.
inline Result<std::string> ReadTextFile(const std::string& path) {
  FIRN_TRY_ASSIGN(const std::string bytes, ReadSavedBytes(path));
  return DecodeSavedText(bytes, path);
}

}  // namespace firn
