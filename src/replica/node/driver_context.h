// SPDX-License-Identifier: Apache-2.0
//
// What the driver shares with its components: its configuration and its dependencies.
#pragma once

#include <cstdint>
#include <string>

#include "env/scheduler.h"
#include "replica/node/node_directory.h"
#include "replica/types/driver_config.h"
#include "replica/types/driver_host.h"
#include "replica/types/lanes.h"
#include "replica/types/peer_message.h"
#include "replica/types/timings.h"

namespace firn {

// A batch applies about this much, so that no reply waits for the rest of a long backlog.
inline constexpr std::uint64_t kAppliedBytesPerBatch = std::uint64_t{1} << 20;

// The references must outlive the driver.
struct DriverContext {
  DriverConfig config;
  const NodeSetup& node;
  PeerSender& peers;
  DriverHost& host;
  FileSystem& files = *node.environment.files;
  Scheduler& scheduler = *node.environment.scheduler;

  // Runs after the transfer jobs already queued. If it fails, a restart cleans up.
  void RemoveInBackground(const std::string& path) const {
    scheduler.Submit(kWholeStoreLane,
                     [this, path] { static_cast<void>(RemoveDirectory(files, path)); });
  }
};

}  // namespace firn
