// SPDX-License-Identifier: Apache-2.0
#include "server/sweeper.h"

#include <chrono>

#include "net/log.h"
#include "server/member/lanes.h"

namespace firn::server {

Sweeper::Sweeper(ServiceContext& context, FirnServices& services, bool reloads_certificates)
    : context_(context),
      services_(services),
      sweep_(context.scheduler, kSweepLane, [this] { Sweep(); }),
      reload_(context.scheduler, kSweepLane, [this] { ReloadCertificates(); }) {
  constexpr std::chrono::seconds kSweepInterval{1};
  constexpr std::chrono::seconds kCertificateInterval{10};
  sweep_.Start(kSweepInterval);
  if (reloads_certificates) {
    reload_.Start(kCertificateInterval);
  }
}

Sweeper::~Sweeper() {
  sweep_.Stop();
  reload_.Stop();
}

void Sweeper::Sweep() {
  services_.Sweep();
  context_.streams.Sweep();
  context_.measured.access_log.ReportOmitted();
  if (context_.replica.cluster_level() >= kLevelOfPings) {
    context_.peers.Ping();
  }
}

void Sweeper::ReloadCertificates() {
  if (const Result<void> read = context_.peers.ReadCertificates(); !read) {
    Log(LogLevel::kWarning, "failed to reload certificates", {{"why", read.error().context}});
  }
}

}  // namespace firn::server
