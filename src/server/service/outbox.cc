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
  DropMessages();
  end_ = rpc::Abandoned();
}

void Outbox::DropMessages() {
  EndWait();
  messages_.clear();
  bytes_ = 0;
  charge_.Resize(0);
}

std::size_t Outbox::CostOf(std::size_t message_bytes) const {
  constexpr std::size_t kQueueEntryBytes = 128;
  return expansion_ * message_bytes + kQueueEntryBytes;
}

bool Outbox::MayAdmit(Producer producer) const {
  return !awaits_memory_ && (!producer || (refused_ ? refused_ == producer : !is_paused_));
}

// All producers resume together, so that the same one does not take the next turn at once.
void Outbox::EndTurn() {
  ticket_ = 0;
  if (std::exchange(refused_, std::nullopt)) {
    is_paused_ = true;
  }
}

std::optional<rpc::ResponseCharge> Outbox::Admit(std::size_t bytes, Producer producer) {
  MutexLock lock(mutex_);
  if (!MayAdmit(producer)) {
    return std::nullopt;
  }
  rpc::ResponseCharge admitted = granted_.Split(granted_.bytes());
  if (end_ || admitted.TryGrowTo(CostOf(bytes))) {
    EndTurn();
    return admitted;
  }
  refused_ = producer;
  awaits_memory_ = true;
  account_->Await(CostOf(bytes), ticket_, [weak = weak_from_this()](rpc::ResponseCharge granted) {
    if (const std::shared_ptr<Outbox> self = weak.lock()) {
      self->NoteGrant(std::move(granted));
    }
  });
  return std::nullopt;
}

void Outbox::NoteGrant(rpc::ResponseCharge granted) {
  MutexLock lock(mutex_);
  if (awaits_memory_) {
    EndWait();
    granted_ = std::move(granted);
  }
}

void Outbox::Withdraw(Producer producer) {
  MutexLock lock(mutex_);
  if (refused_ == producer) {
    EndWait();
    EndTurn();
    Wake();
  }
}

// The producer tries again once the sender has taken all messages.
void Outbox::EndWait() {
  granted_.Resize(0);
  if (std::exchange(awaits_memory_, false)) {
    account_->CancelWait();
    is_paused_ = true;
    Wake();
  }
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
  charge_.Resize(charge_.bytes() + CostOf(message.size()));
  messages_.emplace_back(std::move(message), framing);
  Wake();
}

void Outbox::End(rpc::RpcStatus status) {
  MutexLock lock(mutex_);
  if (!end_) {
    end_ = std::move(status);
    EndWait();
    Wake();
  }
}

void Outbox::Abort(const rpc::RpcStatus& status) {
  MutexLock lock(mutex_);
  DropMessages();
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

bool Outbox::HasRoom(Producer producer) const {
  MutexLock lock(mutex_);
  was_full_ = was_full_ || bytes_ >= capacity_;
  return bytes_ < capacity_ && MayAdmit(producer);
}

Outbox::Next Outbox::Take() {
  std::function<void()> has_room_again;
  Next next;
  {
    MutexLock lock(mutex_);
    if (!messages_.empty()) {
      bytes_ -= messages_.front().first.size();
      next.charge = charge_.Split(CostOf(messages_.front().first.size()));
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
