// SPDX-License-Identifier: Apache-2.0
//
// Holds a port for later use: a joining node must announce its peer address before it has the
// identity it needs to listen. The socket is bound but never listens, so the real listener can bind
// the same port with SO_REUSEADDR.
#pragma once

#include <string>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::server {

class PortReservation {
 public:
  // Binds the first local address of "host:port"; port 0 picks a free port. Fails like BindTo.
  static Result<PortReservation> Take(const std::string& address);

  // Includes the actual port.
  const std::string& address() const { return address_; }

 private:
  PortReservation(posix::Descriptor socket, std::string address)
      : socket_(std::move(socket)), address_(std::move(address)) {}

  posix::Descriptor socket_;
  std::string address_;
};

}  // namespace firn::server
