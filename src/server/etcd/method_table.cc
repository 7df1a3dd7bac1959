// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/method_table.h"

#include "server/etcd/etcd_error.h"
#include "server/service/calls.h"

namespace firn::server {
namespace {

using google::protobuf::Message;

// A unary call that is answered like its JSON counterpart.
class EtcdCall final : public UnaryCall {
 public:
  EtcdCall(const ServiceContext& node, Method method, const MethodHandler* handler)
      : UnaryCall(node, method), handler_(*handler) {}

 private:
  Message& request() override { return *request_; }
  const Message& response() const override { return *response_; }
  void Begin() override { handler_.answer(*this, *request_, *response_); }

  const MethodHandler& handler_;
  const std::unique_ptr<Message> request_{handler_.request->New()};
  const std::unique_ptr<Message> response_{handler_.response->New()};
};

}  // namespace

void MethodTable::AddUnary(Method method, Paths paths, MethodHandler handler) {
  const MethodHandler& unguarded = unary_.emplace_back(handler);
  AddMethod<EtcdCall>(grpc_, node_.server, method, &unguarded);  // UnaryCall runs the guard.
  handler.answer = [this, method, &unguarded](CallContext& call, const Message& request,
                                              Message& response) {
    node_.server.guard.Run(method, call, request,
                           [&] { unguarded.answer(call, request, response); });
  };
  AddPathsAndMetrics(method, paths, std::move(handler));
}

void MethodTable::AddStream(Method method, Paths paths, StreamFactory make, MethodHandler handler) {
  handler.listen = [&node = node_, method, make](const Caller& caller,
                                                 const std::shared_ptr<Outbox>& outbox) {
    const bool needs_leader = caller.Metadata("hasleader") == "true";
    if (needs_leader && node.server.replica.etcd().leader.value == 0 &&
        node.streams.has_had_leader()) {
      outbox->End(kErrNoLeader);
      return std::shared_ptr<RequestListener>();
    }
    node.streams.Add(outbox, needs_leader);
    const Credentials credentials = caller.GetCredentials();
    return std::shared_ptr<RequestListener>(std::make_shared<GuardedStream>(
        GuardedStream::Setup{.guard = node.server.guard,
                             .workers = node.server.workers,
                             .method = method,
                             .credentials = credentials,
                             .outbox = outbox,
                             .handler = make(node, credentials, outbox)}));
  };
  AddMethod<DuplexCall>(grpc_, node_.server, method, handler.request, handler.listen);
  AddPathsAndMetrics(method, paths, std::move(handler));
}

void MethodTable::AddPathsAndMetrics(Method method, Paths paths, MethodHandler handler) {
  handler.metrics = &metrics_.try_emplace(method, node_.server.clock).first->second;
  handler.method = method;
  grpc_[PathOf(method)].metrics = handler.metrics;
  grpc_[PathOf(method)].list_limit = handler.list_limit;
  for (const char* path : paths) {
    json_[path] = handler;
  }
}

MethodTable::MethodTable(EtcdNode& node) : node_(node) {
  RegisterKvService(*this);
  RegisterLeaseService(*this);
  RegisterWatchService(*this);
  RegisterClusterService(*this);
  RegisterMaintenanceService(*this);
  RegisterAuthService(*this);
  RegisterLockService(*this);
}

// Clients older than 3.4 use the /v3beta prefix.
const MethodHandler* MethodTable::Find(std::string_view path) const {
  for (const std::string_view version : {"/v3", "/v3beta"}) {
    if (path.starts_with(version) && path.substr(version.size()).starts_with('/')) {
      const auto found = json_.find(path.substr(version.size()));
      return found == json_.end() ? nullptr : &found->second;
    }
  }
  return nullptr;
}

}  // namespace firn::server
