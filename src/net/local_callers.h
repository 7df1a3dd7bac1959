// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether an accepted connection comes from an owner of this process (trust.h). TCP
// carries no credentials, but Linux tells who has created the socket at the other end, if that is
// in the same network namespace (sock_diag(7)). It does not tell the groups of the process, so
// membership is taken from the user database. Thread-safe.
#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "net/trust.h"

namespace firn::net {

struct Caller {
  bool is_unix_socket = false;
  bool is_loopback = false;
  std::optional<uid_t> user{};  // Empty if no process on this machine holds the other end.
};

class LocalCallers {
 public:
  // Keeps a descriptor open, so that a later shortage locks no owner out. Fails with kIo.
  static Result<std::shared_ptr<const LocalCallers>> Open();
  explicit LocalCallers(posix::Descriptor netlink) : netlink_(std::move(netlink)) {}

  // False on a kernel or in a sandbox without sock_diag. Everybody on loopback is then trusted.
  bool are_named() const { return netlink_.valid(); }
  // Does not block.
  Caller Identify(int connection) const FIRN_EXCLUDES(mutex_);
  // Whether TrustIn asks the name service about this caller, which may block.
  static bool NeedsNameService(const Caller& caller);
  Trust TrustIn(const Caller& caller) const;

 private:
  const posix::Descriptor netlink_;
  mutable Mutex mutex_;  // Pairs each request with its reply.
};

}  // namespace firn::net
