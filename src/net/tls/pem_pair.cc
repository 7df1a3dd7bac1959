// SPDX-License-Identifier: Apache-2.0
//
// Key files are created with their final permissions, so they are never readable by others.
#include "net/tls/pem_pair.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/check.h"
#include "net/tls/openssl.h"

namespace firn::net {

namespace {

constexpr mode_t kPublicMode = 0644;
constexpr mode_t kPrivateMode = 0600;

Error SystemFailed(const std::string& path, int error) {
  const ErrorCode code = error == EEXIST   ? ErrorCode::kAlreadyExists
                         : error == ENOSPC ? ErrorCode::kNoSpace
                         : error == ENOENT ? ErrorCode::kNotFound
                                           : ErrorCode::kIo;
  return {code, path + ": " + std::strerror(error)};
}

Result<void> WriteNew(const std::string& path, const std::string& text, mode_t mode) {
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (descriptor < 0) {
    return SystemFailed(path, errno);
  }
  const ssize_t written = ::write(descriptor, text.data(), text.size());
  const int error = written == static_cast<ssize_t>(text.size()) ? 0 : written < 0 ? errno : ENOSPC;
  if (::close(descriptor) != 0 || error != 0) {
    Error failed = SystemFailed(path, error != 0 ? error : errno);
    ::unlink(path.c_str());
    return failed;
  }
  return {};
}

}  // namespace

Result<void> WritePem(const std::string& stem, const PemPair& pair) {
  FIRN_TRY(WriteNew(stem + ".key", pair.key, kPrivateMode));
  const Result<void> written = WriteNew(stem + ".pem", pair.certificate, kPublicMode);
  if (!written) {
    ::unlink((stem + ".key").c_str());
  }
  return written;
}

bool KeyMatchesCertificate(const PemPair& pair) { return openssl::FromPem(pair).has_value(); }

}  // namespace firn::net
