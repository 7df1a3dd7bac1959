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
#include "firn/result.h"
#include "net/descriptor_budget.h"
#include "replica/identity.h"
#include "server/bootstrap.h"
#include "server/config.h"
#include "server/service/service_context.h"
#include "server/status/node_report.h"

namespace firn::server {

class ClientPort;
class EtcdApi;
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
  Server(const Config& config, Events events);

  Result<void> Open();
  PeerTransportConfig PeerConfigFor(const std::string& peer_address) const;
  Result<void> StartReplica(const NodeSetup& setup, const std::string& peer_address);
  void StartAccessControl();
  Result<void> StartServices(std::unique_ptr<ClientListener> listener);
  Result<void> StartEtcd(std::unique_ptr<ClientListener> listener);
  LocalNode AsMember() const;
  void SetStartupStatus(const std::string& why) FIRN_EXCLUDES(startup_mutex_);
  Result<void> StartPages(const std::string& listen);
  NodeReport Report() const;
  ActivitySample ActivityTotals() const;
  void OnClaim(const std::string& by);
  void OnRemoved();
  void PollStatus();
  void LogFullDisk(bool is_full);
  void LogDescriptorShortage();
  void LogRepair(const ReplicaStatus& status);
  void StepDown();
  void AwaitCalls();
  const char* DurabilityName() const {
    return config_.durability == Durability::kDisk ? "disk" : "process";
  }

  const Config config_;
  const Events events_;
  const std::shared_ptr<Scheduler> scheduler_ = MakeThreadScheduler();
  const Clock& clock_;
  const std::chrono::nanoseconds started_;
  const DescriptorBudget descriptors_;
  BootstrapResult bootstrap_;
  ServerAddresses addresses_;
  AdvertisedAddresses advertised_;
  mutable Mutex startup_mutex_;
  // What startup is waiting for; empty once the node is serving.
  std::string startup_status_ FIRN_GUARDED_BY(startup_mutex_) = "the node is starting";
  Mutex etcd_shutdown_mutex_;  // Serializes shutdown of the etcd API.
  PageTokenSeal seal_;
  ScanPins pins_;
  StreamWatch streams_;
  StreamWatch backups_;
  RpcCounts counts_;
  AccessLog access_log_{clock_};
  NodeTimings timings_;
  LatencyWindow latency_window_;
  ActivityTracker activity_;
  std::atomic<bool> stopping_{false};  // Reported by health checks.
  Availability availability_;
  RequestBudget budget_{config_.limits.RequestBudgetBytes()};
  std::unique_ptr<PeerTransport> transport_;
  std::unique_ptr<Replica> replica_;
  std::optional<StatusWatch> status_watch_;
  std::optional<NodeKeys> keys_;
  std::optional<NodeProofs> proofs_;
  std::optional<ClusterLevel> level_;
  std::optional<JwtCodec> jwt_;
  std::optional<AccessControl> access_;
  std::optional<AccessGuard> guard_;
  std::unique_ptr<WorkerPool> maintenance_;
  std::unique_ptr<WorkerPool> backup_pool_;
  std::unique_ptr<WorkerPool> workers_;
  std::optional<ServiceContext> context_;
  std::unique_ptr<ClientPort> port_;
  std::unique_ptr<EtcdApi> etcd_;                  // Null unless enabled.
  std::atomic<EtcdApi*> published_etcd_{nullptr};  // etcd_, published to the timer thread.
  std::unique_ptr<MetricsPorts> metrics_ports_;
  std::unique_ptr<NodePages> http_;
  std::unique_ptr<MembershipReconciler> reconciler_;
  std::vector<TimerId> timers_;
  // Used by the timer thread.
  Mutex watch_mutex_;  // Startup calls Watch while its timer is running.
  bool is_etcd_ready_ = false;
  bool lacks_descriptors_ = false;
  std::optional<bool> health_;                            // Last reported value.
  std::optional<std::chrono::nanoseconds> disk_full_at_;  // Last seen full; reset on recovery.
  std::string logged_repair_;
};

}  // namespace firn::server
