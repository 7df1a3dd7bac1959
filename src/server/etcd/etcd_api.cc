// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/etcd_api.h"

#include <algorithm>
#include <utility>

#include "base/propagate.h"
#include "replica/etcd_history.h"
#include "server/etcd/key_value.h"
#include "server/etcd/snapshot_methods.h"
#include "server/support/log.h"

namespace firn::server {
namespace {

// Watches are long-lived, and one connection carries thousands of them.
constexpr int kStreamsMax = 1'000'000;
// For clients to hear that a connection ends.
constexpr std::chrono::milliseconds kGoodbye{50};
constexpr int kConnectionsMax = 10'000;
// Of a request, beside what its limit is for.
constexpr std::size_t kFramingBytes = std::size_t{512} << 10;

// Base64 writes three bytes as four. What is somewhat too large is read, so that it is refused in
// etcd's words.
constexpr std::size_t JsonBytesMax(std::size_t request) {
  return std::max(std::size_t{8} << 20, request / 3 * 4 + kFramingBytes);
}

etcd::WatchHub::Setup HubOf(const EtcdApi::Setup& setup) {
  return {.scheduler = setup.scheduler,
          .store =
              [&replica = setup.node.replica] {
                EtcdNow now = replica.etcd();
                return etcd::WatchedStore{
                    .history = std::make_shared<const EtcdHistory>(std::move(now.engine)),
                    .state = now.state};
              },
          .encode = EncodeForWire,
          .progress_interval = setup.progress_interval,
          .on_error =
              [](const Error& error) {
                Log(LogLevel::kError, "a watch cannot read what happened",
                    {{"what", error.Describe()}});
              }};
}

}  // namespace

EtcdApi::EtcdApi(Setup setup)
    : setup_(std::move(setup)),
      hub_(HubOf(setup_)),
      ids_(setup_.seed),
      streams_(setup_.node.clock),
      passwords_(setup_.node.clock, setup_.loops),
      throttle_(setup_.node.clock),
      compaction_(setup_.retention),
      node_{.node = setup_.node,
            .hub = hub_,
            .ids = ids_,
            .access = setup_.node.access,
            .streams = streams_,
            .counts = counts_,
            .passwords = passwords_,
            .throttle = throttle_,
            .change_at_leader = setup_.change_at_leader,
            .snapshot_directory = setup_.directory},
      methods_(node_),
      gateway_(node_, methods_, gate_, setup_.render_metrics) {}

Result<std::unique_ptr<EtcdApi>> EtcdApi::Start(Setup setup) {
  std::unique_ptr<EtcdApi> api(new EtcdApi(std::move(setup)));
  FIRN_TRY(api->Listen());
  return api;
}

// What a snapshot was written to when the node was killed.
void EtcdApi::DeleteLeftFiles() const {
  const std::shared_ptr<FileSystem> files = setup_.node.replica.engine()->files();
  const Result<std::vector<std::string>> names = files->List(setup_.directory);
  for (const std::string& name : names ? *names : std::vector<std::string>()) {
    if (name.starts_with(kSnapshotPrefix)) {
      static_cast<void>(files->Delete(JoinPath(setup_.directory, name)));
    }
  }
}

Result<void> EtcdApi::Listen() {
  DeleteLeftFiles();
  FIRN_TRY_ASSIGN(loop_, EventLoop::Start("firn-http", setup_.node.clock));
  FIRN_TRY_ASSIGN(
      http_,
      HttpServer::Start(
          {.loop = *loop_,
           .clock = setup_.node.clock,
           .handle =
               [this](HttpRequest request, std::shared_ptr<ResponseWriter> writer) {
                 gateway_.Handle(std::move(request), std::move(writer));
               },
           .limits = {.body_bytes_max = JsonBytesMax(setup_.node.limits.etcd_request_bytes_max)},
           .tls = setup_.tls,
           .client_certificates = setup_.client_certificates}));
  sorter_ = std::make_unique<ProtocolSorter>(
      ProtocolSorter::Setup{.loop = *loop_,
                            .has_tls = setup_.tls.is_on(),
                            .take_http = [this](int, posix::Descriptor connection) {
                              http_->Serve(std::move(connection));
                            }});
  Limits limits = setup_.node.limits;
  limits.streams_max = kStreamsMax;
  limits.connections_max = kConnectionsMax;
  std::vector<CallService> services;
  services.push_back(methods_.TakeService());
  FIRN_TRY_ASSIGN(
      grpc_, GrpcServer::Start({.listener = std::move(setup_.listener),
                                .services = std::move(services),
                                .health_of = {},
                                .loops = setup_.loops,
                                .limits = limits,
                                .message_bytes_max = limits.etcd_request_bytes_max + kFramingBytes,
                                .renews_connections = false,
                                .watches_deadlines = false,
                                .tls = setup_.tls,
                                .client_certificates = setup_.client_certificates,
                                .reflection = false,
                                .clock = setup_.node.clock,
                                .sort = [this](int listener, posix::Descriptor connection,
                                               const GrpcServer::Setup::Take& take) {
                                  sorter_->Add(listener, std::move(connection), OnceCaughtUp(take));
                                }}));
  return {};
}

// A held connection gets no handshake, so a client with several endpoints uses the other members.
GrpcServer::Setup::Take EtcdApi::OnceCaughtUp(GrpcServer::Setup::Take take) {
  return [this, take = std::move(take)](int listener, posix::Descriptor connection) {
    const auto held = std::make_shared<posix::Descriptor>(std::move(connection));
    gate_.Enter([take, listener, held](bool is_admitted) {
      if (is_admitted) {
        take(listener, std::move(*held));
      }
    });
  };
}

// Nothing is accepted, then sorted, then answered; and nobody is told anything by then.
EtcdApi::~EtcdApi() {
  gate_.Abandon();
  hub_.Stop();
  passwords_.Stop();
  if (grpc_) {
    grpc_->StopAccepting();
  }
  sorter_.reset();
  http_.reset();
  grpc_.reset();
}

void EtcdApi::StopAccepting() {
  gate_.Abandon();
  grpc_->StopAccepting();
  passwords_.Stop();
}

// Clients hear first that they are to leave their connections, or they would begin their streams
// anew on them, and be cancelled for good.
void EtcdApi::Shutdown(std::chrono::milliseconds drain) {
  const TimerId ending =
      setup_.scheduler->Every(kGoodbye, [this] { streams_.EndAll(StatusOf(EtcdError::kStopped)); });
  grpc_->Shutdown(drain);
  setup_.scheduler->Cancel(ending);
}

void EtcdApi::Poll(bool serves) {
  grpc_->SetServing(serves);
  gate_.Poll(serves || !setup_.node.replica.Status().is_catching_up);
  passwords_.Poll();
  streams_.NoteLeader(setup_.node.replica.etcd().leader.value != 0, StatusOf(EtcdError::kNoLeader));
  CompactWhenDue();
  if (serves && !is_introduced_ && !is_introducing_.exchange(true)) {
    Introduce();
  }
}

void EtcdApi::CompactWhenDue() {
  const EtcdNow now = setup_.node.replica.etcd();
  const std::optional<std::uint64_t> revision =
      compaction_.Next(setup_.node.clock.Now(), now.state.revision, now.state.compacted);
  if (!revision || now.leader != setup_.node.id()) {
    return;
  }
  const auto command = std::make_shared<const std::string>(etcd::Encode(
      etcd::Compact{.revision = static_cast<std::int64_t>(*revision)}, now.state.auth_revision));
  setup_.node.replica.Submit({.kind = Command::Kind::kEtcd, .operations = *command}, false,
                             [command](const CommandReply&) {});
}

// Said again at each start, in case that something has changed.
void EtcdApi::Introduce() {
  const auto command = std::make_shared<const std::string>(etcd::Encode(
      etcd::Introduce{.node = setup_.node.id().value,
                      .member = {.name = setup_.name, .client_url = setup_.client_url}}));
  setup_.node.replica.Submit({.kind = Command::Kind::kEtcd, .operations = *command}, true,
                             [this, command](const CommandReply& reply) {
                               is_introduced_ = reply.status == CommandStatus::kDone;
                               is_introducing_ = false;
                             });
}

}  // namespace firn::server
