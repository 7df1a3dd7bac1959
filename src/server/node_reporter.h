// SPDX-License-Identifier: Apache-2.0
//
// Everything that a node reports about itself: it samples the activity, builds the reports, and
// serves the status pages. It starts before the replica, so that the pages show the progress of
// startup. Thread-safe once attached.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "cluster/node_membership.h"
#include "env/periodic_task.h"
#include "firn/result.h"
#include "net/client_listener.h"
#include "replica/archive/member_archive.h"
#include "server/config/config.h"
#include "server/node_certificates.h"
#include "server/service/api_runtime.h"
#include "server/status/cluster_observer.h"
#include "server/status/incident_tracker.h"
#include "server/status/keyspace_metrics.h"
#include "server/status/node_pages.h"
#include "server/status/problem.h"

namespace firn::server {

class NodeReporter {
 public:
  // The arguments must outlive the reporter.
  NodeReporter(const Config& config, Scheduler& scheduler, const Availability& availability,
               NodeMeasurements& measured);
  ~NodeReporter();

  // Fails like NodePages::Start.
  Result<void> StartPages(std::unique_ptr<net::ClientListener> listener,
                          const net::TlsCredentials& tls);

  // The parts of a running node. They must outlive the reporter.
  struct Sources {
    const ApiRuntime& runtime;
    cluster::NodeMembership& membership;
    const net::ClientListener& clients;
    const NodeCertificates& certificates;
    std::shared_ptr<const MemberArchive> archive;  // May be null.
    std::string page_url;
    std::function<DatabaseCounts()> database;  // Without the keyspaces.
  };
  // Starts sampling. Call once, before NoteStatus and before the startup status becomes empty.
  void Attach(Sources sources);
  // Call every few tens of milliseconds. Calls must not overlap.
  void NoteStatus(const ReplicaStatus& status);

  // For the pages, which need no login.
  NodeReport Report() const;
  // Returns a function for the node's problems. It may outlive the reporter, because the client
  // port does, and then finds the node draining.
  std::function<std::vector<HealthProblem>(Audience)> ProblemSource() const;
  ClusterObserver& observer() { return observer_; }
  std::chrono::nanoseconds started() const { return started_; }
  KeyspaceMetrics& keyspace_metrics() { return keyspace_metrics_; }

 private:
  struct Handle {
    Mutex mutex;
    const NodeReporter* reporter FIRN_GUARDED_BY(mutex) = nullptr;
  };

  const ApiRuntime& runtime() const { return sources_->runtime; }
  ClusterObserver::Setup ObserverSetup() const;
  KeyspaceMetrics::Setup KeyspaceMetricsSetup() const;
  Result<MemberSummary> AskForSummary(const MemberStatus& member) const;
  std::function<rpc::HttpResponse(const rpc::HttpRequest&)> KeysPageHandler() const;
  Result<Access> IdentifyViewer(const Credentials& caller) const;
  // Without an audience, the report is for the pages, which ask for no login.
  NodeReport ReportWithoutTables(std::optional<Audience> audience = std::nullopt) const;
  NodeReport ReportOfServingNode() const;
  ActivitySample ActivityTotals() const;
  void Sample();

  const Config& config_;
  Scheduler& scheduler_;
  const Availability& availability_;
  NodeMeasurements& measured_;
  const Clock& clock_ = measured_.clock;
  const std::chrono::nanoseconds started_ = clock_.Now();
  std::optional<Sources> sources_;
  ActivityTracker activity_;
  mutable IncidentTracker incidents_;
  const std::shared_ptr<Handle> handle_ = std::make_shared<Handle>();
  // Their tasks use the fields above them.
  ClusterObserver observer_;
  KeyspaceMetrics keyspace_metrics_{KeyspaceMetricsSetup()};
  std::unique_ptr<NodePages> pages_;
  PeriodicTask sample_;
  TimerId observer_timer_ = 0;
};

}  // namespace firn::server
