// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/etcd_monitor.h"

#include <sys/resource.h>
#include <unistd.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string_view>

#include "replica/store_size.h"
#include "replica/timings.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_version.h"

namespace firn::server {

namespace {

// Returns the active alarms as pairs of a type, such as "NOSPACE", and a member.
std::set<std::pair<std::string, NodeId>> NamedAlarms(const EtcdNode& node) {
  std::set<std::pair<std::string, NodeId>> alarms;
  for (const etcd::Alarm& alarm : ActiveAlarms(node.server)) {
    alarms.emplace(alarm.name(), NodeId{alarm.member});
  }
  return alarms;
}

bool ListsAsLearner(const ReplicaStatus& status, NodeId id) {
  const auto member = std::ranges::find(status.members, id, &MemberStatus::id);
  return member != status.members.end() && member->is_learner;
}

// --- Metrics.

// The value must not need escaping.
std::string MetricLabel(std::string_view name, std::string_view value) {
  return std::string(name).append("=\"").append(value).append("\"");
}

std::string MetricLabel(std::string_view name, NodeId id) {
  std::array<char, 16> hex{};
  return MetricLabel(name, {hex.data(), std::to_chars(hex.begin(), hex.end(), id.value, 16).ptr});
}

// Writes Prometheus' text format. Bucket bounds are spelled as etcd spells them, because queries
// match them as strings.
class MetricsText {
 public:
  // Each begins a family.
  MetricsText& Counter(const char* name, const char* help) { return Begin(name, help, "counter"); }
  MetricsText& Gauge(const char* name, const char* help) { return Begin(name, help, "gauge"); }
  MetricsText& Latency(const char* name, const char* help) {
    return Begin(name, help, "histogram");
  }

  // Each adds a series to the current family.
  template <typename Number>
  void Add(Number value, const std::string& labels = "", const char* suffix = "") {
    text_.append(name_).append(suffix);
    if (!labels.empty()) {
      text_.append("{").append(labels).append("}");
    }
    text_.append(" ").append(Decimal(static_cast<double>(value))).append("\n");
  }
  void Add(const Histogram::Values& microseconds, const std::string& labels = "") {
    const std::string others = labels.empty() ? "" : labels + ",";
    std::uint64_t below = 0;
    for (std::size_t i = 0; i < microseconds.bounds.size(); ++i) {
      below += microseconds.counts[i];
      const double bound = static_cast<double>(microseconds.bounds[i]) / 1e6;
      Add(below, others + MetricLabel("le", Decimal(bound)), "_bucket");
    }
    Add(microseconds.count(), others + MetricLabel("le", "+Inf"), "_bucket");
    Add(static_cast<double>(microseconds.sum) / 1e6, labels, "_sum");
    Add(microseconds.count(), labels, "_count");
  }

  const std::string& text() const { return text_; }

 private:
  MetricsText& Begin(const char* name, const char* help, const char* type) {
    name_ = name;
    text_ += "# HELP " + name_ + " " + help + "\n# TYPE " + name_ + " " + type + "\n";
    return *this;
  }
  static std::string Decimal(double value) {
    std::array<char, 64> text{};
    return {text.data(),
            std::to_chars(text.begin(), text.end(), value, std::chars_format::fixed).ptr};
  }

