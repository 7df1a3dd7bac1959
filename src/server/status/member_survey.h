// SPDX-License-Identifier: Apache-2.0
//
// Collects the other members' summaries in the background. It calls a member when that connects,
// and then twice a minute, because a quick restart with other settings may go unnoticed. While
// anybody reads the results, it calls once a second, however many readers there are. Readers never
// wait for a call, and a slow member delays no other. Thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "firn/result.h"
#include "server/status/member_summary.h"
#include "server/status/node_report.h"

namespace firn::server {

struct SurveyedMember {
  MemberSummary summary;
  bool is_fresh = false;  // Otherwise only its version, name and URLs still hold.
};

class MemberSurvey {
 public:
  struct Setup {
    const Clock& clock;
    // Blocks, for about a second at most.
    std::function<Result<MemberSummary>(const MemberStatus&)> ask;
    // Runs a task that refers to the survey, beside other such tasks.
    std::function<void(std::function<void()>)> post;
  };
  explicit MemberSurvey(Setup setup) : setup_(std::move(setup)) {}

  // Starts the calls that are due. Call every kInterval.
  void Poll(const NodeReport& report) FIRN_EXCLUDES(mutex_);
  // Returns the members that have ever responded, and keeps the survey running for a while.
  std::map<NodeId, SurveyedMember> Read() FIRN_EXCLUDES(mutex_);
  // Returns NodeReport::has_archive. Unlike Read, it causes no calls.
  std::map<NodeId, bool> HasArchive() const FIRN_EXCLUDES(mutex_);

  static constexpr std::chrono::seconds kInterval{1};
  static constexpr std::chrono::seconds kIdleInterval{30};
  static constexpr std::chrono::seconds kFreshTime{5};
  static constexpr std::chrono::seconds kWatchTime{20};  // After the last Read.

 private:
  struct Entry {
    std::optional<MemberSummary> summary;
    std::chrono::nanoseconds answered_at{0};
    std::chrono::nanoseconds due_at{0};  // Of the next call, if there are no readers.
    std::optional<bool> has_archive;
    bool has_answered_since_connecting = false;
    bool is_calling = false;
  };

  void Ask(const MemberStatus& member) FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  mutable Mutex mutex_;
  std::map<NodeId, Entry> entries_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds watched_until_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn::server
