// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/duty_failures.h"

#include <algorithm>
#include <string>
#include <utility>

namespace firn {

std::optional<ArchiveNotice> DutyFailures::Note(ArchiveDuty duty, const Result<void>& result,
                                                Time now) {
  constexpr Time kPauseMax = std::chrono::minutes(1);
  constexpr int kOutagePerPause = 16;
  const bool is_log = duty == ArchiveDuty::kLog;
  if (result) {
    const auto ended = failures_.extract(duty);
    if (duty == ArchiveDuty::kProof && std::exchange(announces_proof_, false)) {
      return ArchiveNotice{ArchiveNotice::Kind::kResumed,
                           "working again: the new store is archived"};
    }
    if (!ended || !ended.mapped().is_announced) {
      return std::nullopt;
    }
    if (is_log) {
      Tick(Time::max());
    }
    return ArchiveNotice{ArchiveNotice::Kind::kResumed,
                         "working again: " + std::string(Describe(duty))};
  }
  Failure& failure = failures_.try_emplace(duty, Failure{result.error(), now}).first->second;
  failure.error = result.error();
  failure.is_paused = true;
  // An attempt of any other duty may move many bytes.
  failure.retry_at =
      is_log ? now : now + std::min((now - failure.since) / kOutagePerPause, kPauseMax);
  // An outage fails every duty, and needs one notice.
  if ((!is_log && IsFailing(ArchiveDuty::kLog)) || std::exchange(failure.is_announced, true)) {
    return std::nullopt;
  }
  return ArchiveNotice{ArchiveNotice::Kind::kFailing,
                       "failing, and retrying: " + failure.error.Describe()};
}

void DutyFailures::AnnounceAgain(ArchiveDuty duty) {
  if (IsFailing(duty)) {
    failures_.at(duty).is_announced = false;
  }
}

void DutyFailures::Tick(Time now) {
  for (auto& [duty, failure] : failures_) {
    failure.is_paused &= now < failure.retry_at;
  }
}

void DutyFailures::ShortenPauses() {
  for (auto& [duty, failure] : failures_) {
    failure.retry_at = failure.since;
  }
}

std::map<ArchiveDuty, Error> DutyFailures::errors() const {
  std::map<ArchiveDuty, Error> errors;
  for (const auto& [duty, failure] : failures_) {
    errors.emplace(duty, failure.error);
  }
  return errors;
}

}  // namespace firn