  std::string name_;
  std::string text_;
};

void WriteServerMetrics(MetricsText& out, const EtcdNode& node, const ReplicaStatus& status) {
  using enum EtcdMeasurements::Counter;
  const EtcdMeasurements& measured = node.server.timings.replica.etcd;
  const std::string_view cluster = kEtcdClusterVersion;
  out.Gauge("etcd_server_version", "The etcd version reported to clients.")
      .Add(1, MetricLabel("server_version", kEtcdVersion));
  out.Gauge("etcd_cluster_version", "The cluster version reported to clients.")
      .Add(1, MetricLabel("cluster_version", cluster.substr(0, cluster.rfind('.'))));
  out.Gauge("etcd_server_id", "This member's ID.")
      .Add(1, MetricLabel("server_id", node.server.id()));
  out.Gauge("etcd_server_has_leader", "1 while a leader is known.")
      .Add(status.raft.leader != NodeId{});
  out.Gauge("etcd_server_is_leader", "1 if this member is the leader.")
      .Add(status.raft.role == RaftRole::kLeader);
  out.Gauge("etcd_server_is_learner", "1 if this member is a learner.")
      .Add(ListsAsLearner(status, node.server.id()));
  out.Counter("etcd_server_leader_changes_seen_total", "Terms in which a leader was seen.")
      .Add(measured.Sum(kLeaderChanges));
  out.Gauge("etcd_server_proposals_committed_total", "Last entry known to be committed.")
      .Add(status.raft.hard.commit.value);
  out.Gauge("etcd_server_proposals_applied_total", "Last entry applied.").Add(status.applied.value);
  const std::uint64_t ended = measured.Sum(kProposalsEnded);
  out.Gauge("etcd_server_proposals_pending", "Writes waiting to be applied.")
      .Add(std::max(measured.Sum(kProposalsStarted), ended) - ended);
  out.Counter("etcd_server_proposals_failed_total", "Writes that failed to replicate.")
      .Add(measured.Sum(kProposalsFailed));
  out.Counter("etcd_server_slow_apply_total", "Entries that took over 100 ms to apply.")
      .Add(measured.Sum(kSlowApplies));
  out.Latency("etcd_disk_wal_fsync_duration_seconds", "Latency of Raft log syncs.")
      .Add(measured.log_syncs());
  out.Latency("etcd_disk_backend_commit_duration_seconds",
              "Latency of writing an entry to the store, including write stalls.")
      .Add(measured.commits());
  out.Gauge("etcd_debugging_server_alarms", "1 for each active alarm.");
  for (const auto& [type, member] : NamedAlarms(node)) {
    out.Add(1, MetricLabel("alarm_type", type) + "," + MetricLabel("server_id", member));
  }
}

void WriteStoreMetrics(MetricsText& out, const EtcdNode& node, const MethodTable& methods) {
  using enum EtcdMeasurements::Counter;
  const EtcdMeasurements& measured = node.server.timings.replica.etcd;
  const EtcdNow now = node.server.replica.etcd();
  const StoreSize size = StoreSizeOf(*now.engine);
  out.Gauge("etcd_mvcc_db_total_size_in_bytes", "Store size, including garbage.").Add(size.total);
  out.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Store size, excluding garbage.")
      .Add(size.in_use);
  // Alerts divide by the quota, so it must not be 0.
  out.Gauge("etcd_server_quota_backend_bytes", "The quota, or else the size that fills the disk.");
  if (node.server.limits.etcd_quota_bytes != 0) {
    out.Add(node.server.limits.etcd_quota_bytes);
  } else if (const auto available = now.engine->files()->FreeBytes(node.snapshot_directory)) {
    out.Add(size.total + *available);
  }
  out.Gauge("etcd_debugging_mvcc_current_revision", "Current revision.").Add(now.state.revision);
  out.Gauge("etcd_debugging_mvcc_compact_revision", "Last compacted revision.")
      .Add(now.state.compacted);
  out.Gauge("etcd_debugging_auth_revision", "Revision of users and roles.")
      .Add(now.state.auth_revision);

  const std::map<Method, CallMetrics>& calls = methods.metrics();
  const auto served = [&](Method method) {
    return calls.contains(method) ? calls.at(method).EndedWith(RpcCode::kOk) : 0;
  };
  out.Counter("etcd_mvcc_put_total", "Puts applied.").Add(measured.Sum(kPuts));
  out.Counter("etcd_mvcc_delete_total", "Deletes applied.").Add(measured.Sum(kDeletes));
  out.Counter("etcd_mvcc_range_total", "Ranges read.")
      .Add(measured.Sum(kRanges) + served(Method::kEtcdRange) + served(Method::kEtcdRangeStream));
  out.Counter("etcd_mvcc_txn_total", "Transactions served.").Add(served(Method::kEtcdTxn));
  out.Counter("etcd_debugging_lease_granted_total", "Leases granted.")
      .Add(measured.Sum(kLeasesGranted));
  out.Counter("etcd_debugging_lease_revoked_total", "Leases revoked or expired.")
      .Add(measured.Sum(kLeasesRevoked));
  out.Counter("etcd_debugging_server_lease_expired_total", "Leases expired.")
      .Add(measured.Sum(kLeasesExpired));
  out.Counter("etcd_debugging_lease_renewed_total", "Lease renewals served.")
      .Add(calls.at(Method::kEtcdLeaseKeepAlive).Sum(CallMetrics::Counter::kSent));
  const CallMetrics& watches = calls.at(Method::kEtcdWatch);
  const std::uint64_t ended = watches.latency().count();
  out.Gauge("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.")
      .Add(std::max(watches.Sum(CallMetrics::Counter::kStarted), ended) - ended);
  out.Gauge("etcd_debugging_mvcc_watcher_total", "Active watches.").Add(node.hub.watcher_count());
}

void WritePeerMetrics(MetricsText& out, const ServiceContext& node, const ReplicaStatus& status) {
  PeerTransportStatistics statistics = node.peers.Statistics();
  std::map<NodeId, PeerTraffic> peers;
  const std::string local = MetricLabel("Local", node.id()) + ",";
  out.Gauge("etcd_network_known_peers", "1 for each member.");
  for (const MemberStatus& member : status.members) {
    out.Add(1, local + MetricLabel("Remote", member.id));
    if (member.id != node.id()) {
      peers[member.id] = statistics.by_peer[member.id];
    }
  }
  out.Gauge("etcd_network_active_peers", "1 if this member is connected to the peer.");
  for (const auto& [id, traffic] : peers) {
    out.Add(!node.peers.ReachOf(id).address.empty(), local + MetricLabel("Remote", id));
  }
  const auto add_each = [&](const char* label, auto field) {
    for (const auto& [id, traffic] : peers) {
      out.Add(traffic.*field, MetricLabel(label, id));
    }
  };
  out.Counter("etcd_network_peer_sent_bytes_total", "Bytes sent to a peer.");
  add_each("To", &PeerTraffic::bytes_sent);
  out.Counter("etcd_network_peer_received_bytes_total", "Bytes received from a peer.");
  add_each("From", &PeerTraffic::bytes_received);
  out.Counter("etcd_network_peer_sent_failures_total", "Failed connections and queue overflows.");
  add_each("To", &PeerTraffic::send_failures);
  out.Counter("etcd_network_peer_received_failures_total", "Lost incoming connections.");
  add_each("From", &PeerTraffic::receive_failures);
  out.Latency("etcd_network_peer_round_trip_time_seconds", "Round-trip time of pings.");
  add_each("To", &PeerTraffic::round_trips);
}

std::string GrpcLabelsOf(Method method) {
  const std::string_view path = Name(method);
  const std::size_t slash = path.find('/');
  const char* type = "unary";
  switch (method) {
    case Method::kEtcdWatch:
    case Method::kEtcdLeaseKeepAlive: type = "bidi_stream"; break;
    case Method::kEtcdRangeStream:
    case Method::kEtcdSnapshot:
    case Method::kEtcdObserve: type = "server_stream"; break;
    default: break;
  }
  return MetricLabel("grpc_method", path.substr(slash + 1)) + "," +
         MetricLabel("grpc_service", path.substr(0, slash)) + "," + MetricLabel("grpc_type", type);
}

// Lists every series from the start, so that the first failure shows up as an increase.
void WriteGrpcMetrics(MetricsText& out, const MethodTable& methods) {
  using enum CallMetrics::Counter;
  constexpr std::array<const char*, CallMetrics::kCodeCount> kCodes = {
      "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
      "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
      "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
      "DataLoss", "Unauthenticated"};
  std::uint64_t received = 0;
  std::uint64_t sent = 0;
  out.Counter("grpc_server_handled_total", "Calls ended, by status.");
  for (const auto& [method, calls] : methods.metrics()) {
    const std::string labels = GrpcLabelsOf(method);
    for (std::size_t code = 0; code < kCodes.size(); ++code) {
      out.Add(calls.EndedWith(static_cast<RpcCode>(code)),
              MetricLabel("grpc_code", kCodes[code]) + "," + labels);
    }
    received += calls.Sum(kReceivedBytes);
    sent += calls.Sum(kSentBytes);
  }
  const auto add_each = [&](CallMetrics::Counter counter) {
    for (const auto& [method, calls] : methods.metrics()) {
      out.Add(calls.Sum(counter), GrpcLabelsOf(method));
    }
  };
  out.Counter("grpc_server_started_total", "Calls started.");
  add_each(kStarted);
  out.Counter("grpc_server_msg_received_total", "Request messages.");
  add_each(kReceived);
  out.Counter("grpc_server_msg_sent_total", "Response messages.");
  add_each(kSent);
  out.Latency("grpc_server_handling_seconds", "Latency of calls.");
  for (const auto& [method, calls] : methods.metrics()) {
    out.Add(calls.latency(), GrpcLabelsOf(method));
  }
  out.Counter("etcd_network_client_grpc_received_bytes_total", "Request bytes.").Add(received);
  out.Counter("etcd_network_client_grpc_sent_bytes_total", "Response bytes.").Add(sent);
}

// Returns the numbers that follow the last `marker` in a file of /proc. Other words count as 0.
std::vector<double> ProcFieldsAfter(const char* path, std::string_view marker) {
  std::string text;
  std::getline(std::ifstream(path), text, '\0');
  const std::size_t at = text.rfind(marker);
  std::istringstream words(at == std::string::npos ? "" : text.substr(at + marker.size()));
  std::vector<double> fields;
  for (std::string word; words >> word;) {
    fields.push_back(std::strtod(word.c_str(), nullptr));
  }
  return fields;
}

// Omits whatever cannot be read.
void WriteProcessMetrics(MetricsText& out, FileSystem& files) {
  if (rlimit limit{}; ::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    out.Gauge("process_max_fds", "File descriptor limit.").Add(limit.rlim_cur);
  }
  if (const auto descriptors = files.List("/proc/self/fd")) {
    out.Gauge("process_open_fds", "Open file descriptors.").Add(descriptors->size());
  }
  // Positions after the command name; see proc_pid_stat(5).
  enum Field : std::uint8_t { kUtime = 11, kStime = 12, kStartTime = 19, kVsize = 20, kRss = 21 };
  const std::vector<double> self = ProcFieldsAfter("/proc/self/stat", ")");
  if (self.size() <= kRss) {
    return;
  }
  const auto hertz = static_cast<double>(::sysconf(_SC_CLK_TCK));
  out.Counter("process_cpu_seconds_total", "User and system CPU time.")
      .Add((self[kUtime] + self[kStime]) / hertz);
  out.Gauge("process_virtual_memory_bytes", "Virtual memory size.").Add(self[kVsize]);
  out.Gauge("process_resident_memory_bytes", "Resident memory size.")
      .Add(self[kRss] * static_cast<double>(::sysconf(_SC_PAGESIZE)));
  if (const std::vector<double> boot = ProcFieldsAfter("/proc/stat", "btime"); !boot.empty()) {
    out.Gauge("process_start_time_seconds", "Unix time at which the process started.")
        .Add(boot.front() + self[kStartTime] / hertz);
  }
}

std::string RenderEtcdMetrics(const EtcdNode& node, const MethodTable& methods) {
  const ReplicaStatus status = node.server.replica.Status();
  MetricsText out;
  WriteServerMetrics(out, node, status);
  WriteStoreMetrics(out, node, methods);
  WritePeerMetrics(out, node.server, status);
  WriteGrpcMetrics(out, methods);
  WriteProcessMetrics(out, *node.server.replica.engine()->files());
  return out.text();
}

// --- Health probes.

HttpResponse PlainResponse(int status, std::string body) {
  return {.status = status, .type = "text/plain; charset=utf-8", .body = std::move(body)};
}

// `parameter` is "name=value", or "name" for any value.
bool HasQueryParameter(const HttpRequest& request, const std::string& parameter) {
  std::istringstream query(request.query);
  for (std::string each; std::getline(query, each, '&');) {
    if (each == parameter || each.starts_with(parameter + "=")) {
      return true;
    }
  }
  return false;
}

// Passes `then` the reason why a quorum read fails, or "". It may run after the monitor is gone.
void ProbeQuorum(const ServiceContext& node, const std::function<void(const std::string&)>& then) {
  const ReplicaStatus status = node.replica.Status();
  const auto reply = [then](CommandStatus read) {
    then(read == CommandStatus::kDone ? "" : "RANGE ERROR:" + EtcdStatusOf(read).message);
  };
  if (!node.availability.is_open()) {
    reply(CommandStatus::kStopped);
  } else if (status.raft.leader == NodeId{}) {
    then("RAFT NO LEADER");
  } else if (status.is_catching_up) {
    then("CATCHING UP");
  } else {
    node.replica.Read(reply);
  }
}

void ServeHealth(const EtcdNode& node, const HttpRequest& request,
                 const std::shared_ptr<ResponseWriter>& writer) {
  const auto send = [writer](const std::string& reason) {
    const nlohmann::ordered_json body = {{"health", reason.empty() ? "true" : "false"},
                                         {"reason", reason}};
    writer->Send({.status = reason.empty() ? 200 : 503,
                  .body = body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)});
  };
  if (const std::optional<Error> failure = node.server.replica.Status().failure) {
    return send(failure->Describe());
  }
  for (const auto& [type, member] : NamedAlarms(node)) {
    if (!HasQueryParameter(request, "exclude=" + type)) {
      return send("ALARM " + type);
    }
  }
  HasQueryParameter(request, "serializable=true") ? send("") : ProbeQuorum(node.server, send);
}

// Maps each check to the reason why it fails, or to "".
using HealthChecks = std::map<std::string, std::string>;
constexpr const char* kQuorumCheck = "linearizable_read";

// Liveness ignores the quorum: restarting a healthy survivor would not bring it back.
HealthChecks RunLocalChecks(const EtcdNode& node, bool is_readiness) {
  const ReplicaStatus status = node.server.replica.Status();
  HealthChecks checks;
  checks["serializable_read"] = status.failure ? status.failure->Describe() : "";
  if (is_readiness) {
    const bool is_corrupt = std::ranges::any_of(
        NamedAlarms(node), [](const auto& alarm) { return alarm.first == "CORRUPT"; });
    checks["data_corruption"] = is_corrupt ? "alarm activated: CORRUPT" : "";
    checks["non_learner"] =
        ListsAsLearner(status, node.server.id()) ? "not supported for learner" : "";
    checks.try_emplace(kQuorumCheck);  // The caller runs it if it is selected.
  }
  return checks;
}

HttpResponse FormatChecks(const HealthChecks& checks, bool is_verbose) {
  std::string lines;
  bool is_healthy = true;
  for (const auto& [name, reason] : checks) {
    lines.append(reason.empty() ? "[+]" : "[-]").append(name);
    lines.append(reason.empty() ? " ok" : " failed: ").append(reason).append("\n");
    is_healthy = is_healthy && reason.empty();
  }
  return is_healthy ? PlainResponse(200, (is_verbose ? lines : "") + "ok\n")
                    : PlainResponse(503, lines + "\n");
}

// Serves /livez, /readyz and their single checks. Returns false for any other path.
bool ServeChecks(const EtcdNode& node, const HttpRequest& request,
                 const std::shared_ptr<ResponseWriter>& writer) {
  const bool is_readiness = request.path.starts_with("/readyz");
  const std::string root = is_readiness ? "/readyz" : "/livez";
  HealthChecks checks = RunLocalChecks(node, is_readiness);
  std::erase_if(checks, [&](const auto& check) {
    return request.path == root ? HasQueryParameter(request, "exclude=" + check.first)
                                : request.path != root + "/" + check.first;
  });
  if (checks.empty() && request.path != root) {
    return false;
  }
  const bool is_verbose = HasQueryParameter(request, "verbose");
  if (checks.contains(kQuorumCheck)) {
    ProbeQuorum(node.server, [checks, is_verbose, writer](const std::string& reason) mutable {
      checks[kQuorumCheck] = reason;
      writer->Send(FormatChecks(checks, is_verbose));
    });
  } else {
    writer->Send(FormatChecks(checks, is_verbose));
  }
  return true;
}

}  // namespace

