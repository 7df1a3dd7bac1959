// SPDX-License-Identifier: Apache-2.0
#include "db/tree/view.h"

#include <utility>

#include "base/epoch.h"
#include "db/tree/space_reserve.h"

namespace firn {

namespace {

// Returns an alias of `object` with a separate reference count in its own cache line.
template <typename T>
std::shared_ptr<T> WithOwnCount(std::shared_ptr<T> object) {
  struct alignas(64) Owner {
    explicit Owner(std::shared_ptr<T> held) : object(std::move(held)) {}
    std::shared_ptr<T> object;
  };
  auto owner = std::make_shared<Owner>(std::move(object));
  T* const pointer = owner->object.get();
  return {std::move(owner), pointer};
}

}  // namespace

std::size_t UnflushedBytes(const View& view) {
  std::size_t bytes = view.active->data_bytes() + view.active->ranges().memory_bytes();
  for (const FrozenMemtable& frozen : view.frozen_newest_first) {
    bytes += frozen.memtable->data_bytes() + frozen.memtable->ranges().memory_bytes();
  }
  return bytes;
}

Error BelongsToParent() {
  return {ErrorCode::kClosed,
          "the database belongs to the parent process: close it before the fork and reopen it "
          "afterwards"};
}

StoreContents ContentsOf(const View& view) {
  StoreContents store{*view.version, view.active->data_bytes(), view.active->entry_count()};
  for (const FrozenMemtable& frozen : view.frozen_newest_first) {
    store.unflushed_bytes += frozen.memtable->data_bytes();
    store.unflushed_entries += frozen.memtable->entry_count();
  }
  return store;
}

std::shared_ptr<const View> WithOwnWrites(const View& view,
                                          std::shared_ptr<const Memtable> own_writes,
                                          SequenceNumber last_own) {
  auto seen = std::make_shared<View>(view);
  seen->skip_cache = std::make_shared<TombstoneSkipCache>();
  seen->own_writes = std::move(own_writes);
  seen->last_own = last_own;
  return seen;
}

CurrentView::CurrentView(std::shared_ptr<const View> first,
                         const std::shared_ptr<const FileLock>& lock)
    : owner_(std::move(first)), current_(owner_.get()) {
  for (Stripe& stripe : stripes_) {
    MutexLock locked(stripe.mutex);
    stripe.hold.lock = WithOwnCount(lock);
  }
  PublishToStripes(owner_);
}

CurrentView::~CurrentView() {
  // No readers remain, but retired views may still await collection.
  CollectEpochs();
}

ViewHold CurrentView::Hold() const {
  if (mark_.is_inherited()) [[unlikely]] {
    return {.lock = nullptr,
            .view = std::static_pointer_cast<const View>(Peek()->shared_from_this())};
  }
  Stripe& stripe = stripes_[internal::ThreadStripe() % kStripes];
  ViewHold hold;
  {
    MutexLock lock(stripe.mutex);
    hold = stripe.hold;
  }
  // A change is under way, and an earlier read may have seen its View.
  if (hold.view.get() != Peek()) [[unlikely]] {
    const std::shared_ptr<const View> outdated = std::move(hold.view);  // Outlives the guard.
    const EpochGuard guard;
    hold.view = std::static_pointer_cast<const View>(Peek()->shared_from_this());
  }
  return hold;
}

void CurrentView::PublishToStripes(const std::shared_ptr<const View>& view) {
  for (Stripe& stripe : stripes_) {
    std::shared_ptr<const View> own = WithOwnCount(view);
    MutexLock lock(stripe.mutex);
    stripe.hold.view.swap(own);
  }
}

void CurrentView::Unlock() {
  for (Stripe& stripe : stripes_) {
    MutexLock lock(stripe.mutex);
    stripe.hold.lock.reset();
  }
}

void CurrentView::Change(const std::function<void(View&)>& change) {
  std::shared_ptr<const View> old;
  {
    MutexLock lock(mutex_);
    auto next = std::make_shared<View>(*owner_);
    change(*next);
    old = std::exchange(owner_, std::move(next));
    current_.store(owner_.get(), std::memory_order_release);
    PublishToStripes(owner_);
  }
  // The last reference may free the oldest memtable, which counts towards the next collection.
  const auto& frozen = old->frozen_newest_first;
  const std::size_t bytes =
      frozen.empty() ? old->active->memory_bytes() : frozen.back().memtable->memory_bytes();
  RetireInEpoch(bytes, [old = std::move(old)] {});
}

}  // namespace firn
