// SPDX-License-Identifier: Apache-2.0
#include "server/service/guarded_stream.h"

#include "server/access/access_rule.h"

namespace firn::server {
namespace {

constexpr std::size_t kWaitingRequestsMax = 500;
constexpr std::size_t kWaitingBytesMax = std::size_t{1} << 20;
// A check may read every key of a lease, so a batch shares its worker with other tasks.
constexpr int kChecksPerTask = 32;

}  // namespace

std::shared_ptr<GuardedStream> GuardedStream::Open(const IncomingCall& call,
                                                   const std::shared_ptr<Outbox>& outbox,
                                                   std::shared_ptr<const rpc::ServerCall> owner) {
  const BoundMethod& method = call.method();
  if (method.stream_filter && !method.stream_filter(call, outbox)) {
    return nullptr;
  }
  Credentials credentials = call.GetCredentials();
  if (method.counts != nullptr) {
    outbox->meter().Start(method.counts->load(), method.row.name(), credentials.address);
  }
  return std::make_shared<GuardedStream>(StreamContext{.method = method,
                                                       .credentials = std::move(credentials),
                                                       .outbox = outbox,
                                                       .call = std::move(owner)});
}

void GuardedStream::Receive(std::unique_ptr<google::protobuf::Message> request, std::size_t bytes) {
  request->DiscardUnknownFields();  // Handlers keep copies, which no budget covers.
  MutexLock lock(mutex_);
  if (has_left_) {
    return;
  }
  if (waiting_.empty() && !stream_.method.needs_check(stream_.credentials.is_trusted) &&
      !handler_->IsBusy()) {
    stream_.outbox->meter().NoteRequest(*request, "");
    return handler_->Deliver(*request, {});
  }
  waiting_.push_back({.request = std::move(request), .bytes = bytes});
  waiting_bytes_ += bytes;
}

GuardedStream::Queue GuardedStream::Advance() {
  if (BeginBatch()) {
    stream_.method.guard == nullptr ? static_cast<void>(PassFirst({}, false)) : CheckBatch();
  }
  MutexLock lock(mutex_);
  return {.bytes = waiting_bytes_,
          .is_full = waiting_.size() >= kWaitingRequestsMax || waiting_bytes_ >= kWaitingBytesMax};
}

bool GuardedStream::BeginBatch() {
  MutexLock lock(mutex_);
  if (batch_size_ > 0 || waiting_.empty() || has_left_ || handler_->IsBusy()) {
    return false;
  }
  batch_size_ = waiting_.size();
  return true;
}

void GuardedStream::CheckBatch() {
  // Under this rule a failed read does not fail the check, and need not be repeated either.
  const bool is_read_optional = IsQuorumOptional(stream_.method.row.rule.freshness);
  const auto then = [self = shared_from_this(), is_read_optional](const Verdict& verdict) {
    if (self->PassFirst(verdict, verdict.is_fresh || is_read_optional)) {
      self->ContinueBatch();
    }
  };
  stream_.method.guard->Admit(FirstQuestion(), *this, then);
}

AccessGuard::Question GuardedStream::FirstQuestion() const {
  MutexLock lock(mutex_);
  return {.method = stream_.method.guarded,
          .credentials = stream_.credentials,
          .request = *waiting_.front().request,
          .is_admitted = is_admitted_};
}

// Returns whether the batch continues.
bool GuardedStream::PassFirst(const Verdict& verdict, bool may_continue) {
  MutexLock lock(mutex_);
  if (has_left_) {
    return false;
  }
  stream_.outbox->meter().NoteRequest(*waiting_.front().request, verdict.access.user());
  if (verdict.status.ok()) {
    is_admitted_ = verdict.access.revision() != 0;
    handler_->Deliver(*waiting_.front().request, verdict);
  } else if (!handler_->ReceiveRefused(verdict.status)) {
    stream_.outbox->End(verdict.status);
  }
  waiting_bytes_ -= waiting_.front().bytes;
  waiting_.pop_front();
  if (waiting_.empty() && has_ended_) {
    handler_->ReceiveEnd();
  }
  batch_size_ = may_continue && !handler_->IsBusy() ? batch_size_ - 1 : 0;
  if (batch_size_ == 0) {
    stream_.outbox->WakeSender();
  }
  return batch_size_ > 0;
}

void GuardedStream::ContinueBatch() {
  Post([self = shared_from_this()] {
    for (int i = 0; i < kChecksPerTask; ++i) {
      if (!self->PassFirst(self->stream_.method.guard->DecideNow(self->FirstQuestion()), true)) {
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
    handler_->ReceiveEnd();
  }
}

void GuardedStream::Leave() {
  MutexLock lock(mutex_);
  has_left_ = true;
  handler_->Leave();
}

}  // namespace firn::server
