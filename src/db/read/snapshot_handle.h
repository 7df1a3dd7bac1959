// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::Snapshot. Like an iterator, it shares ownership of its data and the directory
// lock, so it may outlive its Database without the files changing. A reader's snapshot also keeps
// its View, because the writer's compactions do not know of it.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/fork.h"
#include "db/tree/replicated_time.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/view.h"

namespace firn {
class Engine;
namespace remote {
class ReadView;
}  // namespace remote
}  // namespace firn

namespace firn::internal {

class SnapshotHandle {
 public:
  // Adopts a point that is already registered in the list, which `engine` keeps alive. If `hold`
  // has no View, reads use the current one.
  SnapshotHandle(std::shared_ptr<const Engine> engine, SnapshotList& list,
                 const SnapshotPoint& taken, ViewHold hold,
                 std::unique_ptr<SnapshotTime> time = nullptr)
      : engine_(std::move(engine)),
        lock_(std::move(hold.lock)),
        list_(&list),
        taken_(taken),
        view_(std::move(hold.view)),
        sequence_(*view_ != nullptr ? std::max(taken.sequence, (*view_)->oldest_readable)
                                    : taken.sequence),
        time_(std::move(time)) {}
  SnapshotHandle(std::shared_ptr<remote::ReadView> remote, SequenceNumber revision)
      : taken_{revision}, sequence_(revision), remote_(std::move(remote)) {}
  ~SnapshotHandle() {
    if (list_ != nullptr) {
      list_->Release(taken_, time_ != nullptr ? HistoryUse::kNone : HistoryUse::kRead);
    }
  }
  SnapshotHandle(const SnapshotHandle&) = delete;
  SnapshotHandle& operator=(const SnapshotHandle&) = delete;

  SequenceNumber sequence() const { return sequence_; }
  // Null unless the engine is a reader.
  const std::shared_ptr<const View>& view() const { return *view_; }
  // Reads do not see what has expired by this time. If it is empty, they use the current one.
  std::optional<UnixTime> now() const { return time_ != nullptr ? time_->now() : taken_.time; }
  // Null unless a replica has taken the snapshot with its time.
  SnapshotTime* time() const { return time_.get(); }
  const Engine* engine() const { return engine_.get(); }
  bool IsIn(const SnapshotList& list) const { return &list == list_; }
  // Null unless the snapshot is on a cluster. It then has no engine.
  const std::shared_ptr<remote::ReadView>& remote() const { return remote_; }

 private:
  const std::shared_ptr<const Engine> engine_;
  const std::shared_ptr<const FileLock> lock_;
  SnapshotList* const list_ = nullptr;
  const SnapshotPoint taken_;
  const ForkSafe<std::shared_ptr<const View>> view_;
  const SequenceNumber sequence_;
  const std::unique_ptr<SnapshotTime> time_;
  const std::shared_ptr<remote::ReadView> remote_;
};

}  // namespace firn::internal
