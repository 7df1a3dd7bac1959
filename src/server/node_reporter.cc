// SPDX-License-Identifier: Apache-2.0
#include "server/node_reporter.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "base/descriptor_shortage.h"
#include "cluster/member/status_queries.h"
#include "cluster/membership/membership_runner.h"
#include "db/engine.h"
#include "env/descriptor_table.h"
#include "net/endpoint.h"
#include "server/component_settings.h"
#include "server/member/lanes.h"
#include "server/page_addresses.h"
#include "server/process_limits.h"
#include "server/status/health_diagnosis.h"
#include "server/status/key_viewer.h"
#include "server/status/keys_page.h"
#include "server/status/process_usage.h"

namespace firn::server {

NodeReporter::NodeReporter(const Config& config, Scheduler& scheduler,
                           const Availability& availability, NodeMeasurements& measured)
    : config_(config),
      scheduler_(scheduler),
      availability_(availability),
      measured_(measured),
      observer_(ObserverSetup()),
      sample_(scheduler, kSampleLane, [this] { Sample(); }) {
  const MutexLock lock(handle_->mutex);
  handle_->reporter = this;
}

NodeReporter::~NodeReporter() {
  {
    const MutexLock lock(handle_->mutex);
    handle_->reporter = nullptr;
  }
  if (sources_) {
    scheduler_.Cancel(observer_timer_);
  }
  sample_.Stop();
}

ClusterObserver::Setup NodeReporter::ObserverSetup() const {
  return {.scheduler = scheduler_,
          .clock = clock_,
          .report = [this] { return ReportWithoutTables(); },
          .ask = [this](const MemberStatus& member) { return AskForSummary(member); },
          .log = {config_.data, DescriptorLimit}};
}

KeyspaceMetrics::Setup NodeReporter::KeyspaceMetricsSetup() const {
  const auto replica = [this] {
    return availability_.startup_status().empty() ? &runtime().replica : nullptr;
  };
  return {.scheduler = scheduler_,
          .clock = clock_,
          .port = PortProtectionOf(config_),
          .replica = replica,
          .identify = std::bind_front(&NodeReporter::IdentifyViewer, this)};
}

Result<MemberSummary> NodeReporter::AskForSummary(const MemberStatus& member) const {
  FIRN_TRY_ASSIGN(const cluster::PeerReply reply, sources_->membership.Probe(member));
  if (reply.summary.empty()) {
    return MemberSummary{.applied = reply.applied.value};
  }
  return DecodeMemberSummary(reply.summary);
}

Result<void> NodeReporter::StartPages(std::unique_ptr<net::ClientListener> listener,
                                      const net::TlsCredentials& tls) {
  // Probes and anonymous browsers have no certificate.
  const bool asks_for_certificate =
      config_.client_certificates != net::ClientCertificates::kIgnored;
  const auto is_stranger = [this,
                            port = PortProtectionOf(config_)](const rpc::HttpRequest& request) {
    const auto identify = std::bind_front(&NodeReporter::IdentifyViewer, this);
    return !availability_.startup_status().empty() ||
           (!runtime().replica.is_auth_enabled() &&
            !IdentifyKeyViewer(request, identify, port).obstacle.empty());
  };
  FIRN_TRY_ASSIGN(
      pages_,
      NodePages::Start(
          {.listener = std::move(listener),
           .scheduler = scheduler_,
           .clock = clock_,
           .report = [this] { return Report(); },
           .cluster = [this] { return observer_.Report(); },
           .keyspace_metrics = std::bind_front(&KeyspaceMetrics::Render, &keyspace_metrics_),
           .is_stranger = is_stranger,
           .keys = KeysPageHandler(),
           .tls = net::HasTlsEndpoint(config_.http_listen) ? tls : net::TlsCredentials(),
           .client_certificates = asks_for_certificate ? net::ClientCertificates::kOptional
                                                       : net::ClientCertificates::kIgnored}));
  return {};
}

void NodeReporter::Attach(Sources sources) {
  sources_.emplace(std::move(sources));
  observer_timer_ = scheduler_.Every(MemberSurvey::kInterval, [this] { observer_.Tick(); });
  sample_.Start(LatencyWindow::kStep);
}

void NodeReporter::NoteStatus(const ReplicaStatus& status) {
  activity_.NoteMembers(status, clock_.Now(), config_.tick, [this](NodeId id) {
    return id == runtime().replica.identity().node || runtime().peers.ReachOf(id).has_incoming;
  });
  observer_.NoteStatus(status);
}

void NodeReporter::Sample() {
  activity_.Note(ActivityTotals());
  measured_.latency_window.Note(
      Measure(measured_.timings, runtime().replica.engine()->GetStatistics()));
}

Result<Access> NodeReporter::IdentifyViewer(const Credentials& caller) const {
  if (runtime().replica.Status().is_catching_up) {
    return Error{ErrorCode::kUnavailable, "the node is catching up with its cluster"};
  }
  return runtime().access.Identify(caller);
}

std::function<rpc::HttpResponse(const rpc::HttpRequest&)> NodeReporter::KeysPageHandler() const {
  const auto measure = [this](SpaceQuery query) {
    query.now = runtime().replica.ClusterNow();
    return MeasureSpace(*runtime().replica.engine(), query);
  };
  const auto layout = [this] { return ReadStoreLayout(*runtime().replica.engine(), true); };
  return std::bind_front(&KeysPage::Respond,
                         std::make_shared<KeysPage>(KeysPage::Setup{
                             .clock = clock_,
                             .port = PortProtectionOf(config_),
                             .is_open = [this] { return availability_.startup_status().empty(); },
                             .levels = [this] { return runtime().replica.engine()->Levels(); },
                             .measure = measure,
                             .layout = layout,
                             .identify = std::bind_front(&NodeReporter::IdentifyViewer, this),
                             .log = measured_.access_log}));
}

ActivitySample NodeReporter::ActivityTotals() const {
  ActivitySample totals =
      SampleActivity(clock_.Now() - started_, measured_.counts.ByGroup(), measured_.timings.replica,
                     runtime().replica.engine()->GetStatistics());
  const ProcessUsage process = ReadProcessUsage().value_or(ProcessUsage());
  totals.cpu_time = process.cpu_time;
  totals.resident_bytes = process.resident_bytes;
  const DatabaseCounts database = sources_->database();
  totals.commits = database.commits;
  totals.conflicts = database.conflicts;
  totals.ended_at = clock_.UnixNow();
  return totals;
}

NodeReport NodeReporter::Report() const {
  NodeReport report = ReportWithoutTables();
  if (report.startup_status.empty()) {
    const std::shared_ptr<Engine> engine = runtime().replica.engine();
    report.levels = engine->Levels();
    report.blob_files = engine->BlobFiles();
  }
  return report;
}

std::function<std::vector<HealthProblem>(Audience)> NodeReporter::ProblemSource() const {
  return [handle = handle_](Audience audience) {
    const MutexLock lock(handle->mutex);
    return DiagnoseHealth(handle->reporter != nullptr
                              ? handle->reporter->ReportWithoutTables(audience)
                              : NodeReport{.version = "", .durability = "", .is_draining = true});
  };
}

NodeReport NodeReporter::ReportWithoutTables(std::optional<Audience> audience) const {
  if (std::string why = availability_.startup_status(); !why.empty()) {
    return {.version = FIRN_VERSION,
            .durability = DurabilityName(config_),
            .startup_status = std::move(why),
            .limits = CountsOfAllLimits()};
  }
  NodeReport report = ReportOfServingNode();
  for (const CertificateInUse& certificate : sources_->certificates.InUse()) {
    for (const std::string& port : certificate.ports) {
      report.certificates.emplace(port, certificate.status);
    }
  }
  report.incidents = incidents_.Note(report, clock_.Now());
  report.ConcealFrom(audience.value_or(
      runtime().replica.is_auth_enabled() ? Audience::kAnonymous : Audience::kAdministrator));
  return report;
}

NodeReport NodeReporter::ReportOfServingNode() const {
  const std::shared_ptr<Engine> engine = runtime().replica.engine();
  const net::ClientListener::Statistics connections = sources_->clients.GetStatistics();
  const Measured times = Measure(measured_.timings, engine->GetStatistics());
  ReplicaStatus replica = runtime().replica.Status();
  replica.needs_space = cluster::IsDiskFull(replica);
  std::vector<LatencyCause> causes =
      DiagnoseLatency(measured_.latency_window.Since(times), LatencyWindow::kLength, replica);
  if (posix::LacksDescriptors()) {
    causes.push_back({ProblemKind::kOutOfDescriptors, kDescriptorShortage});
  }
  DatabaseCounts database = sources_->database();
  database.keyspaces = runtime().replica.keyspace_count();
  std::optional<MemberArchiveStatus> archive;
  if (sources_->archive) {
    archive = sources_->archive->StatusOf(*engine, replica);
  }
  return {.version = FIRN_VERSION,
          .durability = DurabilityName(config_),
          .name = config_.name,
          .page_url = sources_->page_url,
          .identity = runtime().replica.identity(),
          .uptime = std::chrono::duration_cast<std::chrono::seconds>(clock_.Now() - started_),
          .is_draining = availability_.is_stopping(),
          .claimed_by = availability_.claimed_by(),
          .was_removed = availability_.was_removed(),
          .replica = std::move(replica),
          .cluster_level = runtime().replica.cluster_level(),
          .store = engine.get(),
          .alarms = runtime().replica.etcd().state.alarms,
          .engine = engine->GetStatistics(),
          .disk = DiskUsageOf(config_.data),
          .archive = std::move(archive),
          .has_archive = observer_.survey().HasArchive(),
          .activity = activity_.Get(ActivityTotals()),
          .peers = runtime().peers.Statistics(),
          .rpc = {.calls = measured_.counts.All(),
                  .connections_accepted = connections.accepted,
                  .connections_refused = connections.refused,
                  .access = measured_.access_log.counters()},
          .times = times,
          .slow_because = std::move(causes),
          .limits = CountsOfAllLimits(),
          .database = database,
          .oldest_snapshot = runtime().snapshots.Oldest(),
          .bootstrap_risks = sources_->membership.runner().Warnings()};
}

}  // namespace firn::server
