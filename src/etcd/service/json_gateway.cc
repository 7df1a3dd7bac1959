// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/json_gateway.h"

#include <utility>

#include "etcd/service/json_text.h"
#include "etcd/service/maintenance_methods.h"
#include "server/http/origin.h"

namespace firn::server {

void JsonGateway::Handle(HttpRequest request, std::shared_ptr<ResponseWriter> writer) {
  if (request.method == "GET" || request.method == "HEAD") {
    return pages_.Post([this, path = std::move(request.path), query = std::move(request.query),
                        writer = std::move(writer)] { writer->Send(Page(path, query)); });
  }
  const MethodHandler* method = methods_.Find(request.path);
  if (method == nullptr) {
    return writer->Send(Failure({RpcCode::kNotFound, "Not Found"}));
  }
  if (request.method != "POST" && request.method != "PUT" && request.method != "DELETE") {
    return writer->Send(Failure({RpcCode::kUnimplemented, "Method Not Allowed"}));
  }
  if (IsFromAnotherOrigin(request)) {
    return writer->Send(
        Failure({RpcCode::kPermissionDenied,
                 "permission denied: a browser's page of another origin sends this "
                 "request; serve the page from this address, or ask from a program"}));
  }
  gate_.Enter([this, method, request = std::move(request),
               writer = std::move(writer)](bool is_admitted) mutable {
    if (!is_admitted) {
      return writer->Send(
          Failure({RpcCode::kUnavailable,
                   "etcdserver: this member has not caught up with its cluster since it started: "
                   "ask another member, or check the quorum with `firn status`"}));
    }
    calls_.Start(*method, std::move(request), std::move(writer));
  });
}

HttpResponse JsonGateway::Page(const std::string& path, const std::string& query) const {
  if (path == "/version") {
    return {.body = std::string("{\"etcdserver\":\"") + kEtcdVersion + "\",\"etcdcluster\":\"" +
                    kEtcdClusterVersion + "\"}"};
  }
  const bool is_serializable = ("&" + query + "&").find("&serializable=true&") != std::string::npos;
  if (path == "/livez" || (path == "/health" && is_serializable)) {
    return Health(Probe::kLiveness);
  }
  if (path == "/health" || path == "/readyz") {
    return Health(Probe::kReadiness);
  }
  if (path == "/metrics") {
    return {.type = "text/plain; version=0.0.4; charset=utf-8", .body = Metrics()};
  }
  return Failure({RpcCode::kNotFound, "Not Found"});
}

// Liveness ignores the quorum: restarting a healthy survivor would not bring it back.
HttpResponse JsonGateway::Health(Probe probe) const {
  const ReplicaStatus status = node_.node.replica.Status();
  const std::string reason = status.failure                  ? status.failure->Describe()
                             : probe == Probe::kLiveness     ? ""
                             : status.raft.leader.value == 0 ? "RAFT NO LEADER"
                             : status.is_catching_up         ? "CATCHING UP"
                                                             : "";
  return {.status = reason.empty() ? 200 : 503,
          .body = std::string("{\"health\":\"") + (reason.empty() ? "true" : "false") +
                  "\",\"reason\":" + Quoted(reason) + "}"};
}

// Firn's own, and those of etcd that alarms are commonly set on.
std::string JsonGateway::Metrics() const {
  const ReplicaStatus status = node_.node.replica.Status();
  const auto gauge = [](const std::string& name, const std::string& help, std::int64_t value) {
    return "# HELP " + name + " " + help + "\n# TYPE " + name + " gauge\n" + name + " " +
           std::to_string(value) + "\n";
  };
  return render_metrics_() +
         gauge("etcd_server_has_leader", "Whether this node knows a leader.",
               status.raft.leader.value != 0 ? 1 : 0) +
         gauge("etcd_server_is_leader", "Whether this node leads.",
               status.raft.role == RaftRole::kLeader ? 1 : 0) +
         gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes in tables and memtables.",
               StoredBytes(*node_.node.replica.engine()));
}

}  // namespace firn::server
