// SPDX-License-Identifier: Apache-2.0
//
// The ServerSnapshot of a ClusterConnection. In a forked child, it leaves everything to the parent.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>

#include "client/database/cluster_link.h"
#include "db/remote/connection.h"

namespace firn::client {

class MemberSnapshot final : public remote::ServerSnapshot {
 public:
  // `hold_id` is 0 without a hold.
  MemberSnapshot(SharedLink shared, SnapshotName name, std::chrono::milliseconds timeout,
                 std::uint64_t hold_id)
      : link_(std::move(shared)),
        name_(std::move(name)),
        renewal_(link().leases().RenewSnapshot(name_, timeout)),
        hold_id_(hold_id) {}
  ~MemberSnapshot() override {
    if (is_inherited()) {
      return;
    }
    MemberSnapshot::EndHold();
    link().leases().StopRenewing(renewal_);
    if (ClaimRelease()) {
      link().leases().ReleaseSnapshot(std::move(name_));
    }
  }

  void EndHold() override {
    if (const std::uint64_t id = ClaimHold(); id != 0 && !is_inherited()) {
      link().leases().ReleaseHold(id);
    }
  }

  bool is_inherited() const { return link_->is_inherited(); }
  ClusterLink& link() const { return **link_; }
  const SharedLink& shared_link() const { return link_; }
  const SnapshotName& name() const { return name_; }
  // The first caller must end the hold or the snapshot. Later ones get 0 or false.
  std::uint64_t ClaimHold() { return hold_id_.exchange(0); }
  bool ClaimRelease() { return !is_released_.exchange(true); }

 private:
  const SharedLink link_;
  SnapshotName name_;
  const Leases::SnapshotHandle renewal_;
  std::atomic<std::uint64_t> hold_id_;
  std::atomic<bool> is_released_{false};
};

}  // namespace firn::client