// --- Routing and ports.

void EtcdMonitor::Handle(HttpRequest request, const std::shared_ptr<ResponseWriter>& writer) {
  // A client that hangs up leaves its request in the queue.
  constexpr std::size_t kQueuedMax = 1'024;
  WorkerPool& thread = request.path == "/metrics" ? scrapes_ : probes_;
  HttpRequest line{.method = std::move(request.method),
                   .path = std::move(request.path),
                   .query = std::move(request.query)};
  if (!thread.PostUnlessBusy(kQueuedMax,
                             [this, line = std::move(line), writer] { Respond(line, writer); })) {
    writer->Send(PlainResponse(429, "too many monitoring requests are queued: retry later\n"));
  }
}

void EtcdMonitor::Respond(const HttpRequest& request,
                          const std::shared_ptr<ResponseWriter>& writer) const {
  constexpr std::array<std::string_view, 5> kRoots = {"/metrics", "/version", "/health", "/livez",
                                                      "/readyz"};
  const std::string& path = request.path;
  if (request.method != "GET" && request.method != "HEAD" &&
      std::ranges::count(kRoots, path.substr(0, path.find('/', 1))) > 0) {
    writer->Send(PlainResponse(405, "Method Not Allowed\n"));
  } else if (path == "/metrics") {
    writer->Send({.type = "text/plain; version=0.0.4; charset=utf-8",
                  .body = render_firn_metrics_() + RenderEtcdMetrics(node_, methods_)});
  } else if (path == "/version") {
    const nlohmann::ordered_json versions = {{"etcdserver", kEtcdVersion},
                                             {"etcdcluster", kEtcdClusterVersion},
                                             {"storage", kEtcdClusterVersion}};
    writer->Send({.body = versions.dump()});
  } else if (path == "/health") {
    ServeHealth(node_, request, writer);
  } else if (!ServeChecks(node_, request, writer)) {
    writer->Send(PlainResponse(404, "404 page not found\n"));
  }
}

}  // namespace firn::server
