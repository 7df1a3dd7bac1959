// SPDX-License-Identifier: Apache-2.0
#include "server/status/cluster_observer.h"

#include <utility>

namespace firn::server {

ClusterObserver::ClusterObserver(const Setup& setup)
    : setup_(setup),
      survey_({.clock = setup.clock, .ask = setup.ask, .post = [this](std::function<void()> call) {
                 callers_.Submit(std::move(call));
               }}) {
  Observe();
}

void ClusterObserver::Tick() {
  lane_.TrySubmit(1, [this] { Observe(); });
}

void ClusterObserver::Observe() {
  const NodeReport report = setup_.report();
  std::string summary = Encode(SummarizeMember(report));
  {
    const MutexLock lock(published_->mutex);
    published_->summary = std::move(summary);
  }
  survey_.Poll(report);
  std::vector<NodeEvent> events;
  {
    const MutexLock lock(mutex_);
    events_.NoteConditions(conditions_.NoteReport(report));
    events = events_.Note(report);
  }
  setup_.log.Write(events);
}

void ClusterObserver::NoteStatus(const ReplicaStatus& status) {
  ConditionChanges changes;
  {
    const MutexLock lock(mutex_);
    changes = conditions_.NoteStatus(status);
    events_.NoteConditions(changes);
  }
  setup_.log.Write(changes);
}

ClusterReport ClusterObserver::Report() {
  ClusterReport report{.node = setup_.report(), .others = survey_.Read()};
  const MutexLock lock(mutex_);
  report.events = events_.events();
  return report;
}

std::function<std::string()> ClusterObserver::SummarySource() const {
  return [published = published_] {
    const MutexLock lock(published->mutex);
    return published->summary;
  };
}

}  // namespace firn::server
