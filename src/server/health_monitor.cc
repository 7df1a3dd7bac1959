// SPDX-License-Identifier: Apache-2.0
#include "server/health_monitor.h"

#include <chrono>
#include <utility>

#include "server/etcd/etcd_api.h"
#include "server/member/lanes.h"

namespace firn::server {

HealthMonitor::HealthMonitor(ApiRuntime& runtime, HealthService& health,
                             std::function<void(const ReplicaStatus&)> on_status)
    : runtime_(runtime),
      health_(health),
      on_status_(std::move(on_status)),
      poll_(runtime.scheduler, kStatusLane, [this] { Poll(); }) {
  constexpr std::chrono::milliseconds kStatusInterval{50};
  Poll();
  poll_.Start(kStatusInterval);
}

HealthMonitor::~HealthMonitor() {
  poll_.Stop();
  runtime_.status_watch.End();
}

void HealthMonitor::AddEtcd(EtcdApi& etcd, std::function<void()> on_ready) {
  {
    const MutexLock lock(mutex_);
    etcd_ = &etcd;
    on_etcd_ready_ = std::move(on_ready);
  }
  Poll();
}

void HealthMonitor::Poll() {
  const MutexLock lock(mutex_);
  const ReplicaStatus status = runtime_.replica.Status();
  const bool serves = !runtime_.availability.is_stopping() && runtime_.availability.is_open() &&
                      !status.failure && WhyWritesFail(status).empty();
  if (std::exchange(serves_, serves) != serves) {
    health_.SetServing(serves);
  }
  if (etcd_ != nullptr) {
    etcd_->Poll(serves);
    if (on_etcd_ready_ && etcd_->is_published()) {
      std::exchange(on_etcd_ready_, nullptr)();
    }
  }
  on_status_(status);
  runtime_.status_watch.Poll();
  runtime_.key_mark.MaybeShareInBackground();
  runtime_.idle_tokens.MaybeNoteInBackground();
}

}  // namespace firn::server
