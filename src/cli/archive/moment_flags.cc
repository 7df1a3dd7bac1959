// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/moment_flags.h"

#include "base/check.h"
#include "cli/archive/time_text.h"
#include "env/thread_scheduler.h"

namespace firn::cli {

MomentFlags::MomentFlags(const Command& command, const std::string& time_flag,
                         const StrictFlag& strict)
    : command_(command),
      strict_(strict),
      time_flag_(time_flag),
      time_(command.Option(time_flag + (time_flag == "--at" ? ",--to" : ",--at"),
                           "Time of the state: '10m ago', 11:42, 2026-12-26T11:42:43Z")),
      revision_(UnsignedOption(command, "--revision", "Last firn.v1 revision of the state")),
      etcd_revision_(UnsignedOption(command, "--etcd-revision", "Last etcd revision of the state")),
      from_(FromOption(command)) {
  command.argument(time_flag).Excludes({"--revision", "--etcd-revision"});
  command.argument("--revision").Excludes({"--etcd-revision"});
}

bool MomentFlags::has_any() const {
  return command_.Has(time_flag_) || command_.Has("--revision") ||
         command_.Has("--etcd-revision") || command_.Has("--from");
}

Result<WantedMoment> MomentFlags::Read() const {
  WantedMoment wanted;
  if (command_.Has(time_flag_)) {
    FIRN_TRY_ASSIGN(
        wanted.time,
        ParsePastTime(time_, MillisecondOf(MakeThreadScheduler()->clock().ExactUnixNow())));
  } else if (command_.Has("--revision")) {
    wanted.revision = revision_;
  } else if (command_.Has("--etcd-revision")) {
    wanted.etcd_revision = etcd_revision_;
  }
  return wanted;
}

Result<void> MomentFlags::WarnOrStop(const FoundMoment& found, std::FILE* warnings) const {
  for (const std::string& warning : found.warnings) {
    FIRN_TRY(strict_.WarnOrStop(warning, warnings));
  }
  return {};
}

const std::string& FromOption(const Command& command) {
  return command.Option("--from",
                        "Use only this cluster or member, as 'firn archive list' names it");
}

}  // namespace firn::cli
