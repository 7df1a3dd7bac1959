// SPDX-License-Identifier: Apache-2.0
//
// Order matters. Startup binds the ports first, to fail early if one is in use. It then starts the
// status pages, which report progress, and the replica before the services.
#include "server/server.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/list_items.h"
#include "base/mutex.h"
#include "base/random.h"
#include "cluster/addresses_file.h"
#include "cluster/member/blocking_replica.h"
#include "cluster/member/status_queries.h"
#include "cluster/node_membership.h"
#include "cluster/peer_port.h"
#include "cluster/takeover/etcd_directory.h"
#include "db/engine.h"
#include "env/thread_scheduler.h"
#include "etcd/watch_hub.h"
#include "net/local_callers.h"
#include "net/log.h"
#include "peer/peer_transport.h"
#include "replica/archive/member_archive.h"
#include "replica/node/node_directory.h"
#include "replica/replica.h"
#include "replica/replica_setup.h"
#include "replica/types/command.h"
#include "replica/types/lanes.h"
#include "replica/types/member_addresses.h"
#include "server/archive_opener.h"
#include "server/bound_ports.h"
#include "server/component_settings.h"
#include "server/config/config_validation.h"
#include "server/etcd/etcd_api.h"
#include "server/etcd/etcd_services.h"
#include "server/firn/firn_services.h"
#include "server/health_monitor.h"
#include "server/member/lanes.h"
#include "server/node_certificates.h"
#include "server/node_reporter.h"
#include "server/page_addresses.h"
#include "server/pre_join_service.h"
#include "server/rpc_options.h"
#include "server/service/api_runtime.h"
#include "server/service/client_port.h"
#include "server/service/relay_port.h"
#include "server/status/metrics_page.h"
#include "server/sweeper.h"

