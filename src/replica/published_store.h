// SPDX-License-Identifier: Apache-2.0
//
// A node's current store, for readers. Each thread has its own copy with its own reference count,
// so readers write to no shared memory until it changes. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "base/mutex.h"
#include "base/striped.h"
#include "replica/replica.h"
#include "replica/state/store_view.h"

namespace firn {

class PublishedStore {
 public:
  // No copy keeps a replaced engine open afterwards.
  void SetStore(const StateMachine& machine) FIRN_EXCLUDES(mutex_);
  void SetLeader(Term term, NodeId leader) FIRN_EXCLUDES(mutex_);

  std::shared_ptr<Engine> engine() FIRN_EXCLUDES(mutex_);
  // The times are those of StoreView's constructor.
  StoreView OpenView(UnixTime now = {}, UnixTime latest = {}) FIRN_EXCLUDES(mutex_);
  UnixTime wall_offset() FIRN_EXCLUDES(mutex_);
  EtcdNow etcd() FIRN_EXCLUDES(mutex_);
  bool is_auth_enabled() const { return is_auth_enabled_; }
  std::uint64_t cluster_level() const { return cluster_level_; }
  // See Replica::origin.
  std::uint64_t OriginOf(std::uint64_t cluster) const;
  std::size_t keyspace_count() const { return keyspace_count_; }

 private:
  struct Copy {
    Mutex mutex;  // Taken before mutex_.
    std::uint64_t version FIRN_GUARDED_BY(mutex) = 0;
    EtcdNow now FIRN_GUARDED_BY(mutex){};
    std::shared_ptr<const RecentChanges> recent_changes FIRN_GUARDED_BY(mutex);
  };

  void Refresh(Copy& copy) FIRN_REQUIRES(copy.mutex) FIRN_EXCLUDES(mutex_);

  Striped<Copy> copies_;
  // Written under the mutex, the version first.
  std::atomic<std::uint64_t> version_{0};
  std::atomic<bool> is_auth_enabled_{false};
  std::atomic<std::uint64_t> cluster_level_{0};
  std::atomic<std::uint64_t> recorded_origin_{0};
  std::atomic<bool> was_never_restored_{false};
  std::atomic<std::size_t> keyspace_count_{0};
  Mutex mutex_;
  EtcdNow now_ FIRN_GUARDED_BY(mutex_){};
  std::shared_ptr<const RecentChanges> recent_changes_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
