// SPDX-License-Identifier: Apache-2.0
//
// A non-blocking stream socket that is bound to one address, for clients or for peers. A Unix
// socket owns its file, and replaces one that a killed process left behind. Not thread-safe.
#pragma once

#include <sys/types.h>

#include <string>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "net/socket_address.h"

namespace firn::net {

// Sets the permissions of the socket files that this process creates from now on. The default
// admits only their owner.
void SetSocketFileMode(mode_t mode);

class BoundSocket {
 public:
  // `name` appears in errors: kBusy if the address is in use, kNotFound if this machine lacks it,
  // otherwise kIo. Another socket can bind the same address until this one listens.
  static Result<BoundSocket> Bind(SocketAddress at, std::string name);
  BoundSocket(BoundSocket&& other) noexcept = default;
  BoundSocket& operator=(BoundSocket&& other) noexcept;
  ~BoundSocket();

  // Fails like Bind.
  Result<void> Listen();

  int descriptor() const { return descriptor_.get(); }
  const SocketAddress& address() const { return address_; }  // With the actual port.
  const std::string& name() const { return name_; }

 private:
  BoundSocket(posix::Descriptor descriptor, SocketAddress address, std::string name)
      : descriptor_(std::move(descriptor)), address_(address), name_(std::move(name)) {}

  posix::Descriptor descriptor_;
  SocketAddress address_;
  std::string name_;
  ino_t file_ = 0;  // Identifies a Unix socket's file, which another socket may replace.
};

}  // namespace firn::net
