// SPDX-License-Identifier: Apache-2.0
//
// Maps gRPC method names and JSON paths to the etcd API's handlers.
#pragma once

#include <google/protobuf/message.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "rpc/server_call.h"
#include "server/etcd/etcd_node.h"
#include "server/service/guarded_stream.h"

namespace firn::server {

// A method with the types of its messages erased.
struct MethodHandler {
  // Message prototypes with static lifetime.
  const google::protobuf::Message* request = nullptr;
  const google::protobuf::Message* response = nullptr;
  // Exactly one of `answer` and `listen` is set.
  std::function<void(CallContext&, const google::protobuf::Message&, google::protobuf::Message&)>
      answer{};
  MakeListener listen{};
  bool has_single_response = false;  // With `listen`: the stream has only one response.
  CallMetrics* metrics = nullptr;    // Shared by gRPC and JSON calls.
  Method method{};
  ListLimit list_limit{};
};

class MethodTable {
 public:
  // `node` outlives the table and its service.
  explicit MethodTable(EtcdNode& node);

  const Limits& limits() const { return node_.server.limits; }
  const MethodMap& grpc_methods() const { return grpc_; }
  const std::map<Method, CallMetrics>& metrics() const { return metrics_; }
  // Returns null for an unknown path.
  const MethodHandler* Find(std::string_view path) const;

  using Paths = std::initializer_list<const char*>;
  using StreamFactory = std::shared_ptr<StreamHandler> (*)(EtcdNode&, const Credentials&,
                                                           std::shared_ptr<Outbox>);

  // These register a method for gRPC and, under `paths`, for JSON.
  template <typename Request, typename Response>
  void Add(Method method, Paths paths,
           void (*answer)(EtcdNode&, CallContext&, const Request&, Response&),
           const ListLimit& list_limit = {}) {
    const auto erased = [&node = node_, answer](CallContext& call, auto& request, auto& response) {
      answer(node, call, static_cast<const Request&>(request), static_cast<Response&>(response));
    };
    AddUnary(method, paths,
             {.request = &Request::default_instance(),
              .response = &Response::default_instance(),
              .answer = erased,
              .list_limit = std::move(list_limit)});
  }
  template <typename Request, typename Response>
  void AddStreams(Method method, Paths paths, StreamFactory make,
                  bool has_single_response = false) {
    AddStream(method, paths, make,
              {.request = &Request::default_instance(),
               .response = &Response::default_instance(),
               .has_single_response = has_single_response});
  }

 private:
  void AddUnary(Method method, Paths paths, MethodHandler handler);
  void AddStream(Method method, Paths paths, StreamFactory make, MethodHandler handler);
  void AddPathsAndMetrics(Method method, Paths paths, MethodHandler handler);

  EtcdNode& node_;
  std::map<Method, CallMetrics> metrics_;
  std::deque<MethodHandler> unary_;
  MethodMap grpc_;
  std::map<std::string, MethodHandler, std::less<>> json_;
};

template <typename Handler>
std::shared_ptr<StreamHandler> MakeStream(EtcdNode& node, const Credentials& credentials,
                                          std::shared_ptr<Outbox> outbox) {
  return std::make_shared<Handler>(node, credentials, std::move(outbox));
}

// Each is defined next to the service's handlers.
void RegisterKvService(MethodTable& table);
void RegisterLeaseService(MethodTable& table);
void RegisterWatchService(MethodTable& table);
void RegisterClusterService(MethodTable& table);
void RegisterMaintenanceService(MethodTable& table);
void RegisterAuthService(MethodTable& table);
void RegisterLockService(MethodTable& table);

}  // namespace firn::server
