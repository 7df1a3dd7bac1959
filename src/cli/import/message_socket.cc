// SPDX-License-Identifier: Apache-2.0
#include "cli/import/message_socket.h"

#include <sys/socket.h>

#include <array>
#include <cstdint>

#include "base/coding.h"

namespace firn::cli {

Result<std::pair<MessageSocket, MessageSocket>> MessageSocket::NewPair() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return posix::SystemError("create", "a socket pair", errno);
  }
  return std::pair(MessageSocket(ends[0]), MessageSocket(ends[1]));
}

bool MessageSocket::Send(std::string_view message) {
  const auto send = [this](std::string_view bytes) {
    const ssize_t sent = posix::TransferAll(bytes.size(), [&](std::size_t done) {
      return ::send(socket_.get(), &bytes[done], bytes.size() - done, MSG_NOSIGNAL);
    });
    return sent == std::ssize(bytes);
  };
  std::string length;
  PutLittle<std::uint64_t>(length, message.size());
  return send(length) && send(message);
}

std::optional<std::string_view> MessageSocket::Receive() {
  const auto receive = [this](std::size_t length) {
    received_.resize(length);
    const ssize_t got = posix::TransferAll(length, [&](std::size_t done) {
      return ::recv(socket_.get(), &received_[done], length - done, 0);
    });
    return got == std::ssize(received_);
  };
  if (!receive(sizeof(std::uint64_t)) || !receive(LoadLittle<std::uint64_t>(received_.data()))) {
    return std::nullopt;
  }
  return received_;
}

}  // namespace firn::cli
