// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/etcd_monitor.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <sstream>
#include <string_view>

#include "cluster/member/status_queries.h"
#include "json/json_value.h"
#include "limits/limit.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_version.h"

namespace firn::server {

namespace {

rpc::HttpResponse PlainResponse(int status, std::string body) {
  return {.status = status, .type = "text/plain; charset=utf-8", .body = std::move(body)};
}

// `parameter` is "name=value", or "name" for any value.
bool HasQueryParameter(const rpc::HttpRequest& request, const std::string& parameter) {
  std::istringstream query(request.query);
  for (std::string each; std::getline(query, each, '&');) {
    if (each == parameter || each.starts_with(parameter + "=")) {
      return true;
    }
  }
  return false;
}

// Passes `then` the reason why a write or a quorum read would fail, or "". It may run after the
// monitor is gone.
void ProbeQuorum(const EtcdMonitor::Setup& setup,
                 const std::function<void(const std::string&)>& then) {
  const ReplicaStatus status = setup.replica.Status();
  const auto reply = [then](CommandStatus read) {
    then(read == CommandStatus::kDone ? "" : "RANGE ERROR:" + EtcdStatusOf(read).message);
  };
  if (!setup.availability.is_open()) {
    reply(CommandStatus::kStopped);
  } else if (status.raft.leader == NodeId{}) {
    then("RAFT NO LEADER");
  } else if (status.is_catching_up) {
    then("CATCHING UP");
  } else if (const std::string_view reason = WhyWritesFail(status); !reason.empty()) {
    then("CANNOT COMMIT: " + std::string(reason));
  } else {
    setup.replica.Read(reply);
  }
}

void ServeHealth(const EtcdMonitor::Setup& setup, const rpc::HttpRequest& request,
                 const std::shared_ptr<rpc::ResponseWriter>& writer) {
  const auto send = [writer](const std::string& reason) {
    const JsonObject body = {{"health", reason.empty() ? "true" : "false"}, {"reason", reason}};
    writer->Send({.status = reason.empty() ? 200 : 503, .body = body.Text()});
  };
  if (const std::optional<Error> failure = setup.replica.Status().failure) {
    return send(failure->Describe());
  }
  for (const auto& [type, member] : NamedAlarms(setup.node)) {
    if (!HasQueryParameter(request, "exclude=" + type)) {
      return send("ALARM " + type);
    }
  }
  HasQueryParameter(request, "serializable=true") ? send("") : ProbeQuorum(setup, send);
}

// Maps each check to the reason why it fails, or to "".
using HealthChecks = std::map<std::string, std::string>;
constexpr const char* kQuorumCheck = "linearizable_read";

// Liveness ignores the quorum: restarting a healthy survivor would not bring it back.
HealthChecks RunLocalChecks(const EtcdMonitor::Setup& setup, bool is_readiness) {
  const ReplicaStatus status = setup.replica.Status();
  HealthChecks checks;
  checks["serializable_read"] = status.failure ? status.failure->Describe() : "";
  if (is_readiness) {
    const bool is_corrupt = std::ranges::any_of(
        NamedAlarms(setup.node), [](const auto& alarm) { return alarm.first == "CORRUPT"; });
    checks["data_corruption"] = is_corrupt ? "alarm activated: CORRUPT" : "";
    checks["non_learner"] =
        cluster::IsLearner(status, setup.node.id()) ? "not supported for learner" : "";
    checks.try_emplace(kQuorumCheck);  // The caller runs it if it is selected.
  }
  return checks;
}

rpc::HttpResponse FormatChecks(const HealthChecks& checks, bool is_verbose) {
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
bool ServeChecks(const EtcdMonitor::Setup& setup, const rpc::HttpRequest& request,
                 const std::shared_ptr<rpc::ResponseWriter>& writer) {
  const bool is_readiness = request.path.starts_with("/readyz");
  const std::string root = is_readiness ? "/readyz" : "/livez";
  HealthChecks checks = RunLocalChecks(setup, is_readiness);
  std::erase_if(checks, [&](const auto& check) {
    return request.path == root ? HasQueryParameter(request, "exclude=" + check.first)
                                : request.path != root + "/" + check.first;
  });
  if (checks.empty() && request.path != root) {
    return false;
  }
  const bool is_verbose = HasQueryParameter(request, "verbose");
  if (checks.contains(kQuorumCheck)) {
    ProbeQuorum(setup, [checks, is_verbose, writer](const std::string& reason) mutable {
      checks[kQuorumCheck] = reason;
      writer->Send(FormatChecks(checks, is_verbose));
    });
  } else {
    writer->Send(FormatChecks(checks, is_verbose));
  }
  return true;
}

}  // namespace

void EtcdMonitor::Handle(rpc::HttpRequest request,
                         const std::shared_ptr<rpc::ResponseWriter>& writer) {
  // A client that hangs up leaves its request in the queue.
  constexpr std::size_t kQueuedMax = 1'024;
  OwnedLane& lane = request.path == "/metrics" ? scrapes_ : probes_;
  rpc::HttpRequest line{.method = std::move(request.method),
                        .path = std::move(request.path),
                        .query = std::move(request.query)};
  if (!lane.TrySubmit(kQueuedMax,
                      [this, line = std::move(line), writer] { Respond(line, writer); })) {
    NoteLimitReached(Limit::kMonitoringQueue);
    writer->Send(PlainResponse(429, "too many monitoring requests are queued: retry later\n"));
  }
}

void EtcdMonitor::Respond(const rpc::HttpRequest& request,
                          const std::shared_ptr<rpc::ResponseWriter>& writer) const {
  constexpr std::array<std::string_view, 5> kRoots = {"/metrics", "/version", "/health", "/livez",
                                                      "/readyz"};
  const std::string& path = request.path;
  if (request.method != "GET" && request.method != "HEAD" &&
      std::ranges::count(kRoots, path.substr(0, path.find('/', 1))) > 0) {
    writer->Send(PlainResponse(405, "Method Not Allowed\n"));
  } else if (path == "/metrics") {
    writer->Send(
        {.type = "text/plain; version=0.0.4; charset=utf-8", .body = setup_.render_metrics()});
  } else if (path == "/version") {
    const JsonObject versions = {{"etcdserver", kEtcdVersion},
                                 {"etcdcluster", kEtcdClusterVersion},
                                 {"storage", kEtcdClusterVersion}};
    writer->Send({.body = versions.Text()});
  } else if (path == "/health") {
    ServeHealth(setup_, request, writer);
  } else if (!ServeChecks(setup_, request, writer)) {
    writer->Send(PlainResponse(404, "404 page not found\n"));
  }
}

}  // namespace firn::server
