// SPDX-License-Identifier: Apache-2.0
//
// The reactor is edge-triggered, so reading continues until nothing is left. With TCP_INQ, each
// read reports whether data or the end of the stream follows. Without it, as on a Unix socket,
// reading continues until EAGAIN. A reset that arrives together with data is not reported: the
// peer's redial or the idle timeout then ends the connection.
#include "peer/socket_reader.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <asio/error.hpp>
#include <asio/post.hpp>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/check.h"

namespace firn {

namespace {

constexpr int kTcpInq = 36;  // TCP_INQ, which older C libraries do not define.

bool IsDrained(const msghdr& message) {
  int bytes_left = 1;
  const cmsghdr* const header = CMSG_FIRSTHDR(&message);
  if (header != nullptr && header->cmsg_level == IPPROTO_TCP && header->cmsg_type == kTcpInq) {
    std::memcpy(&bytes_left, CMSG_DATA(header), sizeof bytes_left);
  }
  return bytes_left == 0;
}

}  // namespace

SocketReader::SocketReader(asio::io_context& io, posix::Descriptor socket, std::span<char> buffer,
                           Handler handler)
    : reactor_op({}, &OnReadable,
                 [](void*, asio::detail::operation*, const asio::error_code&, std::size_t) {}),
      io_(io),
      reactor_(asio::use_service<asio::detail::reactor>(io)),
      socket_(std::move(socket)),
      buffer_(buffer),
      handler_(std::move(handler)) {}

asio::error_code SocketReader::Start() {
  const int on = 1;
  static_cast<void>(::setsockopt(socket_.get(), IPPROTO_TCP, kTcpInq, &on, sizeof on));
  return {reactor_.register_internal_descriptor(asio::detail::reactor::read_op, socket_.get(),
                                                registration_, this),
          asio::system_category()};
}

void SocketReader::Close() {
  reactor_.deregister_internal_descriptor(socket_.get(), registration_);
  reactor_.cleanup_descriptor_data(registration_);
  socket_.Close();
}

// The reactor holds a lock here.
SocketReader::status SocketReader::OnReadable(reactor_op* operation) {
  const bool is_deferred = DeferralScope::Defer(*static_cast<SocketReader*>(operation));
  FIRN_CHECK(is_deferred);
  return not_done;
}

void SocketReader::RunDeferred() {
  if (!socket_.valid() || is_read_posted_) {
    return;
  }
  iovec data{buffer_.data(), buffer_.size()};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  const ssize_t bytes =
      posix::RetryOnEintr([&] { return ::recvmsg(socket_.get(), &message, MSG_DONTWAIT); });
  if (bytes > 0) {
    if (!IsDrained(message)) {
      ReadLater();
    }
    handler_({}, static_cast<std::size_t>(bytes));
  } else if (bytes == 0) {
    handler_(asio::error::eof, 0);
  } else if (errno != EAGAIN) {
    handler_({errno, asio::system_category()}, 0);
  }
}

// Other connections are served in between.
void SocketReader::ReadLater() {
  is_read_posted_ = true;
  asio::post(io_, [self = shared_from_this()] {
    self->is_read_posted_ = false;
    self->RunDeferred();
  });
}

}  // namespace firn
