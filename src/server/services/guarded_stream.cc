// SPDX-License-Identifier: Apache-2.0
#include "server/services/guarded_stream.h"

#include <utility>

namespace firn::server {

void GuardedStream::Receive(const google::protobuf::Message& request) {
  {
    MutexLock lock(mutex_);
    if (has_left_) {
      return;
    }
    if (waiting_.empty() && !setup_.guard.is_on()) {
      return setup_.handler->Receive(request, Access());
    }
    if (waiting_.size() == kWaitingMax) {
      return setup_.outbox->End({RpcCode::kResourceExhausted,
                                 "too many requests of this stream wait: send fewer at once"});
    }
    waiting_.emplace_back(request.New())->CopyFrom(request);
    if (waiting_.size() > 1) {
      return;
    }
  }
  CheckFirst();
}

void GuardedStream::CheckFirst() {
  const google::protobuf::Message* request = nullptr;
  {
    MutexLock lock(mutex_);
    request = waiting_.front().get();
  }
  setup_.guard.Admit(
      {.method = setup_.method, .credentials = setup_.credentials, .request = *request}, *this,
      [own = shared_from_this()](const AccessGuard::Verdict& verdict) {
        if (own->PassFirst(verdict)) {
          own->CheckFirst();
        }
      });
}

// Whether there is another.
bool GuardedStream::PassFirst(const AccessGuard::Verdict& verdict) {
  MutexLock lock(mutex_);
  if (!has_left_) {
    if (verdict.status.ok()) {
      setup_.handler->Receive(*waiting_.front(), verdict.access);
    } else if (!setup_.handler->ReceiveRefused(verdict.status)) {
      setup_.outbox->End(verdict.status);
    }
  }
  waiting_.pop_front();
  if (waiting_.empty() && has_ended_ && !has_left_) {
    setup_.handler->ReceiveEnd();
  }
  return !waiting_.empty();
}

void GuardedStream::ReceiveEnd() {
  MutexLock lock(mutex_);
  has_ended_ = true;
  if (waiting_.empty() && !has_left_) {
    setup_.handler->ReceiveEnd();
  }
}

void GuardedStream::Leave() {
  MutexLock lock(mutex_);
  has_left_ = true;
  setup_.handler->Leave();
}

}  // namespace firn::server
