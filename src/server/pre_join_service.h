// SPDX-License-Identifier: Apache-2.0
//
// The client port of a node that is in no cluster yet. Nodes that wait for each other ask who is
// there, and are told (GetStatus, with cluster 0); everybody else hears why to ask elsewhere.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "firn/result.h"
#include "server/config.h"
#include "server/services/client_port.h"

namespace firn::server {

class PreJoinService {
 public:
  struct Setup {
    std::unique_ptr<ClientListener> listener;  // Bound, not started. Closed at the end.
    const Config& config;
    const Clock& clock;
    std::string directory;  // As FormatId shows it.
    std::string peer_address;
    std::vector<std::string> awaited_addresses;
    std::string why;  // Lower case, without a final period.
  };
  // Fails like RpcServer::Start.
  static Result<std::unique_ptr<PreJoinService>> Open(Setup setup);

 private:
  explicit PreJoinService(const Limits& limits) : budget_{limits.RequestBudgetBytes()} {}

  RequestBudget budget_;
  std::unique_ptr<ClientPort> port_;
};

}  // namespace firn::server
