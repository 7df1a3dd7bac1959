// SPDX-License-Identifier: Apache-2.0
//
// etcd's API as JSON over HTTP/1.1, as its own gateway has it: the same methods under paths such as
// /v3/kv/put, and the pages that monitors ask for. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "etcd/service/catch_up_gate.h"
#include "etcd/service/etcd_node.h"
#include "etcd/service/method_table.h"
#include "rpc/support/worker_pool.h"
#include "server/http/http_message.h"

namespace firn::server {

// --- Json calls.
//
// Calls of etcd's API that came as JSON over HTTP. They wait for nothing: a call or an open stream
// is memory, and gets one of a few threads whenever there is something to do for it. Thread-safe.

class JsonCalls {
 public:
  JsonCalls() = default;
  // Blocks until the last call has ended. The HTTP server has ended before, which cancels streams.
  ~JsonCalls();
  JsonCalls(const JsonCalls&) = delete;
  JsonCalls& operator=(const JsonCalls&) = delete;

  // `method` outlives the call.
  void Start(const MethodHandler& method, HttpRequest request,
             std::shared_ptr<ResponseWriter> writer);

 private:
  class Call;
  class Once;
  class Stream;

  void Add() FIRN_EXCLUDES(mutex_);
  void Remove() FIRN_EXCLUDES(mutex_);

  Mutex mutex_;
  ConditionVariable changed_;
  std::size_t under_way_ FIRN_GUARDED_BY(mutex_) = 0;
  WorkerPool threads_{"firn-json", WorkerPool::OnDemand{.threads_max = 4}};  // Ends first.
};

// --- Json gateway.

class JsonGateway {
 public:
  // All outlive the gateway. It outlives the HTTP server that it answers for.
  JsonGateway(const EtcdNode& node, const MethodTable& methods, CatchUpGate& gate,
              std::function<std::string()> render_metrics)
      : node_(node), methods_(methods), gate_(gate), render_metrics_(std::move(render_metrics)) {}

  // Does not wait: what there is to do is done by other threads.
  void Handle(HttpRequest request, std::shared_ptr<ResponseWriter> writer);

 private:
  HttpResponse Page(const std::string& path, const std::string& query) const;
  enum class Probe : std::uint8_t { kLiveness, kReadiness };
  HttpResponse Health(Probe probe) const;
  std::string Metrics() const;

  const EtcdNode& node_;
  const MethodTable& methods_;
  CatchUpGate& gate_;
  const std::function<std::string()> render_metrics_;
  WorkerPool pages_{"firn-health", 1};  // Monitors are answered whatever calls do.
  JsonCalls calls_;
};

}  // namespace firn::server
