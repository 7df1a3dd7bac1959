// SPDX-License-Identifier: Apache-2.0
//
// Looks at the node once a second, on a lane of its own. It records events, keeps the summary
// that other members ask for, and surveys those members. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/owned_lane.h"
#include "server/status/cluster_page.h"
#include "server/status/condition_detector.h"
#include "server/status/condition_log.h"
#include "server/status/event_log.h"
#include "server/status/member_survey.h"

namespace firn::server {

class ClusterObserver {
 public:
  struct Setup {
    Scheduler& scheduler;
    const Clock& clock;
    std::function<NodeReport()> report;                             // Needs no tables.
    std::function<Result<MemberSummary>(const MemberStatus&)> ask;  // See MemberSurvey.
    ConditionLog log;
  };
  explicit ClusterObserver(const Setup& setup);

  // Call every MemberSurvey::kInterval. Does not block.
  void Tick();
  // See ConditionDetector::NoteStatus. Calls must not overlap.
  void NoteStatus(const ReplicaStatus& status) FIRN_EXCLUDES(mutex_);
  ClusterReport Report() FIRN_EXCLUDES(mutex_);
  const MemberSurvey& survey() const { return survey_; }
  // Returns a quick function for this node's encoded summary. It may outlive the observer.
  std::function<std::string()> SummarySource() const;

 private:
  struct Published {
    Mutex mutex;
    std::string summary FIRN_GUARDED_BY(mutex);
  };

  void Observe() FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  const std::shared_ptr<Published> published_ = std::make_shared<Published>();
  Mutex mutex_;
  ConditionDetector conditions_ FIRN_GUARDED_BY(mutex_){setup_.clock};
  EventLog events_ FIRN_GUARDED_BY(mutex_);
  MemberSurvey survey_;
  // Each runs its remaining tasks when it is destroyed, and those use the fields above it.
  OwnedLane callers_{setup_.scheduler,
                     {.name = "firn-survey", .threads = 8, .starts_on_demand = true}};
  OwnedLane lane_{setup_.scheduler, {.name = "firn-observe"}};
};

}  // namespace firn::server
