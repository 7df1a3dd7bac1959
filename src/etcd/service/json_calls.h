// SPDX-License-Identifier: Apache-2.0
//
// Calls of etcd's API that came as JSON over HTTP. They wait for nothing: a call or an open stream
// is memory, and gets one of a few threads whenever there is something to do for it. Thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "base/mutex.h"
#include "etcd/service/method_table.h"
#include "rpc/support/worker_pool.h"
#include "server/http/http_message.h"
#include "server/http/response_writer.h"

namespace firn::server {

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

}  // namespace firn::server
