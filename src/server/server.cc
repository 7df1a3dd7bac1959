// SPDX-License-Identifier: Apache-2.0
//
// Order matters. Startup binds the client port first, to fail early if it is in use. It then starts
// the status pages, which report progress, reserves the peer port before advertising it, and starts
// the replica before the services. Shutdown follows the order of the fields in server.h.
#include "server/server.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/descriptor_shortage.h"
#include "base/list_items.h"
#include "base/random.h"
#include "env/posix_file_system.h"
#include "env/usable_cpus.h"
#include "net/bound_endpoints.h"
#include "net/endpoint.h"
#include "net/log.h"
#include "net/tls/tls_context.h"
#include "replica/membership_rules.h"
#include "replica/node_directory.h"
#include "replica/peer/peer_transport.h"
#include "server/access/access_guard.h"
#include "server/addresses_file.h"
#include "server/archive_opener.h"
#include "server/claims.h"
#include "server/etcd/etcd_api.h"
#include "server/etcd/etcd_services.h"
#include "server/etcd/metrics_ports.h"
#include "server/firn/firn_services.h"
#include "server/join_completion.h"
#include "server/join_file.h"
#include "server/member/status_queries.h"
#include "server/membership_reconciler.h"
#include "server/moved_members.h"
#include "server/page_addresses.h"
#include "server/peer_calls.h"
#include "server/process_limits.h"
#include "server/rpc_options.h"
#include "server/service/call_counts.h"
#include "server/service/client_port.h"
#include "server/srv_discovery.h"
#include "server/status/cluster_observer.h"
#include "server/status/keys_page.h"
#include "server/status/metrics_page.h"
#include "server/status/node_pages.h"
#include "server/status/process_usage.h"
#include "server/takeover/etcd_directory.h"

