// SPDX-License-Identifier: Apache-2.0
//
// Serves the etcd API as JSON over HTTP/1.1, like etcd's gateway: methods under paths such as
// /v3/kv/put. Thread-safe.
#pragma once

#include <cstddef>
#include <memory>

#include "base/mutex.h"
#include "env/owned_lane.h"
#include "rpc/http/http_message.h"
#include "rpc/http/response_writer.h"
#include "server/etcd/catch_up_gate.h"
#include "server/service/method_table.h"

namespace firn::server {

class JsonGateway {
 public:
  // The arguments must outlive the gateway, which must outlive its HTTP server.
  JsonGateway(Scheduler& scheduler, const MethodTable& methods, CatchUpGate& gate)
      : methods_(methods),
        gate_(gate),
        lane_(scheduler, {.name = "firn-json", .threads = 4, .starts_on_demand = true}) {}
  // Waits for all calls to end. Destroying the HTTP server cancels the streams.
  ~JsonGateway();

  // Does not block: other threads do the work.
  void Handle(rpc::HttpRequest request, std::shared_ptr<rpc::ResponseWriter> writer);

 private:
  template <typename Interface>
  class Call;
  class Unary;
  class Stream;

  const MethodTable& methods_;
  CatchUpGate& gate_;
  Mutex mutex_;
  ConditionVariable idle_;
  std::size_t open_calls_ FIRN_GUARDED_BY(mutex_) = 0;
  // A call uses a thread only while it has work to do. Destroyed first.
  OwnedLane lane_;
};

}  // namespace firn::server
