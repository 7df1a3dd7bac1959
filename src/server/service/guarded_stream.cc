// SPDX-License-Identifier: Apache-2.0
#include "server/service/guarded_stream.h"

#include "server/access/access_rules.h"

namespace firn::server {
namespace {

constexpr std::size_t kWaitingRequestsMax = 500;
constexpr std::size_t kWaitingBytesMax = std::size_t{1} << 20;
// A check may read every key of a lease, so a batch shares its worker with other tasks.
constexpr int kChecksPerTask = 32;

}  // namespace

void GuardedStream::Receive(std::unique_ptr<google::protobuf::Message> request, std::size_t bytes) {
  request->DiscardUnknownFields();  // Handlers keep copies, which no budget covers.
  MutexLock lock(mutex_);
  if (has_left_) {
    return;
  }
  if (waiting_.empty() && !setup_.guard.is_on() && !setup_.handler->IsBusy()) {
    return setup_.handler->Receive(*request, Access());
  }
  waiting_.push_back({.request = std::move(request), .bytes = bytes});
  waiting_bytes_ += bytes;
}

RequestListener::Queue GuardedStream::Advance() {
  if (BeginBatch()) {
    // Under this rule a failed read does not fail the check, and need not be repeated either.
    const bool is_read_optional =
        RuleOf(setup_.method).freshness == AccessRule::Freshness::kQuorumIfAny;
    setup_.guard.Admit(
        FirstQuestion(), *this,
        [self = shared_from_this(), is_read_optional](const AccessGuard::Verdict& verdict) {
          if (self->PassFirst(verdict, verdict.is_fresh || is_read_optional)) {
            self->ContinueBatch();
          }
        });
  }
  MutexLock lock(mutex_);
  return {.bytes = waiting_bytes_,
          .is_full = waiting_.size() >= kWaitingRequestsMax || waiting_bytes_ >= kWaitingBytesMax};
}

bool GuardedStream::BeginBatch() {
  MutexLock lock(mutex_);
  if (batch_size_ > 0 || waiting_.empty() || has_left_ || setup_.handler->IsBusy()) {
    return false;
  }
  batch_size_ = waiting_.size();
  return true;
}

AccessGuard::Question GuardedStream::FirstQuestion() const {
  MutexLock lock(mutex_);
  return {.method = setup_.method,
          .credentials = setup_.credentials,
          .request = *waiting_.front().request,
          .is_admitted = is_admitted_};
}

// Returns whether the batch continues.
bool GuardedStream::PassFirst(const AccessGuard::Verdict& verdict, bool may_continue) {
  MutexLock lock(mutex_);
  if (has_left_) {
    return false;
  }
  if (verdict.status.ok()) {
    is_admitted_ = verdict.access.revision() != 0;
    setup_.handler->Receive(*waiting_.front().request, verdict.access);
  } else if (!setup_.handler->ReceiveRefused(verdict.status)) {
    setup_.outbox->End(verdict.status);
  }
  waiting_bytes_ -= waiting_.front().bytes;
  waiting_.pop_front();
  if (waiting_.empty() && has_ended_) {
    setup_.handler->ReceiveEnd();
  }
  batch_size_ = may_continue && !setup_.handler->IsBusy() ? batch_size_ - 1 : 0;
  if (batch_size_ == 0) {
    setup_.outbox->WakeSender();
  }
  return batch_size_ > 0;
}

void GuardedStream::ContinueBatch() {
  Post([self = shared_from_this()] {
    for (int i = 0; i < kChecksPerTask; ++i) {
      if (!self->PassFirst(self->setup_.guard.DecideNow(self->FirstQuestion()), true)) {
        return;
      }
    }
    self->ContinueBatch();
  });
}

bool GuardedStream::IsAdmitted() const {
  MutexLock lock(mutex_);
  return is_admitted_;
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
