// SPDX-License-Identifier: Apache-2.0
//
// HTTP/1.1 and 1.0 on connections that somebody else has accepted, with or without TLS. All of them
// share the thread of one event loop: an open connection costs memory, never a thread.
#pragma once

#include <functional>
#include <memory>

#include "base/clock.h"
#include "firn/result.h"
#include "rpc/event_loop.h"
#include "rpc/socket.h"
#include "rpc/tls/certificates.h"
#include "server/http/http_limits.h"
#include "server/http/http_message.h"
#include "server/http/response_writer.h"

namespace firn::server {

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

}  // namespace firn::server
