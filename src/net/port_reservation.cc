// SPDX-License-Identifier: Apache-2.0
#include "net/port_reservation.h"

#include <utility>

#include "base/check.h"
#include "net/socket_address.h"

namespace firn::server {

Result<PortReservation> PortReservation::Take(const std::string& address) {
  FIRN_TRY_ASSIGN(const std::vector<SocketAddress> resolved, Resolve(address));
  Result<posix::Descriptor> taken = BindTo(resolved.front(), address);
  for (std::size_t i = 1;
       i < resolved.size() && !taken && taken.error().code == ErrorCode::kNotFound; ++i) {
    taken = BindTo(resolved[i], address);
  }
  FIRN_TRY_ASSIGN(posix::Descriptor socket, std::move(taken));
  std::string bound = WithPort(address, PortOf(socket));
  return PortReservation(std::move(socket), std::move(bound));
}

}  // namespace firn::server
