// SPDX-License-Identifier: Apache-2.0

#include "server/service/outbox.h"

#include <utility>

namespace firn::server {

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

void Outbox::Put(rpc::Rope message, Framing framing) {
  meter_.NoteResponse(message.size());
  MutexLock lock(mutex_);
  Append(std::move(message), framing);
}

void Outbox::PutFor(std::string_view key, rpc::Rope message) {
  meter_.NoteResponse(message.size(), key);
  MutexLock lock(mutex_);
  Append(std::move(message), Framing::kNone);
}

void Outbox::PutAndPause(rpc::Rope message, Framing framing) {
  meter_.NoteResponse(message.size());
  MutexLock lock(mutex_);
  is_paused_ = true;
  Append(std::move(message), framing);
}

void Outbox::Append(rpc::Rope message, Framing framing) {
  if (end_) {
    return;
  }
  bytes_ += message.size();
  messages_.emplace_back(std::move(message), framing);
  Wake();
}

void Outbox::End(rpc::RpcStatus status) {
  MutexLock lock(mutex_);
  if (!end_) {
    end_ = std::move(status);
    Wake();
  }
}

void Outbox::Abort(const rpc::RpcStatus& status) {
  MutexLock lock(mutex_);
  messages_.clear();
  bytes_ = 0;
  end_ = status;
  if (callbacks_.abort) {
    callbacks_.abort(status);
  }
  Wake();
}

void Outbox::SetCapacity(std::size_t bytes) {
  MutexLock lock(mutex_);
  capacity_ = bytes;
}

bool Outbox::HasRoom() const {
  MutexLock lock(mutex_);
  was_full_ = was_full_ || bytes_ >= capacity_;
  return bytes_ < capacity_;
}

Outbox::Next Outbox::Take() {
  std::function<void()> has_room_again;
  Next next;
  {
    MutexLock lock(mutex_);
    if (!messages_.empty()) {
      bytes_ -= messages_.front().first.size();
      next.message = std::move(messages_.front().first);
      next.framing = messages_.front().second;
      messages_.pop_front();
      if (was_full_ && bytes_ < capacity_ / 2) {
        was_full_ = false;
        has_room_again = callbacks_.has_room_again;
      }
    } else if (end_ && is_open_) {
      next.end = end_;
    } else {
      is_woken_ = false;
      if (std::exchange(is_paused_, false)) {
        has_room_again = callbacks_.has_room_again;
      }
    }
  }
  if (has_room_again) {
    has_room_again();
  }
  return next;
}

}  // namespace firn::server
