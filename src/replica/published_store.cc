// SPDX-License-Identifier: Apache-2.0
#include "replica/published_store.h"

#include <utility>

#include "replica/state/recent_changes.h"
#include "replica/state/state_machine.h"
#include "replica/types/origin.h"

namespace firn {
namespace {

template <typename T>
void ShareWithOwnCount(const std::shared_ptr<T>& shared, std::shared_ptr<T>& own) {
  if (own != shared) {
    own = std::shared_ptr<T>(std::make_shared<std::shared_ptr<T>>(shared), shared.get());
  }
}

}  // namespace

void PublishedStore::SetStore(const StateMachine& machine) {
  {
    MutexLock lock(mutex_);
    ++version_;
    now_.state = machine.state().etcd;
    is_auth_enabled_ = now_.state.auth_enabled;
    recorded_origin_ = machine.recorded_origin();
    was_never_restored_ = ProvesNoRestore(machine.state().index);
    cluster_level_ = machine.cluster_level();
    keyspace_count_ = machine.keyspace_count();
    now_.key_counts = machine.key_counts();
    recent_changes_ = machine.recent_changes();
    if (std::exchange(now_.engine, machine.shared_engine()) == machine.shared_engine()) {
      return;
    }
  }
  copies_.ForEach([this](Copy& copy) {
    MutexLock lock(copy.mutex);
    if (copy.version != 0) {
      Refresh(copy);
    }
  });
}

void PublishedStore::SetLeader(Term term, NodeId leader) {
  MutexLock lock(mutex_);
  ++version_;
  now_.term = term;
  now_.leader = leader;
}

std::uint64_t PublishedStore::OriginOf(std::uint64_t cluster) const {
  const std::uint64_t recorded = recorded_origin_;
  return recorded == 0 && was_never_restored_ ? cluster : recorded;
}

std::shared_ptr<Engine> PublishedStore::engine() {
  Copy& copy = copies_.OfThisThread();
  MutexLock lock(copy.mutex);
  Refresh(copy);
  return copy.now.engine;
}

StoreView PublishedStore::OpenView(UnixTime now, UnixTime latest) {
  std::shared_ptr<const Engine> store;
  std::shared_ptr<const RecentChanges> recent_changes;
  {
    Copy& copy = copies_.OfThisThread();
    MutexLock lock(copy.mutex);
    Refresh(copy);
    store = copy.now.engine;
    recent_changes = copy.recent_changes;
  }
  return StoreView(std::move(store), now, latest, std::move(recent_changes));
}

UnixTime PublishedStore::wall_offset() {
  Copy& copy = copies_.OfThisThread();
  MutexLock lock(copy.mutex);
  Refresh(copy);
  return copy.recent_changes->wall_offset();
}

EtcdNow PublishedStore::etcd() {
  Copy& copy = copies_.OfThisThread();
  MutexLock lock(copy.mutex);
  Refresh(copy);
  return copy.now;
}

void PublishedStore::Refresh(Copy& copy) {
  if (copy.version == version_) {
    return;
  }
  MutexLock lock(mutex_);
  copy.version = version_;
  ShareWithOwnCount(now_.engine, copy.now.engine);
  ShareWithOwnCount(now_.key_counts, copy.now.key_counts);
  ShareWithOwnCount(recent_changes_, copy.recent_changes);
  copy.now.state = now_.state;
  copy.now.term = now_.term;
  copy.now.leader = now_.leader;
}

}  // namespace firn
