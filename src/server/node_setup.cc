// SPDX-License-Identifier: Apache-2.0
#include "server/node_setup.h"

#include "base/random.h"
#include "env/posix_file_system.h"
#include "server/process.h"
#include "server/services/client_port.h"

#include <algorithm>

namespace firn::server {

NodeSetup NodeSetupOf(const Config& config, const std::shared_ptr<Scheduler>& scheduler) {
  NodeSetup setup;
  setup.environment.files = PosixFileSystem();
  setup.environment.scheduler = scheduler;
  setup.environment.seed = EntropySeed();
  setup.directory = config.data;
  setup.engine = config.engine;
  setup.durability = config.durability;
  setup.boot_id = BootId();
  setup.log_segment_bytes = config.log_segment_bytes;
  return setup;
}

std::vector<std::string> AuthoritiesOfServers(const Config& config) {
  if (!config.server_authority.empty()) {
    return {config.server_authority};
  }
  std::vector<std::string> files{config.peer_tls.authority, config.tls.authority};
  std::erase(files, "");
  return files;
}

RpcServer::Options RpcOptionsOf(const Config& config, const Clock& clock, RequestBudget& budget,
                                MethodMap methods) {
  // When a loop saturates a CPU, its calls cause about as much work in the rest of the node.
  constexpr std::size_t kProcessorsPerLoop = 4;
  return {.clock = clock,
          .budget = budget,
          .session = SessionOptionsFor(config.limits, std::move(methods)),
          .loops = std::max<std::size_t>(1, ProcessorCount() / kProcessorsPerLoop),
          .tls = config.tls,
          .client_certificates = config.client_certificates};
}

}  // namespace firn::server
