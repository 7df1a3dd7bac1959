// SPDX-License-Identifier: Apache-2.0
//
// Logs when a lasting condition of the node begins or ends: a full disk, a shortage of descriptors,
// damage. Not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "replica/replica.h"

namespace firn::server {

class ConditionLog {
 public:
  // `clock` outlives the log. `descriptor_limit` returns the process's current limit.
  ConditionLog(const Clock& clock, std::string directory,
               std::function<std::size_t()> descriptor_limit)
      : clock_(clock),
        directory_(std::move(directory)),
        descriptor_limit_(std::move(descriptor_limit)) {}

  // Call periodically.
  void Note(const ReplicaStatus& status);

 private:
  void LogFullDisk(bool is_full);
  void LogDescriptorShortage();
  void LogRepair(const ReplicaStatus& status);

  const Clock& clock_;
  const std::string directory_;
  const std::function<std::size_t()> descriptor_limit_;
  bool lacks_descriptors_ = false;
  std::optional<std::chrono::nanoseconds> disk_full_at_;  // Last seen full; reset on recovery.
  std::string logged_repair_;
  std::uint64_t store_repairs_ = 0;
};

}  // namespace firn::server
