// SPDX-License-Identifier: Apache-2.0
//
// Accepts clients on its own thread from Start to Stop, and resets connections above the limit. If
// the process runs out of descriptors, it uses a reserved one to accept and reset, so no client is
// left waiting and accepting resumes as soon as connections close.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "env/owned_lane.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "net/accepted_socket.h"
#include "net/bound_endpoints.h"
#include "net/connection_limiter.h"

namespace firn::net {

// At a limit, the listener evicts the connections that have made no request in time.
struct ConnectionLimits {
  std::size_t total = 1'000;
  std::size_t per_client = 0;  // 0 means nine tenths of the total.
  std::chrono::nanoseconds first_request_timeout = std::chrono::seconds(5);
};

class ClientListener {
 public:
  struct Statistics {
    std::uint64_t accepted = 0;
    std::uint64_t refused = 0;  // Over the limit, or out of descriptors.
  };

  // Listens on a list of endpoints, as BoundEndpoints binds them. An http or unix URL is served
  // without TLS. Errors name the address and the reason.
  static Result<std::unique_ptr<ClientListener>> Bind(const std::string& addresses);
  ~ClientListener();  // Calls Stop.
  ClientListener(const ClientListener&) = delete;
  ClientListener& operator=(const ClientListener&) = delete;

  // See BoundEndpoints::address.
  const std::string& address() const { return address_; }

  // Like Bind. Each accepted socket then tells which list its address is in, so that a server can
  // give the lists different protocols. Call at most once, before Start.
  Result<void> BindSecondList(const std::string& addresses);
  // Call before Start. Without it, only the connection limits apply.
  void SetDescriptors(PortDescriptors descriptors) { descriptors_ = std::move(descriptors); }
  // Call before Start. `rule` runs on the listener's thread, once for each connection. Without it,
  // no client is trusted.
  void SetTrustRule(std::function<Trust(int connection)> rule) { trust_rule_ = std::move(rule); }
  // Call once. `take` runs on the listener's thread.
  void Start(Scheduler& scheduler, const Clock& clock, const ConnectionLimits& limits,
             SocketHandler take);
  // Closes the listening sockets. `take` is not called after this returns.
  void Stop();

  // Thread-safe.
  Statistics GetStatistics() const;

 private:
  ClientListener() = default;

  struct Socket {
    BoundSocket bound;
    AddressOptions options;
  };

  Result<void> BindList(const std::string& endpoints, AddressList list);
  void Run();
  // Accepts one socket's pending connections. Returns false if the caller should back off.
  bool AcceptAll(std::size_t socket);
  bool ListenAgain(std::size_t socket);
  void Take(posix::Descriptor connection, AddressOptions options);
  void Refuse(int connection);
  bool RefuseWithReserve(int listener);

  // Constant after Start.
  std::string address_;
  std::vector<Socket> sockets_;
  posix::Descriptor wake_read_;
  posix::Descriptor wake_write_;
  PortDescriptors descriptors_;
  std::function<Trust(int)> trust_rule_ = [](int) { return Trust::kNone; };
  SocketHandler take_;
  std::shared_ptr<ConnectionLimiter> limiter_;

  // Owned by the listener's thread.
  posix::Descriptor reserve_;

  std::atomic<std::uint64_t> accepted_{0};
  std::atomic<std::uint64_t> refused_{0};
  std::optional<OwnedLane> lane_;
};

}  // namespace firn::net
