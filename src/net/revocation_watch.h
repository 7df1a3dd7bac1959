// SPDX-License-Identifier: Apache-2.0
//
// Ends the open connections of one port whose certificates have been revoked since their
// handshakes. It shuts their sockets down, so each owner sees a hang-up and cleans up as usual. An
// unreadable list ends no connection, because the file may be halfway through a renewal.
// Thread-safe.
#pragma once

#include <memory>
#include <string>

#include "env/periodic_task.h"
#include "firn/result.h"

struct ssl_st;  // OpenSSL's SSL.

namespace firn::net {

class RevocationWatch {
 public:
  // Destroy it before its socket is closed. It may outlive the watch.
  using Registration = std::shared_ptr<const void>;

  // Reads the list at `path` every second. Returns null if the path is empty. `scheduler` must
  // outlive the watch.
  static Result<std::unique_ptr<RevocationWatch>> Start(const std::string& path,
                                                        Scheduler& scheduler);
  ~RevocationWatch() { check_.Stop(); }
  RevocationWatch(const RevocationWatch&) = delete;
  RevocationWatch& operator=(const RevocationWatch&) = delete;

  // Call after a successful handshake.
  Registration Register(const ssl_st& tls, int socket);

 private:
  struct Connection;
  struct Registry;

  RevocationWatch(std::string path, Scheduler& scheduler);
  void EndRevokedConnections();

  const std::string path_;
  const std::shared_ptr<Registry> registry_;
  PeriodicTask check_;
};

}  // namespace firn::net
