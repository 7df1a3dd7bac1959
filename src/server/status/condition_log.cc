// SPDX-License-Identifier: Apache-2.0
#include "server/status/condition_log.h"

#include "base/descriptor_shortage.h"
#include "net/log.h"

namespace firn::server {

void ConditionLog::Write(const ConditionChanges& changes) const {
  for (const auto& [step, condition] : changes) {
    const bool has_ended = step == ConditionChange::Step::kEnded;
    const LogLevel level = has_ended ? LogLevel::kInfo : LogLevel::kWarning;
    if (condition.kind == NodeCondition::Kind::kDiskFull) {
      has_ended ? Log(level, "the disk has space again")
                : Log(level, "the disk is full: writes resume once space is freed",
                      {{"data", directory}});
    } else if (condition.kind == NodeCondition::Kind::kOutOfDescriptors) {
      Log(level, has_ended ? "file descriptors are available again" : kDescriptorShortage,
          {{"open_files", std::to_string(descriptor_limit())}});
    } else if (condition.kind == NodeCondition::Kind::kRepair) {
      has_ended
          ? Log(level, "repair finished")
          : Log(level, "repair needed", {{"what", condition.cause}, {"advice", condition.advice}});
    }
  }
}

}  // namespace firn::server
