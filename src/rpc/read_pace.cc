// SPDX-License-Identifier: Apache-2.0
#include "rpc/read_pace.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace firn::rpc {

// Fails for a Unix socket, whose buffer is small anyway.
void LimitUnsentBytesInKernel(int socket) {
  constexpr int kUnsentBytes = 128 << 10;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytes, sizeof kUnsentBytes);
}

}  // namespace firn::rpc
