// SPDX-License-Identifier: Apache-2.0
//
// HTTP/1.1 and 1.0 on connections that somebody else has accepted, with or without TLS. All of them
// share the thread of one event loop: an open connection costs memory, never a thread.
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

#include "base/clock.h"
#include "firn/result.h"
#include "rpc/event_loop.h"
#include "rpc/socket.h"
#include "rpc/tls/certificates.h"
#include "server/http/http_message.h"

namespace firn::server {

// --- Http server.

class HttpServer {
 public:
  struct Setup {
    // Both outlive the server.
    EventLoop& loop;
    const Clock& clock;
    // Answers now or later by the writer. Called in the loop's thread: it must not wait. Requests
    // of one connection come one after another.
    std::function<void(HttpRequest request, std::shared_ptr<ResponseWriter> writer)> handle;
    HttpLimits limits{};
    TlsFiles tls{};
    ClientCertificates client_certificates = ClientCertificates::kIgnored;
  };
  // kInvalidArgument names a certificate that cannot be used.
  static Result<std::unique_ptr<HttpServer>> Start(Setup setup);
  // Cancels what is being answered and sends what is there, for as long as `stop_time` at most.
  // Writers may outlive it.
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // A socket that does not block. Any thread.
  void Serve(std::shared_ptr<AcceptedSocket> socket);

 private:
  class Implementation;
  explicit HttpServer(std::unique_ptr<Implementation> implementation);
  const std::unique_ptr<Implementation> implementation_;
};

// --- Connection quota.
//
// Which connections a server keeps when there are too many: at a limit, the one that has waited
// longest for its client makes room. Where all are being answered, a few spare ones remain for
// monitors. It knows no sockets, and belongs to one thread.

class ConnectionQuota {
 public:
  using Id = std::uint64_t;

  // `limits` outlives the quota.
  explicit ConnectionQuota(const HttpLimits& limits) : limits_(limits) {}

  struct Admission {
    bool is_admitted = false;
    bool is_spare = false;  // For monitors alone.
    std::optional<Id> evicted{};
  };
  // A new connection, which waits for its client. One that is evicted is not counted any more.
  Admission Admit(Id id, const std::string& address);
  // For as long as the client waits for the server, the connection is not evicted.
  void BeginAnswer(Id id);
  void EndAnswer(Id id);
  void Remove(Id id);

 private:
  using Turn = std::uint64_t;  // Grows with each connection that begins to wait.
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

}  // namespace firn::server
