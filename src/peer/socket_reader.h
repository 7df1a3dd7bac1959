// SPDX-License-Identifier: Apache-2.0
//
// Reads a plaintext socket with one system call for each arrival. Asio's public operations need
// two, because each starts with a read that finds nothing or with epoll_ctl. So this class
// registers a permanent operation with Asio's reactor, as asio::signal_set does. It is the only
// user of asio::detail. Runs on the context's thread, which must run deferred work after each
// handler.
#pragma once

#include <asio/detail/reactor.hpp>
#include <asio/detail/reactor_op.hpp>
#include <asio/io_context.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>

#include "env/deferral_scope.h"
#include "env/posix_descriptor.h"

namespace firn {

class SocketReader final : public DeferredWork,
                           public std::enable_shared_from_this<SocketReader>,
                           private asio::detail::reactor_op {
 public:
  using Handler = std::function<void(const asio::error_code&, std::size_t bytes)>;

  // `handler` is called after each read into `buffer`, until Close.
  SocketReader(asio::io_context& io, posix::Descriptor socket, std::span<char> buffer,
               Handler handler);

  asio::error_code Start();
  // Call once after Start, even if that failed. The handler may call it.
  void Close();
  void RunDeferred() override;

 private:
  static status OnReadable(reactor_op* operation);
  void ReadLater();

  asio::io_context& io_;
  asio::detail::reactor& reactor_;
  asio::detail::reactor::per_descriptor_data registration_{};
  posix::Descriptor socket_;
  const std::span<char> buffer_;
  const Handler handler_;
  bool is_read_posted_ = false;
};

}  // namespace firn
