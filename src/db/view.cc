// SPDX-License-Identifier: Apache-2.0
#include "db/view.h"

#include <utility>

#include "base/counters.h"
#include "base/epoch.h"

namespace firn {
namespace {

// A pointer to what `object` points to, with a count of its own in a cache line of its own.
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

Error BelongsToParent() {
  return {ErrorCode::kClosed,
          "the database belongs to the parent of this process: close it before the fork and open "
          "it after"};
}

[[gnu::cold, gnu::noinline]] bool UnrecoveredWrites::Has(const Lookup& lookup) const {
  return keys.contains(lookup.hash) || ranges.Newest(lookup.key, kSequenceMax).value > 0;
}

std::shared_ptr<const View> WithOwnWrites(const View& view,
                                          std::shared_ptr<const Memtable> own_writes,
                                          SequenceNumber last_own) {
  auto seen = std::make_shared<View>();
  seen->active = view.active;
  seen->frozen_newest_first = view.frozen_newest_first;
  seen->version = view.version;
  seen->oldest_readable = view.oldest_readable;
  seen->unrecovered_writes = view.unrecovered_writes;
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
  ShowToReaders(owner_);
}

CurrentView::~CurrentView() {
  // Nobody reads any more, but views retired before may still wait for a collection.
  CollectEpochs();
}

ViewHold CurrentView::Hold() const {
  if (mark_.is_inherited()) [[unlikely]] {
    return {.lock = nullptr,
            .view = std::static_pointer_cast<const View>(Peek()->shared_from_this())};
  }
  Stripe& stripe = stripes_[internal::ThreadStripe() % kStripes];
  MutexLock lock(stripe.mutex);
  return stripe.hold;
}

void CurrentView::ShowToReaders(const std::shared_ptr<const View>& view) {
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
    auto next = std::make_shared<View>();
    next->active = owner_->active;
    next->frozen_newest_first = owner_->frozen_newest_first;
    next->version = owner_->version;
    next->oldest_readable = owner_->oldest_readable;
    next->skip_cache = owner_->skip_cache;
    change(*next);
    old = std::exchange(owner_, std::move(next));
    current_.store(owner_.get(), std::memory_order_release);
    ShowToReaders(owner_);
  }
  // The last reference may free a whole memtable, so it counts as one towards the next collection.
  const std::size_t bytes = old->active->memory_bytes();
  RetireInEpoch(bytes, [old = std::move(old)] {});
}

}  // namespace firn
