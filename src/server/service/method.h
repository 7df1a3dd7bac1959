// SPDX-License-Identifier: Apache-2.0
//
// One row of the method table: everything that the server knows about an RPC. Each service lists
// its rows next to its handlers, and MethodTable serves them (docs/internals/services.md).
#pragma once

#include <google/protobuf/message.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string_view>
#include <typeinfo>
#include <vector>

#include "rpc/field_count.h"
#include "rpc/server_call.h"
#include "server/access/access_rule.h"
#include "server/config/limits.h"

namespace firn::server {

class Exchange;
class StreamHandler;
struct BoundMethod;
struct StreamContext;

// What clients see of a method. A stream handler may also serve a unary method, such as Lock.
enum class RpcType : std::uint8_t { kUnary, kServerStream, kBidiStream };

// The row of the live page in which a method's calls appear.
enum class RequestGroup : std::uint8_t {
  kGet,
  kScan,
  kWrite,
  kEtcdRange,
  kEtcdPut,
  kEtcdDelete,
  kEtcdTxn,
  kEtcdLease,
  kOther,
};

// A handler with its types erased. The functions of handlers.h make these.
struct MethodHandler {
  const std::type_info* service;
  RpcType type;
  // These return the default instances.
  const google::protobuf::Message& (*request)();
  const google::protobuf::Message& (*response)();
  std::shared_ptr<rpc::ServerCall> (*new_grpc_call)(const BoundMethod& method);
  // For a unary handler: constructs the exchange inside its gRPC call.
  Exchange* (*construct_exchange)(void* at) = nullptr;
  // Exactly one of these is set.
  std::unique_ptr<Exchange> (*new_exchange)() = nullptr;
  std::shared_ptr<StreamHandler> (*new_stream)(const StreamContext& stream) = nullptr;
};

struct Method {
  std::string_view path;  // "/etcdserverpb.KV/Range", which also labels the method's metrics.
  AccessRule rule;
  MethodHandler handler;
  std::array<std::string_view, 2> json_paths{};  // Below /v3. Unused ones are empty.
  RequestGroup group = RequestGroup::kOther;
  // Bounds the repeated fields of a request before it is parsed. Optional.
  rpc::ListLimit (*list_limit)(const Limits& limits) = nullptr;

  // "etcdserverpb.KV/Range"
  std::string_view name() const { return path.substr(1); }
};

// Returns the rows of several services, in order.
template <typename... Services>
std::vector<Method> MethodsOf() {
  std::vector<Method> all;
  for (const auto& rows : {Services::Methods()...}) {
    all.insert(all.end(), rows.begin(), rows.end());
  }
  return all;
}

}  // namespace firn::server
