// SPDX-License-Identifier: Apache-2.0
#include "server/rpc_options.h"

#include <algorithm>

#include "env/usable_cpus.h"
#include "server/service/client_port.h"

namespace firn::server {

rpc::RpcServer::Options RpcOptionsOf(const Config& config, Scheduler& scheduler, const Clock& clock,
                                     rpc::RequestBudget& budget) {
  // When a loop saturates a CPU, its calls cause about as much work in the rest of the node.
  constexpr std::size_t kProcessorsPerLoop = 4;
  return {.scheduler = scheduler,
          .clock = clock,
          .budget = budget,
          .session = SessionOptionsFor(config.limits, {}),
          .loops = std::max<std::size_t>(1, UsableCpus() / kProcessorsPerLoop),
          .tls = config.tls,
          .client_certificates = config.client_certificates};
}

}  // namespace firn::server
