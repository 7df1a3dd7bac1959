// SPDX-License-Identifier: Apache-2.0
//
// Limits the connections of a port: in total, for each client, and to its share of the descriptors.
// A client is an IPv4 address or an IPv6 network of 64 bits. When there is no room, connections
// that have not made a request in time are evicted. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/posix_descriptor.h"
#include "net/descriptor_budget.h"

namespace firn::server {

class ConnectionTable;

// What a client may speak on one of a listener's addresses. A ConnectionMux enforces it.
struct AllowedProtocols {
  bool tls = true;         // If the server has a certificate.
  bool plaintext = false;  // Even if the server has a certificate.
  bool grpc = true;
  bool http = true;
};

// A client's socket. It keeps its place in the table until it is destroyed.
class AcceptedSocket {
 public:
  explicit AcceptedSocket(posix::Descriptor descriptor);
  ~AcceptedSocket();
  AcceptedSocket(const AcceptedSocket&) = delete;
  AcceptedSocket& operator=(const AcceptedSocket&) = delete;

  int descriptor() const { return descriptor_.get(); }
  // The client's address without its port: "127.0.0.1", "::1".
  const std::string& address() const { return address_; }
  AllowedProtocols& protocols() { return protocols_; }
  // Whether it got one of the port's last descriptors, which only monitoring may use.
  bool is_spare() const { return is_spare_; }
  // Exempts the connection from eviction.
  void NoteRequest() { has_request_.store(true, std::memory_order_relaxed); }

 private:
  friend class ConnectionTable;

  const posix::Descriptor descriptor_;
  const std::string address_;
  AllowedProtocols protocols_;
  std::atomic<bool> has_request_{false};
  std::shared_ptr<ConnectionTable> table_;
  std::shared_ptr<DescriptorPool> pool_;  // Null if there is no limit.
  bool is_spare_ = false;
  std::chrono::nanoseconds admitted_at_{0};
};

// Takes over a connection. Dropping the socket closes it.
using SocketHandler = std::function<void(std::shared_ptr<AcceptedSocket>)>;

struct ConnectionLimits {
  std::size_t total = 1'000;
  std::size_t per_client = 0;  // 0 means nine tenths of the total.
  std::chrono::nanoseconds first_request_timeout = std::chrono::seconds(5);
};

class ConnectionTable : public std::enable_shared_from_this<ConnectionTable> {
 public:
  // `clock` outlives the last call of Admit.
  ConnectionTable(const Clock& clock, const ConnectionLimits& limits,
                  PortDescriptors descriptors = {})
      : clock_(clock), limits_(limits), descriptors_(std::move(descriptors)) {}

  // Returns false if there is no room.
  bool Admit(AcceptedSocket& socket) FIRN_EXCLUDES(mutex_);

 private:
  friend class AcceptedSocket;

  bool HasRoomFor(const std::string& client) const FIRN_REQUIRES(mutex_);
  bool AcquireDescriptor(AcceptedSocket& socket) FIRN_REQUIRES(mutex_);
  void EvictSilent() FIRN_REQUIRES(mutex_);
  void Remove(AcceptedSocket& socket) FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  const ConnectionLimits limits_;
  const PortDescriptors descriptors_;
  Mutex mutex_;
  std::unordered_set<AcceptedSocket*> sockets_ FIRN_GUARDED_BY(mutex_);
  std::unordered_map<std::string, std::size_t> count_by_client_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds next_eviction_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn::server
