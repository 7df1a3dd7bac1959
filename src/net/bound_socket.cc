// SPDX-License-Identifier: Apache-2.0
#include "net/bound_socket.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>

#include "base/check.h"

namespace firn::net {

namespace {

std::atomic<mode_t> socket_file_mode{S_IRWXU};

Error BindError(const std::string& name, int error) {
  Error described = posix::SystemError("listen on", name, error);
  if (error == EADDRINUSE) {
    described.code = ErrorCode::kBusy;
  } else if (error == EADDRNOTAVAIL || error == EAFNOSUPPORT) {
    described.code = ErrorCode::kNotFound;
  }
  return described;
}

posix::Descriptor NewSocket(const SocketAddress& at) {
  return posix::Descriptor(::socket(at.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

// Returns 0 if there is no socket at the path.
ino_t SocketFileAt(const std::string& path) {
  struct stat status{};
  return ::lstat(path.c_str(), &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

// Deletes a socket that nothing listens on, and no other kind of file.
Result<void> DeleteStaleSocket(const SocketAddress& at, const std::string& name) {
  const std::string path = at.path();
  if (SocketFileAt(path) == 0) {
    return ::access(path.c_str(), F_OK) != 0
               ? Result<void>()
               : Error{ErrorCode::kIo, "listen on " + name + ": the file is not a socket"};
  }
  const posix::Descriptor probe = NewSocket(at);
  if (::connect(probe.get(), at.get(), at.length) != 0 && errno == ECONNREFUSED &&
      ::unlink(path.c_str()) != 0) {
    return posix::SystemError("delete the stale socket", path, errno);
  }
  return {};
}

}  // namespace

void SetSocketFileMode(mode_t mode) { socket_file_mode = mode; }

Result<BoundSocket> BoundSocket::Bind(SocketAddress at, std::string name) {
  posix::Descriptor socket = NewSocket(at);
  if (!socket.valid()) {
    return BindError(name, errno);
  }
  const int on = 1;
  ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (at.family() == AF_INET6) {
    ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
  } else if (at.family() == AF_UNIX) {
    FIRN_TRY(DeleteStaleSocket(at, name));
  }
  if (::bind(socket.get(), at.get(), at.length) != 0 ||
      (at.family() != AF_UNIX &&
       ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&at.storage), &at.length) != 0)) {
    return BindError(name, errno);
  }
  BoundSocket bound(std::move(socket), at, std::move(name));
  if (at.family() == AF_UNIX) {
    bound.file_ = SocketFileAt(at.path());
    if (::chmod(at.path().c_str(), socket_file_mode) != 0) {
      return posix::SystemError("set the permissions of", at.path(), errno);
    }
  }
  return bound;
}

BoundSocket& BoundSocket::operator=(BoundSocket&& other) noexcept {
  std::swap(descriptor_, other.descriptor_);
  std::swap(address_, other.address_);
  std::swap(name_, other.name_);
  std::swap(file_, other.file_);
  return *this;
}

// The open socket keeps its file's number from being reused.
BoundSocket::~BoundSocket() {
  if (descriptor_.valid() && file_ != 0 && SocketFileAt(address_.path()) == file_) {
    ::unlink(address_.path().c_str());
  }
}

Result<void> BoundSocket::Listen() {
  return ::listen(descriptor_.get(), SOMAXCONN) == 0 ? Result<void>() : BindError(name_, errno);
}

}  // namespace firn::net