namespace firn::server {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kStatusInterval{50};
constexpr milliseconds kSweepInterval{1'000};
constexpr milliseconds kPeerCertificateInterval{10'000};
constexpr milliseconds kStepDownTimeout{2'000};
constexpr milliseconds kPollInterval{5};
// Grace period for clients to read the last responses and notice the shutdown.
constexpr milliseconds kShutdownGrace{250};
constexpr milliseconds kStreamShutdownGrace{1'000};
// Between passes. The default rate bounds the cost, and a large store takes much longer than this.
constexpr std::chrono::seconds kScrubPause{30};
// Each is good for one start on a full disk, or for about 10,000 deletes.
constexpr std::size_t kLogReserveFiles = 4;
constexpr std::size_t kWorkersMin = 4;
// A read of a cold table holds its thread for a round trip to the object store.
constexpr std::size_t kWorkersMinWithColdTables = 64;

NodeSetup NodeSetupOf(const Config& config, const std::shared_ptr<Scheduler>& scheduler) {
  NodeSetup setup;
  setup.environment.files = PosixFileSystem();
  setup.environment.scheduler = scheduler;
  setup.environment.seed = EntropySeed();
  setup.environment.scrub = ScrubOptions{.pause = kScrubPause};
  setup.warn = [](const std::string& what) { Log(LogLevel::kWarning, "damage", {{"what", what}}); };
  setup.environment.holds_reserve = true;
  setup.log_reserve_files = kLogReserveFiles;
  setup.directory = config.data;
  setup.engine = config.engine;
  setup.environment.extended = config.extended;
  setup.durability = config.durability;
  setup.boot_id = BootId();
  setup.log_segment_bytes = config.log_segment_bytes;
  setup.log_cache_bytes = std::clamp<std::size_t>(config.log_kept_bytes / 4,
                                                  setup.log_cache_bytes / 4, setup.log_cache_bytes);
  return setup;
}

// Adds the name of the setting to change to a bind error.
template <typename Listening>
Result<Listening> ExplainBindError(const Config& config, std::string_view setting,
                                   Result<Listening> listening) {
  if (listening) {
    return listening;
  }
  const Error& error = listening.error();
  const std::string advice = "set " + config.NameOf(setting, "--") + " to another address";
  if (error.code == ErrorCode::kBusy) {
    return InvalidConfig(
        error.context + ": stop the process that is using the port (see `ss -ltnp`), or " + advice);
  }
  if (error.code == ErrorCode::kNotFound) {
    return InvalidConfig(error.context + ": this machine has no such address; " + advice);
  }
  return Error{error.code, config.NameOf(setting, "--") + ": " + error.context};
}

Result<std::optional<JwtCodec>> JwtCodecOf(const Config& config) {
  constexpr std::string_view kSetting = "etcd-auth-token";
  Result<std::optional<JwtCodec>> codec = JwtCodec::FromSetting(config.etcd_auth_token);
  if (codec || !codec.error().context.starts_with(kSetting)) {
    return codec;
  }
  return InvalidConfig(config.NameOf(kSetting) + codec.error().context.substr(kSetting.size()));
}

// Gives each address of the list the port of `bound` in place of 0, and `scheme` if it has none.
std::string CompleteAddresses(const std::string& list, const std::string& bound,
                              const std::string& scheme = "") {
  std::string completed;
  for (const std::string& address : ListItems(list)) {
    completed += completed.empty() ? "" : ",";
    completed +=
        (ParseEndpoint(address).security == Endpoint::Security::kUnspecified ? scheme : "") +
        WithFormerPort(address, bound);
  }
  return completed;
}

DescriptorBudget DescriptorBudgetOf(const Config& config) {
  const std::size_t ports = 1 + (config.etcd_listen.empty() ? 0 : 1) +
                            (config.http_listen.empty() ? 0 : 1) +
                            SplitAddresses(config.etcd_metrics_listen).size();
  return {DescriptorLimit(), ports};
}

// The default limit per address follows the total, which must therefore be within reach.
Limits FitConnections(Limits limits, const DescriptorBudget& descriptors) {
  if (const std::size_t capacity = descriptors.port_capacity();
      capacity < static_cast<std::size_t>(limits.connections_max)) {
    limits.connections_max = static_cast<int>(capacity);
    Log(LogLevel::kWarning,
        "the open file limit restricts the connections of all ports together; raise it (ulimit -n)",
        {{"open_files", std::to_string(DescriptorLimit())},
         {"connections", std::to_string(capacity)}});
  }
  return limits;
}

// etcd's flags do not name this port, so a restart must not fail if another socket has taken it.
Result<std::unique_ptr<ClientListener>> BindNativePort(const Config& config,
                                                       const std::string& former) {
  auto listener = ClientListener::Bind(WithFormerPort(config.listen, former));
  return listener || !config.acts_as_etcd ? std::move(listener)
                                          : ClientListener::Bind(config.listen);
}

Result<std::unique_ptr<ClientListener>> BindEtcdPort(const Config& config,
                                                     const std::string& former) {
  auto listener =
      ClientListener::Bind(CompleteAddresses(config.etcd_listen, former), config.etcd_http_listen);
  const auto has_failed = [&listener](const std::string& url) {
    return !listener && listener.error().context.find(" " + ParseEndpoint(url).address + ":") !=
                            std::string::npos;
  };
  const bool is_for_http = std::ranges::any_of(ListItems(config.etcd_http_listen), has_failed);
  return ExplainBindError(config, is_for_http ? "etcd-http-listen" : "etcd-listen",
                          std::move(listener));
}

}  // namespace

// What the status pages report, besides the replica's status.
struct Server::Measurements {
  const Clock& clock;
  NodeTimings timings{};
  CallCounts counts{clock, timings};
  AccessLog access_log{clock};
  LatencyWindow latency_window{};
  ActivityTracker activity{};
};

// Identifies callers, for the guards of both APIs.
struct Server::Authentication {
  NodeKeys keys;
  std::optional<NodeProofs> proofs{};
  std::optional<ClusterLevel> level{};
  std::optional<AccessControl> control{};
};

// Each pool runs its remaining tasks when it is destroyed, and those may post to a pool above it.
struct Server::ThreadPools {
  // The replica's last callbacks post to the pools.
  ~ThreadPools() { replica.Stop(); }

  Replica& replica;
  WorkerPool copying{"firn-backup", 1};
  WorkerPool maintenance{"firn-maint", 1};
  WorkerPool measuring{"firn-usage", WorkerPool::OnDemand{1}};
  WorkerPool workers;
  std::optional<PasswordWorkers> passwords{};  // For the etcd API.
};

// The replica sends on the transport, which delivers to the replica until it is stopped.
Server::ConnectedReplica::~ConnectedReplica() {
  if (transport) {
    transport->Stop();
  }
}

Server::Server(const Config& config, Events events)
    : config_(config),
      events_(std::move(events)),
      clock_(scheduler_->clock()),
      started_(clock_.Now()),
      descriptors_(DescriptorBudgetOf(config)),
      streams_(clock_,
               {.count_max = config.limits.scans_max, .idle_max = config.limits.scan_idle_max}),
      measured_(new Measurements{.clock = clock_}),
      conditions_(clock_, config.data, DescriptorLimit) {}

// Ends what waits for the timers, because the ports wait for their calls.
Server::~Server() {
  stopping_.store(true);
  availability_.Drain();
  for (const TimerId timer : timers_) {
    scheduler_->Cancel(timer);
  }
  reconciler_.reset();
  if (status_watch_) {
    status_watch_->End();
  }
}

Result<std::unique_ptr<Server>> Server::Start(const Config& config, Events events) {
  if (!events.is_stopping) {
    events.is_stopping = [] { return false; };
  }
  std::unique_ptr<Server> node(new Server(config, std::move(events)));
  FIRN_TRY(node->Open());
  return node;
}

Result<void> Server::Open() {
  // Check before founding a cluster, which would persist after the mistake is corrected.
  FIRN_TRY(CheckTlsFiles(config_.tls));
  FIRN_TRY(CheckTlsFiles(config_.peer_tls));
  FIRN_TRY(CheckArchiveUrl(config_));
  FIRN_TRY_ASSIGN(const std::optional<JwtCodec> jwt, JwtCodecOf(config_));
  FIRN_TRY_ASSIGN(const ServerAddresses former, FormerAddresses(config_.data));
  FIRN_TRY_ASSIGN(auto listener,
                  ExplainBindError(config_, "listen", BindNativePort(config_, former.client)));
  addresses_.client = listener->address();
  const PortDescriptors native_descriptors = descriptors_.ForPort();
  listener->SetDescriptors(native_descriptors);
  std::unique_ptr<ClientListener> etcd_listener;
  if (!config_.etcd_listen.empty()) {
    FIRN_TRY_ASSIGN(etcd_listener, BindEtcdPort(config_, former.etcd));
    addresses_.etcd = etcd_listener->address();
  }
  FIRN_TRY_ASSIGN(metrics_ports_,
                  ExplainBindError(config_, "etcd-metrics-listen",
                                   MetricsPorts::Bind(SplitAddresses(config_.etcd_metrics_listen),
                                                      descriptors_)));
  StartObserver();
  FIRN_TRY(StartPages(WithFormerPort(config_.http_listen, former.http)));
  const NodeSetup setup = NodeSetupOf(config_, scheduler_);
  {
    const std::string peer_listen = CompleteAddresses(config_.peer_listen, former.peer);
    FIRN_TRY_ASSIGN(const BoundEndpoints reserved,
                    ExplainBindError(config_, "peer-listen", BoundEndpoints::Bind(peer_listen)));
    advertised_ = {.client = AdvertisedOr(config_.advertise, addresses_.client),
                   .peer = AdvertisedOr(config_.peer_advertise, reserved.address)};
    FIRN_TRY(BootstrapNode(setup, reserved.list, listener));
    if (!listener) {
      FIRN_TRY_ASSIGN(listener, ClientListener::Bind(addresses_.client));
      listener->SetDescriptors(native_descriptors);
    }
    FIRN_TRY(RecheckClaim({config_, *scheduler_, events_.is_stopping}, PeerConfigFor(reserved.list),
                          availability_));
    FIRN_TRY(StartReplica(setup, reserved.list));
  }
  PrepareServices(jwt);
  FIRN_TRY(StartFirn(std::move(listener)));
  StartTimers();
  SetStartupStatus("catching up with the other members");
  FIRN_TRY(FinishJoining(AsMember(), *node_.transport, events_.is_stopping));
  SetStartupStatus("publishing this member's addresses");
  PublishIfSoleVoter(AsMember(), advertised_, events_.is_stopping);
  FIRN_TRY(StartEtcd(std::move(etcd_listener)));
  if (start_kind() != StartKind::kRestarted) {
    AwaitPublication(AsMember());
  }
  SetStartupStatus("");
  observer_->Tick();
  FIRN_TRY(WriteAddressesFile(config_.data, addresses_));
  if (config_.learner) {  // Without JOIN, the reconciler does not request promotion.
    FIRN_TRY(DeleteJoinFile(config_.data));
  }
  reconciler_ = std::make_unique<MembershipReconciler>(AsMember(), *node_.transport, advertised_,
                                                       [this] { OnRemoved(); });
  return {};
}

// Status pages are served meanwhile, and so are RPCs if the node has to wait. Only a new member
// needs the name server.
Result<void> Server::BootstrapNode(const NodeSetup& setup, const std::string& peer_address,
                                   std::unique_ptr<ClientListener>& listener) {
  Config config = config_;
  if (const EtcdDirectory* etcd = config.etcd_directory.get()) {
    if (const auto self = etcd->members.find(etcd->self);
        config.keeps_peer_address && self != etcd->members.end()) {
      advertised_.peer = self->second.peer_address;
    }
  } else if (!config.discovery_srv.empty()) {
    if (const auto known = IdentifyNode(setup);
        !known && known.error().code == ErrorCode::kNotFound) {
      FIRN_TRY_ASSIGN(config, DiscoverInitialCluster(config_, advertised_.peer));
    }
  }
  const LocalNode local{config, *scheduler_, events_.is_stopping};
  FIRN_TRY_ASSIGN(bootstrap_,
                  Bootstrap({.local = local,
                             .node = setup,
                             .advertised = advertised_,
                             .peer_config = PeerConfigFor(peer_address),
                             .listener = listener,
                             .on_wait = [this](const auto& why) { SetStartupStatus(why); }}));
  keeps_peer_address_ = config_.keeps_peer_address && start_kind() == StartKind::kRestarted;
  return {};
}

void Server::SetStartupStatus(const std::string& why) {
  const MutexLock lock(startup_mutex_);
  startup_status_ = why;
}

std::string Server::StartupStatus() const {
  const MutexLock lock(startup_mutex_);
  return startup_status_;
}

LocalNode Server::AsMember() const {
  return {config_,
          *scheduler_,
          [this] { return stopping_.load(); },
          node_.replica.get(),
          &*auth_->proofs,
          node_.transport.get()};
}

// Client ports reload their certificates for each connection, so those are only checked here.
Result<void> Server::ReadCertificates() {
  if (const Result<void> fit = CheckTlsFiles(config_.tls); !fit) {
    return Error{fit.error().code,
                 fit.error().context + "; clients still get the previous certificate"};
  }
  return node_.transport->ReadCertificates();
}

PeerTransportConfig Server::PeerConfigFor(const std::string& peer_address) const {
  PeerTransportConfig peer_config;
  peer_config.identity = bootstrap_.identity;
  peer_config.listen = peer_address;
  peer_config.advertise = advertised_.peer;
  peer_config.advertises_membership = keeps_peer_address_;
  peer_config.tls = config_.peer_tls;
  peer_config.listens_in_plaintext = config_.peer_listen_plaintext;
  // Each open connection may cause an outgoing one.
  const std::size_t fifth = std::max<std::size_t>(descriptors_.for_peers() / 5, 4);
  peer_config.connections_max = std::min(peer_config.connections_max, 2 * fifth);
  peer_config.handshakes_max = std::min(peer_config.handshakes_max, fifth);
  peer_config.log = [](const std::string& line, bool is_refusal) {
    Log(is_refusal ? LogLevel::kWarning : LogLevel::kInfo, "peers", {{"what", line}});
  };
  return peer_config;
}

// Opening the store reads its sessions and leases, which may be in cold tables.
Result<std::unique_ptr<Replica>> Server::StartOnceReadable(const ReplicaSetup& setup) {
  constexpr milliseconds kRetryDelay{1'000};
  for (bool has_logged = false;; has_logged = true) {
    Result<std::unique_ptr<Replica>> replica = Replica::Start(setup);
    if (replica || replica.error().code != ErrorCode::kUnavailable || events_.is_stopping()) {
      return replica;
    }
    if (!has_logged) {
      Log(LogLevel::kWarning, "waiting for the archive", {{"why", replica.error().context}});
    }
    SetStartupStatus("waiting for the archive: " + replica.error().context);
    scheduler_->Pause(kRetryDelay);
  }
}

Result<void> Server::StartReplica(const NodeSetup& setup, const std::string& peer_address) {
  FIRN_TRY_ASSIGN(node_.transport, PeerTransport::Listen(PeerConfigFor(peer_address)));
  addresses_.peer = node_.transport->address();

  ReplicaSetup replica;
  replica.node = setup;
  replica.peers = node_.transport.get();
  replica.tick = config_.tick;
  replica.driver.election_ticks = config_.election_ticks;
  replica.driver.log_bytes_kept = config_.log_kept_bytes;
  replica.on_failure = events_.on_failure;
  replica.driver.timings = &measured_->timings.replica;
  FIRN_TRY(AddArchive(config_, bootstrap_.identity, replica.node));
  archive_ = replica.node.archive;
  FIRN_TRY_ASSIGN(node_.replica, StartOnceReadable(replica));
  if (!node_.replica->notice().empty()) {
    Log(LogLevel::kWarning, "log recovery", {{"what", node_.replica->notice()}});
  }
  const ReplicaStatus status = node_.replica->Status();
  if (const MemberStatus* self = FindMember(status, identity().node);
      keeps_peer_address_ && self != nullptr && !self->member.peer_address.empty()) {
    advertised_.peer = self->member.peer_address;
  }
  node_.transport->Start(
      {.receive = [this](
                      NodeId from, PeerMessageKind kind,
                      std::string bytes) { node_.replica->Receive(from, kind, std::move(bytes)); },
       .unreachable = [this](NodeId peer) { node_.replica->PeerUnreachable(peer); },
       .lost = [this](NodeId peer) { node_.replica->MessagesLost(peer); },
       .claimed = [this](const std::string& by) { OnClaim(by); },
       .call =
           std::bind_front(AnswerPeerCall, std::ref(*node_.replica), std::cref(*node_.transport),
                           PeerReplyExtras{bootstrap_.origin, observer_->SummarySource()})});
  return {};
}

// Creates what the services of both APIs share.
void Server::PrepareServices(const std::optional<JwtCodec>& jwt) {
  const std::size_t workers_min =
      config_.archive.local_bytes != 0 ? kWorkersMinWithColdTables : kWorkersMin;
  const std::size_t worker_count =
      config_.workers != 0 ? config_.workers : std::max(workers_min, std::size_t{2} * UsableCpus());
  pools_.reset(new ThreadPools{.replica = *node_.replica,
                               .workers = WorkerPool("firn-worker", worker_count)});
  status_watch_.emplace(*node_.replica, clock_);
  auth_.reset(new Authentication{
      .keys = NodeKeys(NodeKeys::ClusterOf(*node_.replica, *scheduler_), config_.data, clock_)});
  auth_->proofs.emplace(auth_->keys, identity(), config_.peer_tls, clock_);
  auth_->level.emplace(ClusterLevel::Setup{.replica = *node_.replica,
                                           .scheduler = *scheduler_,
                                           .clock = clock_,
                                           .workers = pools_->workers,
                                           .ask = std::bind_front(ProbeLevel, AsMember()),
                                           .is_stopping = [this] { return stopping_.load(); },
                                           .serves_etcd = !config_.etcd_listen.empty()});
  auth_->control.emplace(*node_.replica, auth_->keys, *auth_->level,
                         AccessControl::TokenOptions{clock_, jwt, config_.etcd_token_ttl});
}

AccessGuard::Setup Server::GuardSetup() const {
  return {.replica = *node_.replica,
          .control = *auth_->control,
          .proofs = *auth_->proofs,
          .workers = pools_->workers,
          .level = *auth_->level,
          .log = measured_->access_log};
}

std::string Server::EtcdUrls() const {
  return CompleteAddresses(
      config_.etcd_advertise.empty() ? config_.etcd_listen : config_.etcd_advertise,
      addresses_.etcd, config_.tls.is_on() ? "https://" : "http://");
}

Result<void> Server::StartFirn(std::unique_ptr<ClientListener> listener) {
  const NodeFacts facts{.version = FIRN_VERSION,
                        .durability = DurabilityName(),
                        .peer_address = advertised_.peer,
                        .started = started_,
                        .etcd_urls = ListItems(addresses_.etcd.empty() ? "" : EtcdUrls()),
                        .archive = archive_};
  firn_services_ =
      std::make_unique<FirnServices>(FirnServices::Setup{.replica = *node_.replica,
                                                         .peers = *node_.transport,
                                                         .clock = clock_,
                                                         .limits = config_.limits,
                                                         .availability = availability_,
                                                         .status_watch = *status_watch_,
                                                         .level = *auth_->level,
                                                         .guard = GuardSetup(),
                                                         .workers = pools_->workers,
                                                         .maintenance = pools_->maintenance,
                                                         .copying = pools_->copying,
                                                         .measuring = pools_->measuring,
                                                         .streams = streams_,
                                                         .counts = measured_->counts,
                                                         .timings = measured_->timings,
                                                         .past = measured_->latency_window,
                                                         .facts = facts});
  MethodMap methods;
  firn_services_->table().AddTo(methods);
  FIRN_TRY_ASSIGN(port_, ClientPort::Create(
                             {.listener = std::move(listener),
                              .server = RpcOptionsOf(config_, clock_, budget_, std::move(methods)),
                              .reflection = config_.reflection}));
  port_->Listen(FitConnections(config_.limits, descriptors_));
  return {};
}

void Server::StartTimers() {
  PollStatus();
  timers_.push_back(scheduler_->Every(kStatusInterval, [this] { PollStatus(); }));
  timers_.push_back(scheduler_->Every(MemberSurvey::kInterval, [this] { observer_->Tick(); }));
  timers_.push_back(scheduler_->Every(LatencyWindow::kStep, [this] {
    measured_->activity.Note(ActivityTotals());
    measured_->latency_window.Note(
        Measure(measured_->timings, node_.replica->engine()->GetStatistics()));
  }));
  if (config_.acts_as_etcd) {  // Its operators renew certificates without sending a signal.
    timers_.push_back(scheduler_->Every(kPeerCertificateInterval, [this] {
      if (const Result<void> read = node_.transport->ReadCertificates(); !read) {
        Log(LogLevel::kWarning, "failed to reload certificates", {{"why", read.error().context}});
      }
    }));
  }
  timers_.push_back(scheduler_->Every(kSweepInterval, [this] {
    firn_services_->Sweep();
    streams_.Sweep();
    measured_->access_log.ReportOmitted();
    if (node_.replica->cluster_level() >= kLevelOfPings) {
      node_.transport->Ping();
    }
  }));
}

void Server::CreateEtcdServices(std::size_t password_threads) {
  hub_ = NewWatchHub(*node_.replica, scheduler_, config_.etcd_progress);
  pools_->passwords.emplace(clock_, password_threads);
  etcd_services_ = std::make_unique<EtcdServices>(
      EtcdServices::Setup{.replica = *node_.replica,
                          .peers = *node_.transport,
                          .clock = clock_,
                          .limits = config_.limits,
                          .availability = availability_,
                          .status_watch = *status_watch_,
                          .level = *auth_->level,
                          .guard = GuardSetup(),
                          .workers = pools_->workers,
                          .copying = pools_->copying,
                          .passwords = *pools_->passwords,
                          .hub = *hub_,
                          .streams = streams_,
                          .counts = measured_->counts,
                          .measurements = measured_->timings.replica.etcd,
                          .directory = config_.data,
                          .seed = EntropySeed(),
                          .change_at_leader = std::bind_front(ChangeAtLeader, AsMember())});
}

Result<void> Server::StartEtcd(std::unique_ptr<ClientListener> listener) {
  if (!listener) {
    return {};
  }
  listener->SetDescriptors(descriptors_.ForPortWithSpares());
  const RpcServer::Options options = RpcOptionsOf(config_, clock_, budget_, {});
  CreateEtcdServices(options.loops);
  const auto render_metrics = [this] {
    return RenderMetrics(Report()) + etcd_services_->RenderMetrics();
  };
  FIRN_TRY_ASSIGN(
      etcd_,
      EtcdApi::Start({.services = *etcd_services_,
                      .replica = *node_.replica,
                      .limits = config_.limits,
                      .availability = availability_,
                      .hub = *hub_,
                      .passwords = *pools_->passwords,
                      .directory = config_.data,
                      .scheduler = scheduler_,
                      .listener = std::move(listener),
                      .name = config_.name.empty() ? "node" + std::to_string(identity().node.value)
                                                   : config_.name,
                      .client_url = EtcdUrls(),
                      .serves_json = config_.etcd_gateway,
                      .streams_max = config_.etcd_streams_max,
                      .server = options,
                      .retention = config_.etcd_retention,
                      .render_metrics = render_metrics}));
  FIRN_TRY(metrics_ports_->Start(etcd_->monitor(), options));
  published_etcd_ = etcd_.get();
  PollStatus();
  return {};
}

void Server::StartObserver() {
  ClusterObserver::Setup setup{
      .clock = clock_, .report = [this] { return ReportWithoutTables(); }, .ask = nullptr};
  if (!config_.http_listen.empty()) {
    setup.ask = [this](const MemberStatus& member) { return SurveyMember(AsMember(), member); };
  }
  observer_ = std::make_unique<ClusterObserver>(setup);
}

Result<Access> Server::IdentifyViewer(const Credentials& caller) const {
  if (node_.replica->Status().is_catching_up) {
    return Error{ErrorCode::kUnavailable, "the node is catching up with its cluster"};
  }
  return auth_->control->Identify(caller);
}

std::function<HttpResponse(const HttpRequest&)> Server::KeysPageHandler() const {
  const auto measure = [this](const SpaceQuery& query) {
    return MeasureSpace(*node_.replica->engine(), query);
  };
  return std::bind_front(&KeysPage::Respond,
                         std::make_shared<KeysPage>(KeysPage::Setup{
                             .clock = clock_,
                             .port = PortProtectionOf(config_),
                             .is_open = [this] { return StartupStatus().empty(); },
                             .levels = [this] { return node_.replica->engine()->Levels(); },
                             .measure = measure,
                             .identify = std::bind_front(&Server::IdentifyViewer, this),
                             .log = measured_->access_log}));
}

Result<void> Server::StartPages(const std::string& listen) {
  if (listen.empty()) {
    return {};
  }
  FIRN_TRY_ASSIGN(auto listener,
                  ExplainBindError(config_, "http-listen", ClientListener::Bind(listen)));
  listener->SetDescriptors(descriptors_.ForPortWithSpares());
  // Probes and anonymous browsers have no certificate.
  const bool asks_for_certificate = config_.client_certificates != ClientCertificates::kIgnored;
  FIRN_TRY_ASSIGN(http_,
                  NodePages::Start({.listener = std::move(listener),
                                    .clock = clock_,
                                    .report = [this] { return Report(); },
                                    .cluster = [this] { return observer_->Report(); },
                                    .keys = KeysPageHandler(),
                                    .tls = HasTlsEndpoint(listen) ? config_.tls : TlsFiles(),
                                    .client_certificates = asks_for_certificate
                                                               ? ClientCertificates::kOptional
                                                               : ClientCertificates::kIgnored}));
  addresses_.http = http_->address();
  return {};
}

ActivitySample Server::ActivityTotals() const {
  ActivitySample totals =
      SampleActivity(clock_.Now() - started_, measured_->counts.ByGroup(),
                     measured_->timings.replica, node_.replica->engine()->GetStatistics());
  const ProcessUsage process = ReadProcessUsage().value_or(ProcessUsage());
  totals.cpu_time = process.cpu_time;
  totals.resident_bytes = process.resident_bytes;
  totals.ended_at = clock_.UnixNow();
  return totals;
}

NodeReport Server::Report() const {
  NodeReport report = ReportWithoutTables();
  if (report.startup_status.empty()) {
    const std::shared_ptr<Engine> engine = node_.replica->engine();
    report.levels = engine->Levels();
    report.blob_files = engine->BlobFiles();
  }
  return report;
}

NodeReport Server::ReportWithoutTables() const {
  if (std::string why = StartupStatus(); !why.empty()) {
    return {
        .version = FIRN_VERSION, .durability = DurabilityName(), .startup_status = std::move(why)};
  }
  const std::shared_ptr<Engine> engine = node_.replica->engine();
  const ClientListener::Statistics connections = port_->listener().GetStatistics();
  const Measured times = Measure(measured_->timings, engine->GetStatistics());
  ReplicaStatus replica = node_.replica->Status();
  replica.needs_space = IsDiskFull(replica);
  std::vector<std::string> causes =
      DiagnoseLatency(measured_->latency_window.Since(times), LatencyWindow::kLength, replica);
  if (RanOutOfDescriptorsRecently()) {
    causes.emplace_back(kDescriptorShortage);
  }
  return {.version = FIRN_VERSION,
          .durability = DurabilityName(),
          .name = config_.name,
          .page_url = PageUrl(config_, addresses_.http, advertised_.client),
          .identity = identity(),
          .uptime = std::chrono::duration_cast<std::chrono::seconds>(clock_.Now() - started_),
          .is_draining = stopping_.load(),
          .claimed_by = availability_.claimed_by(),
          .was_removed = availability_.was_removed(),
          .replica = std::move(replica),
          .cluster_level = node_.replica->cluster_level(),
          .store = engine.get(),
          .alarms = node_.replica->etcd().state.alarms,
          .engine = engine->GetStatistics(),
          .disk = DiskUsageOf(config_.data),
          .archive = archive_ ? std::optional(archive_->StatusOf(*engine)) : std::nullopt,
          .activity = measured_->activity.Get(ActivityTotals()),
          .peers = node_.transport->Statistics(),
          .rpc = {.calls = measured_->counts.All(),
                  .connections_accepted = connections.accepted,
                  .connections_refused = connections.refused,
                  .access = measured_->access_log.counters()},
          .times = times,
          .slow_because = std::move(causes)};
}

// A multi-node cluster ignores claims.
void Server::OnClaim(const std::string& by) {
  if (node_.replica->Status().members.size() == 1) {
    RecordClaim(config_, by, availability_);
  }
}

// etcd clients stick to a node as long as it accepts connections, and would hang here.
void Server::OnRemoved() {
  availability_.NoteRemoved();
  const MutexLock lock(etcd_shutdown_mutex_);
  if (etcd_) {
    etcd_->StopAccepting();
    etcd_->Shutdown(kStreamShutdownGrace);
  }
  events_.on_removed();
}

void Server::PollStatus() {
  const MutexLock lock(poll_mutex_);
  const ReplicaStatus status = node_.replica->Status();
  measured_->activity.NoteMembers(status, clock_.Now(), config_.tick, [this](NodeId id) {
    return id == identity().node || node_.transport->ReachOf(id).has_incoming;
  });
  const bool serves = !stopping_.load() && availability_.is_open() &&
                      status.raft.leader.value != 0 && !status.failure && !status.is_catching_up &&
                      !status.is_apply_stuck;
  if (health_ != serves) {
    health_ = serves;
    port_->health().SetServing(serves);
  }
  if (EtcdApi* etcd = published_etcd_) {
    etcd->Poll(serves);
    if (etcd->is_published() && !std::exchange(is_etcd_ready_, true)) {
      events_.on_etcd_ready();
    }
  }
  conditions_.Note(status);
  status_watch_->Poll();
  auth_->level->MaybeRaiseInBackground();
}

void Server::StepDown() {
  const ReplicaStatus status = node_.replica->Status();
  const NodeId self = identity().node;
  const bool has_successor = std::ranges::any_of(status.members, [&](const MemberStatus& member) {
    return member.id != self && !member.is_learner && member.is_active;
  });
  if (status.raft.role != RaftRole::kLeader || !IsVoter(status, self) || !has_successor) {
    return;
  }
  const bool has_moved = status_watch_->WaitFor(
      *scheduler_, [this] { node_.replica->TransferLeadership({}); },
      [self](const ReplicaStatus& now) {
        return now.raft.leader != self && now.raft.leader.value != 0;
      },
      kStepDownTimeout);
  Log(has_moved ? LogLevel::kInfo : LogLevel::kWarning,
      has_moved ? "leadership transferred" : "leadership transfer timed out");
}

// Waits for calls, not for connections, which idle clients keep open. A requested compaction may
// take minutes; closing the store ends it.
void Server::AwaitCalls() {
  const std::chrono::nanoseconds limit = clock_.Now() + config_.drain;
  while (measured_->counts.in_flight() > 0 && clock_.Now() < limit) {
    scheduler_->Pause(kPollInterval);
  }
  if (measured_->counts.in_flight() > 0) {
    Log(LogLevel::kWarning, "drain timed out: in-flight calls are cut short",
        {{"under_way", std::to_string(measured_->counts.in_flight())}});
    node_.replica->GiveUpWaiting();
    static_cast<void>(node_.replica->engine()->Flush());
    static_cast<void>(node_.replica->engine()->Close());
  }
}

Result<void> Server::Drain() {
  stopping_.store(true);
  port_->health().SetServing(false);
  port_->listener().Stop();
  if (etcd_) {
    const MutexLock lock(etcd_shutdown_mutex_);
    etcd_->StopAccepting();
  }
  StepDown();
  availability_.Drain();
  firn_services_->DropPins();
  if (etcd_) {
    const MutexLock lock(etcd_shutdown_mutex_);
    etcd_->Shutdown(kStreamShutdownGrace);
  }
  port_->server().BeginDrain();
  AwaitCalls();
  port_->server().Shutdown(kShutdownGrace);
  const Result<FlushResult> flushed = node_.replica->engine()->Flush();
  if (!flushed && flushed.error().code != ErrorCode::kClosed) {
    return flushed.error();
  }
  return {};
}

}  // namespace firn::server
