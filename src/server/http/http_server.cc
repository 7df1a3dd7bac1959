// SPDX-License-Identifier: Apache-2.0
#include "server/http/http_server.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <unordered_map>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "rpc/socket.h"
#include "server/http/connection_quota.h"
#include "server/http/http_connection.h"

namespace firn::server {
namespace {

// A client that vanished while its watch was silent is noticed after a minute and a half.
constexpr int kKeepAliveSeconds = 60;
constexpr int kProbeSeconds = 10;
constexpr int kProbes = 3;

void NoticeVanishedClients(int socket) {
  const int on = 1;
  ::setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &kKeepAliveSeconds, sizeof kKeepAliveSeconds);
  ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &kProbeSeconds, sizeof kProbeSeconds);
  ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPCNT, &kProbes, sizeof kProbes);
}

}  // namespace

class HttpServer::Implementation {
 public:
  Implementation(Setup setup, std::unique_ptr<ServerTls> tls)
      : setup_(std::move(setup)), tls_(std::move(tls)), quota_(setup_.limits) {}
  ~Implementation() { Stop(); }

  void Serve(std::shared_ptr<AcceptedSocket> socket) {
    setup_.loop.Post([this, socket = std::move(socket)] { Take(socket); });
  }

 private:
  using Id = ConnectionQuota::Id;

  void Take(const std::shared_ptr<AcceptedSocket>& accepted) {
    if (service_.is_stopping) {
      return;
    }
    NoticeVanishedClients(accepted->descriptor());
    StreamSocket socket(accepted, tls_->Get());
    const Id id = next_id_++;
    const ConnectionQuota::Admission admission = quota_.Admit(id, socket.address());
    if (admission.evicted) {
      connections_.at(*admission.evicted)->Cut();
    }
    if (!admission.is_admitted) {
      return;
    }
    auto connection = std::make_unique<HttpConnection>(
        HttpConnection::Setup{.service = service_,
                              .socket = std::move(socket),
                              .id = id,
                              .is_spare = admission.is_spare,
                              .on_end = [this, id] { Forget(id); }});
    connections_[id] = connection.get();
    CountOpen();
    setup_.loop.Add(std::move(connection), EPOLLIN | EPOLLRDHUP);
  }

  void Forget(Id id) {
    connections_.erase(id);
    CountOpen();
  }

  void CountOpen() {
    MutexLock lock(mutex_);
    open_ = connections_.size();
    changed_.NotifyAll();
  }

  void Stop() {
    setup_.loop.PostAndWait([this] {
      service_.is_stopping = true;
      for (const auto& [id, connection] : connections_) {
        connection->Stop();
      }
    });
    AwaitEnd();
    setup_.loop.PostAndWait([this] {
      for (const auto& [id, connection] : connections_) {
        connection->Cut();
      }
    });
    MutexLock lock(mutex_);
    while (open_ > 0) {
      changed_.Wait(mutex_);
    }
  }

  void AwaitEnd() {
    const MonotonicClock clock;
    const std::chrono::nanoseconds limit = clock.Now() + setup_.limits.stop_time;
    MutexLock lock(mutex_);
    while (open_ > 0 && clock.Now() < limit) {
      changed_.WaitFor(mutex_, limit - clock.Now());
    }
  }

  const Setup setup_;
  const std::unique_ptr<ServerTls> tls_;

  // The loop's thread's.
  ConnectionQuota quota_;
  HttpService service_{.loop = setup_.loop,
                       .clock = setup_.clock,
                       .limits = setup_.limits,
                       .handle = setup_.handle,
                       .quota = quota_};
  std::unordered_map<Id, HttpConnection*> connections_;
  Id next_id_ = 0;

  Mutex mutex_;
  ConditionVariable changed_;
  std::size_t open_ FIRN_GUARDED_BY(mutex_) = 0;
};

Result<std::unique_ptr<HttpServer>> HttpServer::Start(Setup setup) {
  FIRN_TRY_ASSIGN(std::unique_ptr<ServerTls> tls,
                  ServerTls::Load({.files = setup.tls,
                                   .client_certificates = setup.client_certificates,
                                   .protocol = "http/1.1"}));
  return std::unique_ptr<HttpServer>(
      new HttpServer(std::make_unique<Implementation>(std::move(setup), std::move(tls))));
}

HttpServer::HttpServer(std::unique_ptr<Implementation> implementation)
    : implementation_(std::move(implementation)) {}
HttpServer::~HttpServer() = default;

void HttpServer::Serve(std::shared_ptr<AcceptedSocket> socket) {
  implementation_->Serve(std::move(socket));
}

}  // namespace firn::server
