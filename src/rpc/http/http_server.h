// SPDX-License-Identifier: Apache-2.0
//
// An HTTP/1.1 and 1.0 server with optional TLS, and its connection quota. The caller accepts the
// connections. They share one event loop, so each costs memory but no thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "firn/result.h"
#include "net/accepted_socket.h"
#include "net/event_loop.h"
#include "net/tls/tls_settings.h"
#include "net/tls_reloader.h"
#include "rpc/http/http_limits.h"
#include "rpc/http/http_message.h"
#include "rpc/http/response_writer.h"
#include "rpc/request_budget.h"

namespace firn::server {

// --- Connection quota.
//
// At a connection limit, evicts the connection that has waited longest for its client. If all are
// busy, a few spares remain for monitoring. Does no I/O. Not thread-safe.

class ConnectionQuota {
 public:
  using Id = std::uint64_t;

  // `limits` outlives the quota.
  explicit ConnectionQuota(const HttpLimits& limits) : limits_(limits) {}

  struct Admission {
    bool is_admitted = false;
    bool is_spare = false;  // For monitoring only.
    std::optional<Id> evicted{};
  };
  // Adds a connection in the waiting state. An evicted connection no longer counts. A connection
  // with a spare descriptor is a spare, and evicts another to free a descriptor for its retry.
  Admission Admit(Id id, const std::string& address, bool has_spare_descriptor = false);
  // A connection cannot be evicted between these two calls.
  void BeginResponse(Id id);
  void EndResponse(Id id);
  void Remove(Id id);

 private:
  using Turn = std::uint64_t;  // Increases whenever a connection starts waiting.
  struct Network {
    std::size_t connections = 0;
    std::set<Turn> waiting;
  };
  struct Member {
    std::string network;
    bool is_spare = false;
    std::optional<Turn> waits_since{};
  };

  std::optional<Id> LongestWaiting(const Network* network) const;
  void Wait(Id id, Member& member);

  const HttpLimits& limits_;
  std::unordered_map<Id, Member> members_;
  std::unordered_map<std::string, Network> networks_;
  std::map<Turn, Id> waiting_;
  std::size_t spares_ = 0;
  Turn next_turn_ = 0;
};

// --- Server.

class HttpConnection;

class HttpServer {
 public:
  struct Setup {
    // Both outlive the server.
    EventLoop& loop;
    const Clock& clock;
    // Responds through `writer`, now or later. Runs on the loop thread and must not block. Each
    // connection's requests arrive one at a time.
    std::function<void(HttpRequest request, std::shared_ptr<ResponseWriter> writer)> handle;
    HttpLimits limits{};
    // Bodies above it get a 503. It outlives all requests. Null suits ports that take small bodies.
    RequestBudget* budget = nullptr;
    TlsFiles tls{};
    ClientCertificates client_certificates = ClientCertificates::kIgnored;
  };
  // Returns kInvalidArgument if a certificate is unusable.
  static Result<std::unique_ptr<HttpServer>> Start(Setup setup);
  // Cancels responses in flight and flushes output for up to `stop_time`. Writers may outlive the
  // server.
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // `socket` must be non-blocking. Thread-safe.
  void Serve(std::shared_ptr<AcceptedSocket> socket);

 private:
  friend class HttpConnection;

  HttpServer(Setup setup, std::unique_ptr<TlsReloader> tls)
      : setup_(std::move(setup)), tls_(std::move(tls)) {}

  void AddConnection(const std::shared_ptr<AcceptedSocket>& accepted);
  void CountOpen() FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  const std::unique_ptr<TlsReloader> tls_;

  // Loop thread only.
  ConnectionQuota quota_{setup_.limits};
  std::unordered_map<ConnectionQuota::Id, HttpConnection*> connections_;
  ConnectionQuota::Id next_id_ = 0;
  bool is_stopping_ = false;

  Mutex mutex_;
  ConditionVariable changed_;
  std::size_t open_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn::server
