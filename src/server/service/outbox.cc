// SPDX-License-Identifier: Apache-2.0

#include "server/service/outbox.h"

#include <utility>

namespace firn::server {

namespace {

constexpr std::size_t kBytesMax = std::size_t{1} << 20;

}  // namespace

void Outbox::Open(Callbacks callbacks) {
  MutexLock lock(mutex_);
  callbacks_ = std::move(callbacks);
  is_open_ = true;
  if (!messages_.empty() || end_) {
    Wake();
  }
}

void Outbox::Close() {
  Callbacks dropped;  // The callbacks may own this object.
  MutexLock lock(mutex_);
  is_open_ = false;
  std::swap(dropped, callbacks_);
  messages_.clear();
  bytes_ = 0;
}

void Outbox::Wake() {
  if (is_open_ && !std::exchange(is_woken_, true) && callbacks_.wake) {
    callbacks_.wake();
  }
}

void Outbox::WakeSender() {
  MutexLock lock(mutex_);
  Wake();
}

void Outbox::Put(Rope message) {
  MutexLock lock(mutex_);
  if (end_) {
    return;
  }
  bytes_ += message.size();
  messages_.push_back(std::move(message));
  Wake();
}

void Outbox::End(RpcStatus status) {
  MutexLock lock(mutex_);
  if (!end_) {
    end_ = std::move(status);
    Wake();
  }
}

bool Outbox::HasRoom() const {
  MutexLock lock(mutex_);
  was_full_ = was_full_ || bytes_ >= kBytesMax;
  return bytes_ < kBytesMax;
}

Outbox::Next Outbox::Take() {
  std::function<void()> has_room_again;
  Next next;
  {
    MutexLock lock(mutex_);
    if (!messages_.empty()) {
      bytes_ -= messages_.front().size();
      next.message = std::move(messages_.front());
      messages_.pop_front();
      if (was_full_ && bytes_ < kBytesMax / 2) {
        was_full_ = false;
        has_room_again = callbacks_.has_room_again;
      }
    } else if (end_ && is_open_) {
      next.end = end_;
    } else {
      is_woken_ = false;
    }
  }
  if (has_room_again) {
    has_room_again();
  }
  return next;
}

}  // namespace firn::server