namespace firn::server {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds kStepDownTimeout{2'000};
constexpr milliseconds kMemberRowTimeout{3'000};
constexpr milliseconds kLevelTimeout{3'000};
constexpr milliseconds kPollInterval{5};
// Grace period for clients to read the last responses and notice the shutdown.
constexpr milliseconds kShutdownGrace{250};
constexpr milliseconds kStreamShutdownGrace{1'000};

class RunningServer final : public Server {
 public:
  RunningServer(Config config, Events events, const Clock* clock)
      : config_(std::move(config)),
        events_(std::move(events)),
        clock_(clock != nullptr ? *clock : scheduler_->clock()) {}
  ~RunningServer() override;

  Result<void> Open();

  const Identity& identity() const override { return bootstrap_.identity; }
  cluster::StartKind start_kind() const override { return bootstrap_.start_kind; }
  const cluster::ServerAddresses& addresses() const override { return addresses_; }
  Result<void> ReadCertificates() override { return certificates_.Reload(); }
  Result<void> Drain() override;

 private:
  Result<void> OpenLocalCallers();
  void SetTrustRule(net::ClientListener& listener) const;
  Result<void> StartMember(BoundPorts& ports);
  Result<void> BootstrapNode(const NodeSetup& setup, const std::string& peer_address,
                             std::unique_ptr<net::ClientListener>& listener);
  MemberArchive::BlankStartRule BlankStartOnceLed() const;
  Result<std::unique_ptr<Replica>> StartOnceReadable(const ReplicaSetup& setup);
  Result<void> StartReplica(const NodeSetup& setup, const std::string& peer_address);
  void StartPeers();
  void CreateRuntime(const std::optional<JwtCodec>& jwt);
  void CreateEtcdServices();
  Result<void> StartFirn(std::unique_ptr<net::ClientListener> listener);
  void StartMonitors();
  Result<void> StartEtcd(std::unique_ptr<net::ClientListener> listener);
  PeerTransportConfig PeerConfigFor(const std::string& peer_address) const;
  rpc::RpcServer::Options RpcOptions() {
    rpc::RpcServer::Options options = RpcOptionsOf(config_, *scheduler_, clock_, budget_);
    options.tls = certificates_.for_clients();
    return options;
  }
  void AwaitNewestLevel();
  void AwaitMemberRow();
  void OnProgress(const cluster::Progress& progress);
  void OnRemoved();
  void OnReleased() const;
  void StepDown();
  void AwaitCalls();
  void MarkTime();

  const Config config_;
  CheckedArchive checked_archive_{config_};
  const Events events_;
  const std::shared_ptr<Scheduler> scheduler_ =
      MakeThreadScheduler(config_.engine.background_threads);
  const Clock& clock_;
  NodeCertificates certificates_{config_, *scheduler_};
  const cluster::ClusterSettings cluster_ = ClusterSettingsOf(config_, certificates_);
  const net::DescriptorBudget descriptors_ = DescriptorBudgetOf(config_);
  std::shared_ptr<const net::LocalCallers> local_callers_;  // Null if everybody is trusted.
  cluster::Progress bootstrap_;
  std::shared_ptr<const MemberArchive> archive_;  // May be null.
  cluster::ServerAddresses addresses_;
  cluster::AdvertisedAddresses advertised_;
  bool keeps_peer_address_ = false;  // See Config.
  Mutex etcd_shutdown_mutex_;        // Serializes shutdown of the etcd API.
  Availability availability_;
  rpc::RequestBudget budget_{config_.limits.RequestBudgetBytes()};
  NodeMeasurements measured_{.clock = clock_};

  // Startup fills these in as it proceeds. The replica's last callbacks use the first three.
  std::unique_ptr<ApiRuntime> runtime_;
  std::unique_ptr<EtcdServices> etcd_services_;
  std::unique_ptr<PeerTransport> transport_;
  std::unique_ptr<Replica> replica_;
  std::unique_ptr<RelayPort> relay_;
  std::unique_ptr<cluster::NodeMembership> membership_;
  std::unique_ptr<etcd::WatchHub> hub_;
  std::unique_ptr<FirnServices> firn_services_;
  std::unique_ptr<ClientPort> port_;
  std::unique_ptr<NodeReporter> reporter_;
  std::unique_ptr<EtcdApi> etcd_;  // Null unless enabled.
  std::unique_ptr<MetricsPorts> metrics_ports_;
  std::unique_ptr<HealthMonitor> health_;
  std::unique_ptr<Sweeper> sweeper_;
};

RunningServer::~RunningServer() {
  availability_.NoteStopping();
  availability_.Drain();
  if (membership_) {
    membership_->Stop();
  }
  sweeper_.reset();
  health_.reset();
  if (relay_) {
    relay_->Stop();
  }
  if (etcd_services_) {
    etcd_services_->passwords().Stop();
  }
  // Each port waits for its calls. The etcd ports use the reporter, which uses port_.
  metrics_ports_.reset();
  etcd_.reset();
  reporter_.reset();
  port_.reset();
  if (runtime_) {
    hub_->Stop();
    replica_->Stop();
    relay_->AwaitServedCalls();
    etcd_services_->passwords().Drain();
    runtime_->DrainLanes();
  }
  // These pin the replica's store.
  firn_services_.reset();
  hub_.reset();
  if (transport_) {  // It delivers to the replica until it is stopped.
    transport_->Stop();
  }
}

Result<void> RunningServer::Open() {
  // Check before founding a cluster, which would persist after the mistake is corrected.
  FIRN_TRY(certificates_.Load());
  FIRN_TRY(OpenLocalCallers());
  FIRN_TRY(CheckArchiveSettings(checked_archive_, NodeSetupOf(config_, scheduler_)));
  FIRN_TRY_ASSIGN(const std::optional<JwtCodec> jwt, JwtCodecOf(config_));
  // A running node must not depend on a new thread, which the system may refuse.
  FIRN_TRY(scheduler_->Start(std::array{
      kStatusLane, kSampleLane, kSweepLane, kReplicaLane, kApplyLane, kPrefetchLane, kHistoryLane,
      kRaftLogLane, kLogFilesLane, kLogSyncLane, kWholeStoreLane, etcd::WatchHub::kFeedLane,
      etcd::WatchHub::kFetchLane, etcd::WatchHub::kCatchUpLane}));
  certificates_.StartPolling();
  FIRN_TRY_ASSIGN(BoundPorts ports, BindPorts(config_, descriptors_));
  addresses_ = ports.addresses;
  metrics_ports_ = std::move(ports.metrics);
  reporter_ = std::make_unique<NodeReporter>(config_, *scheduler_, availability_, measured_);
  if (ports.http) {
    SetTrustRule(*ports.http);
    FIRN_TRY(reporter_->StartPages(std::move(ports.http), certificates_.for_clients()));
  }
  FIRN_TRY(StartMember(ports));
  CreateRuntime(jwt);
  CreateEtcdServices();
  FIRN_TRY(StartFirn(std::move(ports.client)));
  StartMonitors();
  FIRN_TRY(membership_->Start(runtime_->proofs));
  AwaitNewestLevel();
  FIRN_TRY(StartEtcd(std::move(ports.etcd)));
  if (start_kind() != cluster::StartKind::kRestarted && cluster_.uses_peer_urls() && etcd_) {
    AwaitMemberRow();
  }
  availability_.SetStartupStatus("");
  reporter_->observer().Tick();
  FIRN_TRY(cluster::WriteAddressesFile(config_.data, addresses_));
  membership_->WhenRemoved([this] { OnRemoved(); }, [this] { OnReleased(); });
  return {};
}

Result<void> RunningServer::OpenLocalCallers() {
  if (config_.insecure) {
    return {};
  }
  FIRN_TRY_ASSIGN(local_callers_, net::LocalCallers::Open());
  if (!local_callers_->are_named()) {
    net::Log(net::LogLevel::kWarning,
             "this kernel does not name the users of sockets (sock_diag), so every user of this "
             "machine counts as the node's own");
  }
  return {};
}

void RunningServer::SetTrustRule(net::ClientListener& listener) const {
  listener.SetTrustRule([local = local_callers_](int connection) {
    return local == nullptr ? net::Trust::kGranted : local->TrustIn(local->Identify(connection));
  });
}

Result<void> RunningServer::StartMember(BoundPorts& ports) {
  const NodeSetup setup = NodeSetupOf(config_, scheduler_);
  const net::BoundEndpoints reserved = std::move(ports.peer);
  advertised_ = {.client = cluster::AdvertisedOr(config_.advertise, addresses_.client),
                 .peer = cluster::AdvertisedOr(config_.peer_advertise, reserved.address)};
  FIRN_TRY(BootstrapNode(setup, reserved.list, ports.client));
  if (!ports.client) {
    FIRN_TRY_ASSIGN(ports.client, BindClientPort(config_, addresses_.client));
    ports.client->SetDescriptors(ports.client_descriptors);
  }
  return StartReplica(setup, reserved.list);
}

// Status pages are served meanwhile, and so are RPCs if the node has to wait, which consumes
// `listener`.
Result<void> RunningServer::BootstrapNode(const NodeSetup& setup, const std::string& peer_address,
                                          std::unique_ptr<net::ClientListener>& listener) {
  if (const cluster::EtcdDirectory* etcd = cluster_.etcd_directory.get()) {
    if (const auto self = etcd->members.find(etcd->self);
        config_.keeps_peer_address && self != etcd->members.end()) {
      advertised_.peer = self->second.peer_address;
    }
  }
  WaitingNode waiting;
  std::unique_ptr<ClientPort> pre_join_port;
  const auto serve_probes = [&](const cluster::PeerReply& reply,
                                const std::string& why) -> Result<void> {
    waiting.Set({reply, why});
    if (!pre_join_port) {
      FIRN_TRY_ASSIGN(pre_join_port,
                      ServePreJoin(config_, RpcOptions(), std::move(listener), waiting));
    }
    return {};
  };
  membership_ = std::make_unique<cluster::NodeMembership>(cluster::NodeMembership::Setup{
      .config = cluster_,
      .node = setup,
      .advertised = advertised_,
      .peer_config = PeerConfigFor(peer_address),
      .is_stopping = events_.is_stopping,
      .on_progress = [this](const cluster::Progress& progress) { OnProgress(progress); },
      .serve_probes = serve_probes});
  FIRN_TRY_ASSIGN(bootstrap_, membership_->Bootstrap());
  keeps_peer_address_ =
      config_.keeps_peer_address && start_kind() == cluster::StartKind::kRestarted;
  return {};
}

PeerTransportConfig RunningServer::PeerConfigFor(const std::string& peer_address) const {
  PeerTransportConfig peer_config = PeerConfigOf(config_, descriptors_);
  peer_config.tls = certificates_.for_peers();
  peer_config.local_callers = local_callers_;
  peer_config.identity = bootstrap_.identity;
  peer_config.scheduler = scheduler_;
  peer_config.listen = peer_address;
  peer_config.advertise = advertised_.peer;
  peer_config.advertises_membership = keeps_peer_address_;
  return peer_config;
}

// A blank member never looks at its objects again. So it becomes one only if a majority runs
// without it, and can send it a snapshot.
MemberArchive::BlankStartRule RunningServer::BlankStartOnceLed() const {
  const auto leads = [this](const auto& member) {
    if (member.first == bootstrap_.identity.node || events_.is_stopping()) {
      return false;
    }
    const std::atomic<bool> is_cancelled = false;
    const Result<cluster::PeerReply> view = cluster::CallPeerPort(
        cluster_, {.addresses = cluster::PeerAddressesOf(member.second)}, {}, is_cancelled);
    return view && view->cluster == bootstrap_.identity.cluster && view->node == member.first &&
           view->leader == view->node;
  };
  return
      [this, leads, due = clock_.Now() + kLostObjectPatience](const ReplicaState& state) mutable {
        if (clock_.Now() < due || state.members.size() < 2) {
          return false;
        }
        const bool is_led = std::ranges::any_of(state.members, leads);
        due = clock_.Now() + kLostObjectPatience;
        if (!is_led) {
          net::Log(net::LogLevel::kWarning, "a cold table is lost, and no other member leads",
                   {{"advice", "put its object back, or start a majority of the other members"}});
        }
        return is_led;
      };
}

// Opening the store reads its sessions and leases, which may be in cold tables.
Result<std::unique_ptr<Replica>> RunningServer::StartOnceReadable(const ReplicaSetup& setup) {
  constexpr milliseconds kRetryDelay{1'000};
  for (bool has_logged = false;; has_logged = true) {
    Result<std::unique_ptr<Replica>> replica = Replica::Start(setup);
    if (replica || replica.error().code != ErrorCode::kUnavailable || events_.is_stopping()) {
      return replica;
    }
    if (!has_logged) {
      net::Log(net::LogLevel::kWarning, "waiting for the archive",
               {{"why", replica.error().context}});
    }
    availability_.SetStartupStatus("waiting for the archive: the node's log says why");
    scheduler_->Pause(kRetryDelay);
  }
}

Result<void> RunningServer::StartReplica(const NodeSetup& setup, const std::string& peer_address) {
  FIRN_TRY_ASSIGN(transport_, PeerTransport::Listen(PeerConfigFor(peer_address)));
  addresses_.peer = transport_->address();

  ReplicaSetup replica;
  replica.node = setup;
  replica.peers = transport_.get();
  replica.tick = config_.tick;
  replica.driver.election_ticks = config_.election_ticks;
  replica.driver.leader_lease = config_.leader_lease;
  replica.driver.needs_prompt_commits = !config_.etcd_listen.empty();
  replica.driver.log_bytes_kept = config_.log_kept_bytes;
  replica.on_failure = events_.on_failure;
  replica.driver.timings = &measured_.timings.replica;
  FIRN_TRY(AddArchive(
      checked_archive_, bootstrap_.identity, [this] { return availability_.is_stopping(); },
      BlankStartOnceLed(), replica.node));
  archive_ = replica.node.archive;
  if (archive_ != nullptr && start_kind() == cluster::StartKind::kFounded) {
    WarnOfFormerCluster(config_, identity());
  }
  FIRN_TRY_ASSIGN(replica_, StartOnceReadable(replica));
  if (!replica_->notice().empty()) {
    net::Log(net::LogLevel::kWarning, "log recovery", {{"what", replica_->notice()}});
  }
  const ReplicaStatus status = replica_->Status();
  if (IsLocalServer(config_) && status.members.size() > 1) {
    return InvalidConfig(SpellSettings(
        config_, "set {listen} to host:port: the other members cannot reach a Unix socket"));
  }
  if (const MemberStatus* self = cluster::FindMember(status, identity().node);
      keeps_peer_address_ && self != nullptr && !self->member.peer_address.empty()) {
    advertised_.peer = self->member.peer_address;
  }
  membership_->Attach(*replica_, *transport_, advertised_.peer);
  StartPeers();
  return {};
}

void RunningServer::StartPeers() {
  // A member may be connected before this node has applied the entry that adds it.
  const auto is_peer = [this](NodeId node) {
    return transport_->ReachOf(node).is_connected() ||
           cluster::FindMember(replica_->Status(), node) != nullptr;
  };
  relay_ = std::make_unique<RelayPort>(
      RelayPort::Setup{.scheduler = *scheduler_,
                       .budget = budget_,
                       .send = [this](const PeerMessage& message) { transport_->Send(message); },
                       .is_peer = is_peer});
  const auto receive = [this](NodeId from, PeerMessageKind kind, std::string bytes) {
    kind == PeerMessageKind::kRelay ? relay_->Receive(from, std::move(bytes))
                                    : replica_->Receive(from, kind, std::move(bytes));
  };
  const auto unreachable = [this](NodeId peer) {
    replica_->PeerUnreachable(peer);
    relay_->NoteUnreachable(peer);
  };
  transport_->Start(
      {.receive = receive,
       .unreachable = unreachable,
       .lost = [this](NodeId peer) { replica_->MessagesLost(peer); },
       .progressed = [this](NodeId peer) { replica_->LinkProgressed(peer); },
       .claimed = [this](const MemberClaim& claim) { membership_->runner().NoteClaim(claim); },
       .unregistered = std::bind_front(&cluster::MembershipRunner::NoteUnregisteredDialler,
                                       &membership_->runner()),
       .call = std::bind_front(cluster::AnswerPeerCall, std::ref(membership_->runner()),
                               reporter_->observer().SummarySource())});
}

void RunningServer::CreateRuntime(const std::optional<JwtCodec>& jwt) {
  const ServedNode node{.replica = *replica_,
                        .peers = *transport_,
                        .relay = *relay_,
                        .scheduler = *scheduler_,
                        .clock = clock_,
                        .limits = config_.limits,
                        .availability = availability_,
                        .measured = measured_,
                        .directory = config_.data};
  const bool has_peer_ca = !config_.peer_tls.authority.empty();
  runtime_ = std::make_unique<ApiRuntime>(
      node, ApiRuntime::Options{.worker_threads = WorkerThreadsOf(config_),
                                .peer_tls = certificates_.for_peers(),
                                .tokens = {.clock = clock_,
                                           .jwt = jwt,
                                           .ttl = config_.etcd_token_ttl,
                                           .refuses_endless_tokens = config_.refuses_endless_tokens,
                                           .acts_as_etcd = config_.acts_as_etcd,
                                           .has_peer_ca = has_peer_ca},
                                .has_archive = archive_ != nullptr,
                                .on_key_mark = [this] { membership_->runner().NoteKeyMark(); }});
}

// A node without an etcd port needs them too, for logins on its client port.
void RunningServer::CreateEtcdServices() {
  hub_ = NewWatchHub(*replica_, scheduler_, config_.etcd_progress);
  etcd_services_ = std::make_unique<EtcdServices>(
      *runtime_,
      EtcdServices::Setup{.hub = *hub_,
                          .password_threads = RpcOptions().tls_threads,
                          .seed = EntropySeed(),
                          .change_at_leader = std::bind_front(
                              &cluster::NodeMembership::ChangeAtLeader, membership_.get())});
}

Result<void> RunningServer::StartFirn(std::unique_ptr<net::ClientListener> listener) {
  const NodeFacts facts{
      .version = FIRN_VERSION,
      .durability = DurabilityName(config_),
      .peer_address = advertised_.peer,
      .started = reporter_->started(),
      .etcd_urls = ListItems(addresses_.etcd.empty() ? "" : EtcdUrlsOf(config_, addresses_)),
      .loopback_etcd_urls = LoopbackEtcdUrlsOf(config_, addresses_),
      .archive = archive_,
      .problems = reporter_->ProblemSource()};
  firn_services_ = std::make_unique<FirnServices>(*runtime_, membership_->runner(), facts);
  SetTrustRule(*listener);
  rpc::RpcServer::Options options = RpcOptions();
  firn_services_->table().AddTo(options.session.methods);
  RefuseOtherClusters(runtime_->replica.identity().cluster,
                      std::bind_front(&Replica::origin, &runtime_->replica), options.session);
  FIRN_TRY_ASSIGN(port_, ClientPort::Create({.listener = std::move(listener),
                                             .server = std::move(options),
                                             .reflection = config_.reflection,
                                             .unlisted_methods = etcd_services_->LoginMethods()}));
  port_->Listen(FitConnections(config_.limits, descriptors_));
  return {};
}

void RunningServer::StartMonitors() {
  reporter_->Attach({.runtime = *runtime_,
                     .membership = *membership_,
                     .clients = port_->listener(),
                     .certificates = certificates_,
                     .archive = archive_,
                     .page_url = PageUrl(config_, addresses_.http, advertised_.client),
                     .database = [this] { return firn_services_->database_counts(); }});
  health_ = std::make_unique<HealthMonitor>(*runtime_, port_->health(),
                                            [this](const ReplicaStatus& status) {
                                              reporter_->NoteStatus(status);
                                              etcd_services_->passwords().Poll();
                                            });
  sweeper_ = std::make_unique<Sweeper>(*runtime_, *firn_services_);
}

Result<void> RunningServer::StartEtcd(std::unique_ptr<net::ClientListener> listener) {
  if (!listener) {
    hub_->Stop();
    return {};
  }
  listener->SetDescriptors(descriptors_.ForPortWithSpares());
  SetTrustRule(*listener);
  const rpc::RpcServer::Options options = RpcOptions();
  const auto render_metrics = [this] {
    return RenderMetrics(reporter_->Report()) + etcd_services_->RenderMetrics() +
           reporter_->keyspace_metrics().RenderWithoutNames();
  };
  FIRN_TRY_ASSIGN(
      etcd_,
      EtcdApi::Start({.node = *runtime_,
                      .services = *etcd_services_,
                      .hub = *hub_,
                      .listener = std::move(listener),
                      .name = config_.name.empty() ? "node" + std::to_string(identity().node.value)
                                                   : config_.name,
                      .client_url = EtcdUrlsOf(config_, addresses_),
                      .serves_json = config_.etcd_gateway,
                      .streams_max = config_.etcd_streams_max,
                      .server = options,
                      .retention = config_.etcd_retention,
                      .render_metrics = render_metrics}));
  FIRN_TRY(metrics_ports_->Start(etcd_->monitor(), options));
  health_->AddEtcd(*etcd_, events_.on_etcd_ready);
  return {};
}

// A sole member raises the level at once, and its first call may need that.
void RunningServer::AwaitNewestLevel() {
  const auto is_due = [this] {
    const ReplicaStatus status = replica_->Status();
    return replica_->cluster_level() < kClusterLevel && status.members.size() == 1 &&
           !bootstrap_.has_earlier_founder && !status.needs_space && !status.failure &&
           !events_.is_stopping();
  };
  for (milliseconds waited{0}; waited < kLevelTimeout && is_due(); waited += kPollInterval) {
    scheduler_->Pause(kPollInterval);
  }
}

// The etcd API writes a new member's name and client URLs, which its member list shows.
void RunningServer::AwaitMemberRow() {
  const std::string name = etcd::MemberRowName(identity().node.value);
  for (milliseconds waited{0}; waited < kMemberRowTimeout; waited += kPollInterval) {
    if (const auto row = replica_->engine()->Get(name, {}); !row || row->value) {
      return;
    }
    scheduler_->Pause(kPollInterval);
  }
}

void RunningServer::OnProgress(const cluster::Progress& progress) {
  if (!progress.claimed_by.empty()) {
    availability_.Claim(progress.claimed_by);
  }
  // A fenced node must not reach its peers while its ports wait for their calls.
  if (progress.phase == cluster::Phase::kFailed && transport_) {
    availability_.Drain();
    transport_->Stop();
    if (events_.on_failure) {
      events_.on_failure(*progress.failure);
    }
  }
  if (progress.phase < cluster::Phase::kServing) {
    availability_.SetStartupStatus(progress.why.empty() ? "the node is starting" : progress.why);
  }
}

// etcd clients stick to a node as long as it accepts connections, and would hang here.
void RunningServer::OnRemoved() {
  availability_.NoteRemoved();
  etcd_services_->passwords().Stop();
  const MutexLock lock(etcd_shutdown_mutex_);
  if (etcd_) {
    etcd_->StopAccepting();
    etcd_->Shutdown(kStreamShutdownGrace);
  }
}

void RunningServer::OnReleased() const {
  const Result<void> recorded =
      archive_ != nullptr ? archive_->RecordRemoval(*replica_->engine()) : Result<void>();
  if (!recorded) {
    net::Log(net::LogLevel::kWarning, "the archive does not show this node's removal",
             {{"what", recorded.error().Describe()}});
  }
  events_.on_removed();
}

void RunningServer::StepDown() {
  const ReplicaStatus status = replica_->Status();
  const NodeId self = identity().node;
  const bool has_successor = std::ranges::any_of(status.members, [&](const MemberStatus& member) {
    return member.id != self && !member.is_learner && member.is_active;
  });
  if (status.raft.role != RaftRole::kLeader || !cluster::IsVoter(status, self) || !has_successor) {
    return;
  }
  const bool has_moved = runtime_->status_watch.WaitFor(
      *scheduler_, [this] { replica_->TransferLeadership({}); },
      [self](const ReplicaStatus& now) {
        return now.raft.leader != self && now.raft.leader.value != 0;
      },
      kStepDownTimeout);
  net::Log(has_moved ? net::LogLevel::kInfo : net::LogLevel::kWarning,
           has_moved ? "leadership transferred" : "leadership transfer timed out");
}

// Waits for calls, not for connections, which idle clients keep open. A requested compaction may
// take minutes; closing the store ends it.
void RunningServer::AwaitCalls() {
  const std::chrono::nanoseconds limit = clock_.Now() + config_.drain;
  while (measured_.counts.in_flight() > 0 && clock_.Now() < limit) {
    scheduler_->Pause(kPollInterval);
  }
  if (measured_.counts.in_flight() > 0) {
    net::Log(net::LogLevel::kWarning, "drain timed out: in-flight calls are cut short",
             {{"under_way", std::to_string(measured_.counts.in_flight())}});
    replica_->GiveUpWaiting();
    static_cast<void>(replica_->engine()->Flush());
    static_cast<void>(replica_->engine()->Close());
  }
}

// Lets the archive prove the moments since the last write. Without a quorum, it cannot.
void RunningServer::MarkTime() {
  constexpr std::chrono::seconds kMarkTimeout{1};
  if (archive_ != nullptr && replica_->engine()->IsOpen()) {
    cluster::BlockingReplica{*replica_, *scheduler_, kMarkTimeout}.Write(EncodeTimeMark());
  }
}

Result<void> RunningServer::Drain() {
  availability_.NoteStopping();
  port_->health().SetServing(false);
  port_->listener().Stop();
  etcd_services_->passwords().Stop();
  if (etcd_) {
    const MutexLock lock(etcd_shutdown_mutex_);
    etcd_->StopAccepting();
  }
  StepDown();
  availability_.Drain();
  membership_->Stop();
  firn_services_->DropPins();
  if (etcd_) {
    const MutexLock lock(etcd_shutdown_mutex_);
    etcd_->Shutdown(kStreamShutdownGrace);
  }
  port_->server().BeginDrain();
  AwaitCalls();
  port_->server().Shutdown(kShutdownGrace);
  MarkTime();
  const Result<FlushResult> flushed = replica_->engine()->Flush();
  if (!flushed && flushed.error().code != ErrorCode::kClosed) {
    return flushed.error();
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<Server>> Server::Start(const Config& config, Events events,
                                              const Clock* clock) {
  if (!events.is_stopping) {
    events.is_stopping = [] { return false; };
  }
  auto node = std::make_unique<RunningServer>(config, std::move(events), clock);
  FIRN_TRY(node->Open());
  return std::unique_ptr<Server>(std::move(node));
}

}  // namespace firn::server
