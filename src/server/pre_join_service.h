// SPDX-License-Identifier: Apache-2.0
//
// Serves the client port until the node is in a cluster. GetStatus reports cluster 0, so waiting
// nodes can discover each other. All other calls fail with advice to try another node.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "cluster/membership/calls.h"
#include "firn/result.h"
#include "net/client_listener.h"
#include "rpc/rpc_server.h"
#include "server/config/config.h"
#include "server/service/client_port.h"

namespace firn::server {

// Thread-safe.
class WaitingNode {
 public:
  struct State {
    cluster::PeerReply reply;
    std::string why;  // What the node is waiting for.
  };

  void Set(State state) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    state_ = std::move(state);
  }
  State Get() const FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    return state_;
  }

 private:
  mutable Mutex mutex_;
  State state_ FIRN_GUARDED_BY(mutex_);
};

// Serves on a bound listener until the port is destroyed. `node` must outlive the port.
Result<std::unique_ptr<ClientPort>> ServePreJoin(const Config& config,
                                                 rpc::RpcServer::Options server,
                                                 std::unique_ptr<net::ClientListener> listener,
                                                 const WaitingNode& node);

}  // namespace firn::server
