// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/etcd_api.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "env/periodic_task.h"
#include "limits/limit.h"
#include "rpc/http/http2_request.h"
#include "server/etcd/etcd_error.h"
#include "server/member/lanes.h"

namespace firn::server {
namespace {

// Watches are long-lived, and one connection carries thousands of them.
constexpr int kStreamsMax = 1'000'000;
// Time for clients to receive GOAWAY.
constexpr std::chrono::milliseconds kGoAwayDelay{50};
constexpr int kConnectionsMax = 10'000;
// gRPC clients leave this many connections to health probes and metrics.
constexpr int kHttpReserve = 64;
// Overhead allowed on top of the request size limit.
constexpr std::size_t kFramingBytes = std::size_t{512} << 10;

// Base64 expands three bytes to four. Slightly oversized requests are still read, so that they fail
// with etcd's error message.
constexpr std::size_t JsonBytesMax(std::size_t request) {
  return std::max(std::size_t{8} << 20, request / 3 * 4 + kFramingBytes);
}

bool AdmitsConnection(const rpc::RpcServer& server) {
  if (server.connection_count() >= kConnectionsMax) {
    NoteLimitReached(Limit::kConnections);
    return false;
  }
  return true;
}

}  // namespace

EtcdApi::EtcdApi(Setup setup)
    : setup_(std::move(setup)),
      compaction_(setup_.retention),
      monitor_({.scheduler = setup_.node.scheduler,
                .node = setup_.services.node(),
                .replica = setup_.node.replica,
                .availability = setup_.node.availability,
                .render_metrics = setup_.render_metrics}),
      gateway_(setup_.node.scheduler, setup_.services.table(), gate_) {}

Result<std::unique_ptr<EtcdApi>> EtcdApi::Start(Setup setup) {
  std::unique_ptr<EtcdApi> api(new EtcdApi(std::move(setup)));
  api->DeleteStaleSnapshots();
  api->setup_.node.replica.SetWatchHub(&api->setup_.hub);
  FIRN_TRY(api->Listen());
  return api;
}

// Releases up to 0.2.0 spool snapshots to files, which a crash leaves behind.
void EtcdApi::DeleteStaleSnapshots() const {
  const std::shared_ptr<FileSystem> files = setup_.node.replica.engine()->files();
  const Result<std::vector<std::string>> names = files->List(setup_.node.directory);
  for (const std::string& name : names ? *names : std::vector<std::string>()) {
    if (name.starts_with("etcd-snapshot-")) {
      static_cast<void>(files->Delete(JoinPath(setup_.node.directory, name)));
    }
  }
}

Result<void> EtcdApi::Listen() {
  rpc::RpcServer::Options server = setup_.server;
  server.session = SessionOptionsFor(setup_.node.limits, {});
  setup_.services.table().AddTo(server.session.methods);
  server.session.message_bytes_max = setup_.node.limits.etcd_request_bytes_max + kFramingBytes;
  server.session.streams_max = kStreamsMax;
  if (setup_.streams_max != 0) {
    server.session.streams_max = setup_.streams_max;
  }
  server.session.renews_connections = false;
  server.session.enforces_deadlines = false;
  server.session.overloaded = kErrTooManyRequests;
  server.session.admit = [this](const rpc::MetadataList&) {
    return has_caught_up_ ? rpc::RpcStatus{}
                          : rpc::RpcStatus{rpc::RpcCode::kUnavailable, kNotCaughtUp};
  };
  const auto handle = std::bind_front(&EtcdApi::HandleHttp, this);
  const std::size_t body_bytes_max = JsonBytesMax(setup_.node.limits.etcd_request_bytes_max);
  server.session.http = rpc::MakeHttpCallFactory({handle, body_bytes_max, setup_.server.budget});
  FIRN_TRY_ASSIGN(port_, ClientPort::Create({.listener = std::move(setup_.listener),
                                             .server = std::move(server),
                                             .health_of = {}}));
  net::EventLoop& loop = port_->server().first_loop();
  FIRN_TRY_ASSIGN(http_,
                  rpc::HttpServer::Start({.loop = loop,
                                          .clock = setup_.server.clock,
                                          .handle = handle,
                                          .limits = {.body_bytes_max = body_bytes_max},
                                          .budget = &setup_.server.budget,
                                          .tls = setup_.server.tls,
                                          .client_certificates = setup_.server.client_certificates,
                                          .tls_threads = setup_.server.tls_threads}));
  mux_ = std::make_unique<rpc::ConnectionMux>(
      rpc::ConnectionMux::Setup{.loop = loop,
                                .has_tls = setup_.server.tls.is_on(),
                                .take_grpc = std::bind_front(&EtcdApi::ServeGrpc, this),
                                .take_http = std::bind_front(&rpc::HttpServer::Serve, http_.get()),
                                .take_http2 = std::bind_front(&EtcdApi::ServeHttp2, this)});
  Limits limits = setup_.node.limits;
  limits.connections_max = kConnectionsMax + kHttpReserve;
  port_->Listen(limits, std::bind_front(&rpc::ConnectionMux::Add, mux_.get()));
  return {};
}

// A held connection gets no handshake, so a client with several endpoints uses the other members.
void EtcdApi::ServeGrpc(std::shared_ptr<net::AcceptedSocket> socket) {
  gate_.Enter([&server = port_->server(), socket = std::move(socket)](bool is_admitted) {
    if (is_admitted && AdmitsConnection(server)) {
      server.Serve(socket);
    }
  });
}

// The gate must not hold a health probe, so `admit` refuses this connection's gRPC calls instead.
void EtcdApi::ServeHttp2(std::shared_ptr<net::AcceptedSocket> socket) {
  rpc::RpcServer& server = port_->server();
  AdmitsConnection(server) ? server.Serve(std::move(socket)) : http_->Serve(std::move(socket));
}

void EtcdApi::HandleHttp(rpc::HttpRequest request, std::shared_ptr<rpc::ResponseWriter> writer) {
  if (request.method == "OPTIONS") {  // HAProxy's default check. It allows no other origin.
    writer->Send({.type = "text/plain"});
  } else if (!request.path.starts_with("/v3")) {
    monitor_.Handle(std::move(request), writer);
  } else if (setup_.serves_json) {
    gateway_.Handle(std::move(request), std::move(writer));
  } else {
    writer->Send({404, "text/plain", "the JSON gateway is disabled\n"});
  }
}

// Stops notifications first, then the listener, the mux and the servers, in that order.
EtcdApi::~EtcdApi() {
  gate_.Abandon();
  setup_.node.replica.SetWatchHub(nullptr);
  setup_.hub.Stop();
  if (port_) {
    port_->listener().Stop();
  }
  mux_.reset();
  http_.reset();
  port_.reset();
}

void EtcdApi::StopAccepting() {
  gate_.Abandon();
  port_->listener().Stop();
}

// Sends GOAWAY before ending streams. Otherwise clients would reopen their streams on the same
// connection and be cancelled permanently.
void EtcdApi::Shutdown(std::chrono::milliseconds drain) {
  PeriodicTask ending(setup_.node.scheduler, kStatusLane,
                      [this] { setup_.services.open_streams().EndAll(kErrStopped); });
  ending.Start(kGoAwayDelay);
  port_->server().Shutdown(drain);
  ending.Stop();
}

void EtcdApi::Poll(bool serves) {
  port_->health().SetServing(serves);
  const ReplicaStatus status = setup_.node.replica.Status();
  if (serves || !status.is_catching_up) {
    has_caught_up_ = true;
  }
  gate_.Poll(has_caught_up_);
  // The watchers of a stale member would hear nothing, just as without a leader.
  setup_.services.open_streams().NoteLeader(status.raft.leader != NodeId{} && !status.is_stale);
  if (status.is_unfit) {
    setup_.services.open_streams().EndWaiting(kErrUnfit);
  }
  CompactWhenDue();
  setup_.services.kv().SplitKeyCounts();
  if (serves && !is_published() && !publication_->is_pending.exchange(true)) {
    Publish();
  }
}

void EtcdApi::CompactWhenDue() {
  const EtcdNow now = setup_.node.replica.etcd();
  const std::optional<std::uint64_t> revision =
      compaction_.Next(setup_.server.clock.Now(), now.state.revision, now.state.compacted);
  if (!revision || now.leader != setup_.node.replica.identity().node) {
    return;
  }
  const auto command = std::make_shared<const std::string>(etcd::Encode(
      etcd::Compact{.revision = static_cast<std::int64_t>(*revision)}, now.state.auth_revision));
  setup_.node.replica.Submit({.kind = Command::Kind::kEtcd, .operations = *command}, false,
                             [command](const CommandReply&) {});
}

// Runs on every start, because the name or URL may have changed.
void EtcdApi::Publish() {
  const auto command = std::make_shared<const std::string>(etcd::Encode(
      etcd::Introduce{.node = setup_.node.replica.identity().node.value,
                      .member = {.name = setup_.name, .client_url = setup_.client_url}}));
  setup_.node.replica.Submit({.kind = Command::Kind::kEtcd, .operations = *command}, true,
                             [publication = publication_, command](const CommandReply& reply) {
                               publication->is_done = reply.status == CommandStatus::kDone;
                               publication->is_pending = false;
                             });
}

}  // namespace firn::server
