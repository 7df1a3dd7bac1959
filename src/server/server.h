// SPDX-License-Identifier: Apache-2.0
//
// A complete node: the data directory (bootstrapped if new), the replica, the peer transport and
// the client services. Use one instance per process.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "env/thread_scheduler.h"
#include "etcd/watch_hub.h"
#include "firn/result.h"
#include "net/descriptor_budget.h"
#include "replica/archive/member_archive.h"
#include "replica/identity.h"
#include "replica/peer/peer_transport.h"
#include "replica/replica.h"
#include "rpc/http/http_message.h"
#include "rpc/request_budget.h"
#include "server/access/access_guard.h"
#include "server/bootstrap.h"
#include "server/config.h"
#include "server/member/availability.h"
#include "server/member/status_watch.h"
#include "server/service/stream_watch.h"
#include "server/status/condition_log.h"
#include "server/status/node_report.h"

namespace firn::server {

class ClientPort;
class ClusterObserver;
class EtcdApi;
class EtcdServices;
class FirnServices;
class MembershipReconciler;
class MetricsPorts;
class NodePages;

class Server {
 public:
  struct Events {
    // Called once, from any thread, if the node fails. The process should then exit.
    std::function<void(const Error&)> on_failure;
    // Polled while the node waits to join a cluster. Returning true aborts the wait.
    std::function<bool()> is_stopping;
    // Each is called at most once, from any thread.
    std::function<void()> on_etcd_ready = [] {};  // The etcd API has committed its first write.
    std::function<void()> on_removed = [] {};
  };

  // Returns once the node is serving. Blocks for log recovery and, when joining, until the cluster
  // accepts the node. Errors name the setting, address or file.
  static Result<std::unique_ptr<Server>> Start(const Config& config, Events events);
  // Without a prior Drain, this acts like a kill but releases resources cleanly.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  const Identity& identity() const { return bootstrap_.identity; }
  StartKind start_kind() const { return bootstrap_.start_kind; }
  const ServerAddresses& addresses() const { return addresses_; }

  // Reloads the certificates that new peer connections present and verify against. Client ports
  // reload theirs automatically. Fails like Start, in which case nothing changes.
  Result<void> ReadCertificates();

  // Transfers leadership, rejects new requests, waits up to the drain timeout for those in flight,
  // and flushes the memtables. Blocks longer only if the disk stalls.
  Result<void> Drain();

 private:
  struct Authentication;
  struct Measurements;
  struct ThreadPools;
  struct ConnectedReplica {
    ~ConnectedReplica();

    std::unique_ptr<PeerTransport> transport;
    std::unique_ptr<Replica> replica;
  };

  Server(const Config& config, Events events);

  Result<void> Open();
  Result<void> BootstrapNode(const NodeSetup& setup, const std::string& peer_address,
                             std::unique_ptr<ClientListener>& listener);
  PeerTransportConfig PeerConfigFor(const std::string& peer_address) const;
  Result<std::unique_ptr<Replica>> StartOnceReadable(const ReplicaSetup& setup);
  Result<void> StartReplica(const NodeSetup& setup, const std::string& peer_address);
  void PrepareServices(const std::optional<JwtCodec>& jwt);
  AccessGuard::Setup GuardSetup() const;
  std::string EtcdUrls() const;
  Result<void> StartFirn(std::unique_ptr<ClientListener> listener);
  void StartTimers();
  void CreateEtcdServices(std::size_t password_threads);
  Result<void> StartEtcd(std::unique_ptr<ClientListener> listener);
  LocalNode AsMember() const;
  void SetStartupStatus(const std::string& why) FIRN_EXCLUDES(startup_mutex_);
  Result<void> StartPages(const std::string& listen);
  void StartObserver();
  std::function<HttpResponse(const HttpRequest&)> KeysPageHandler() const;
  Result<Access> IdentifyViewer(const Credentials& caller) const;
  std::string StartupStatus() const FIRN_EXCLUDES(startup_mutex_);
  NodeReport ReportWithoutTables() const;
  NodeReport Report() const;
  ActivitySample ActivityTotals() const;
  void OnClaim(const std::string& by);
  void OnRemoved();
  void PollStatus();
  void StepDown();
  void AwaitCalls();
  const char* DurabilityName() const {
    return config_.durability == Durability::kDisk ? "disk" : "process";
  }

  const Config config_;
  const Events events_;
  const std::shared_ptr<Scheduler> scheduler_ =
      MakeThreadScheduler(config_.engine.background_threads);
  const Clock& clock_;
  const std::chrono::nanoseconds started_;
  const DescriptorBudget descriptors_;
  BootstrapResult bootstrap_;
  std::shared_ptr<const MemberArchive> archive_;  // May be null.
  ServerAddresses addresses_;
  AdvertisedAddresses advertised_;
  bool keeps_peer_address_ = false;  // See Config.
  mutable Mutex startup_mutex_;
  // What startup is waiting for; empty once the node is serving.
  std::string startup_status_ FIRN_GUARDED_BY(startup_mutex_) = "the node is starting";
  Mutex etcd_shutdown_mutex_;          // Serializes shutdown of the etcd API.
  std::atomic<bool> stopping_{false};  // Reported by health checks.
  Availability availability_;
  RequestBudget budget_{config_.limits.RequestBudgetBytes()};
  StreamWatch streams_;  // The streaming scans of both APIs.
  const std::unique_ptr<Measurements> measured_;

  // Startup fills these in as it proceeds. They are destroyed from the last group to the first.
  // The replica's last callbacks use these:
  std::optional<StatusWatch> status_watch_;
  std::unique_ptr<Authentication> auth_;
  std::unique_ptr<EtcdServices> etcd_services_;  // Null unless enabled, as are hub_ and etcd_.
  ConnectedReplica node_;
  // These pin the replica's store:
  std::unique_ptr<etcd::WatchHub> hub_;
  std::unique_ptr<FirnServices> firn_services_;
  // Tasks use everything above:
  std::unique_ptr<ThreadPools> pools_;
  // Each port waits for its calls. Those that report use port_.
  std::unique_ptr<ClientPort> port_;
  std::unique_ptr<EtcdApi> etcd_;
  std::unique_ptr<MetricsPorts> metrics_ports_;
  std::unique_ptr<ClusterObserver> observer_;
  std::unique_ptr<NodePages> http_;
  // The destructor stops these itself:
  std::unique_ptr<MembershipReconciler> reconciler_;
  std::vector<TimerId> timers_;

  // Used by PollStatus, which startup also calls while its timer is running.
  Mutex poll_mutex_;
  std::atomic<EtcdApi*> published_etcd_{nullptr};  // etcd_, published to the timer thread.
  bool is_etcd_ready_ = false;
  std::optional<bool> health_;  // Last reported value.
  ConditionLog conditions_;
};

}  // namespace firn::server
