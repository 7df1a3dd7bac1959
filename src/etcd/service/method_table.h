// SPDX-License-Identifier: Apache-2.0
//
// Maps gRPC method names and JSON paths to the etcd API's handlers.
#pragma once

#include <google/protobuf/message.h>

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/service/etcd_node.h"
#include "rpc/server_call.h"
#include "server/services/access_guard.h"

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
};

class MethodTable {
 public:
  // `node` outlives the table and its service.
  explicit MethodTable(EtcdNode& node);

  const MethodMap& grpc_methods() const { return grpc_; }
  // Returns null for an unknown path.
  const MethodHandler* Find(std::string_view path) const;

 private:
  using Paths = std::initializer_list<const char*>;
  template <typename Request, typename Response>
  using Answer = void (*)(EtcdNode&, CallContext&, const Request&, Response&);
  using Handle = std::shared_ptr<StreamHandler> (*)(EtcdNode&, const Credentials&,
                                                    std::shared_ptr<Outbox>);

  void AddKv();
  void AddLeaseAndWatch();
  void AddCluster();
  void AddMaintenance();
  void AddAuth();
  void AddLocks();

  template <typename Request, typename Response>
  void Add(Method method, Paths paths, Answer<Request, Response> answer);
  void AddUnary(Method method, Paths paths, MethodHandler handler);
  template <typename Request, typename Response>
  void AddStreams(Method method, Paths paths, Handle handle, bool has_single_response = false);

  EtcdNode& node_;
  std::deque<MethodHandler> unary_;
  MethodMap grpc_;
  std::map<std::string, MethodHandler, std::less<>> json_;
};

}  // namespace firn::server
