// SPDX-License-Identifier: Apache-2.0
#include "server/status/condition_log.h"

#include "base/descriptor_shortage.h"
#include "env/descriptor_table.h"
#include "net/log.h"
#include "server/member/status_queries.h"
#include "server/status/health_diagnosis.h"

namespace firn::server {
namespace {

// A full disk intermittently has free space, until a compaction fills it again.
constexpr std::chrono::seconds kDiskRecoveryDelay{10};

}  // namespace

void ConditionLog::Note(const ReplicaStatus& status) {
  LogFullDisk(IsDiskFull(status));
  LogDescriptorShortage();
  // A small store can be found damaged and be replaced between two calls.
  if (std::exchange(store_repairs_, status.store_repairs.count) != status.store_repairs.count) {
    ReplicaStatus before = status;
    before.store_damage = status.store_repairs.last_damage;
    LogRepair(before);
  }
  LogRepair(status);
}

void ConditionLog::LogFullDisk(bool is_full) {
  const std::chrono::nanoseconds now = clock_.Now();
  if (is_full) {
    if (!disk_full_at_) {
      Log(LogLevel::kWarning, "the disk is full: writes resume once space is freed",
          {{"data", directory_}});
    }
    disk_full_at_ = now;
  } else if (disk_full_at_ && now - *disk_full_at_ >= kDiskRecoveryDelay) {
    Log(LogLevel::kInfo, "the disk has space again");
    disk_full_at_.reset();
  }
}

void ConditionLog::LogDescriptorShortage() {
  const bool lacks = posix::LacksDescriptors();
  if (std::exchange(lacks_descriptors_, lacks) != lacks) {
    Log(lacks ? LogLevel::kWarning : LogLevel::kInfo,
        lacks ? kDescriptorShortage : "file descriptors are available again",
        {{"open_files", std::to_string(descriptor_limit_())}});
  }
}

void ConditionLog::LogRepair(const ReplicaStatus& status) {
  const std::optional<HealthProblem> problem = RepairProblem(status);
  const std::string what = problem ? problem->reason : "";
  if (std::exchange(logged_repair_, what) == what) {
    return;
  }
  if (problem) {
    Log(LogLevel::kWarning, "repair needed", {{"what", what}, {"advice", problem->next_step}});
  } else {
    Log(LogLevel::kInfo, "repair finished");
  }
}

}  // namespace firn::server
