// SPDX-License-Identifier: Apache-2.0
#include "server/sweeper.h"

#include <chrono>

#include "net/log.h"
#include "server/member/lanes.h"

namespace firn::server {

Sweeper::Sweeper(ApiRuntime& runtime, FirnServices& services)
    : runtime_(runtime),
      services_(services),
      sweep_(runtime.scheduler, kSweepLane, [this] { Sweep(); }) {
  constexpr std::chrono::seconds kSweepInterval{1};
  sweep_.Start(kSweepInterval);
}

Sweeper::~Sweeper() { sweep_.Stop(); }

void Sweeper::Sweep() {
  services_.Sweep();
  runtime_.streams.Sweep();
  runtime_.measured.access_log.ReportOmitted();
  for (const std::string& line :
       limit_log_.TakeDueLines(CountsOfAllLimits(), runtime_.clock.Now())) {
    net::Log(net::LogLevel::kWarning, line);
  }
  runtime_.peers.Ping();
}

}  // namespace firn::server
