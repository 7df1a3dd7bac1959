// SPDX-License-Identifier: Apache-2.0
#include "client/calls/retry_loop.h"

#include <algorithm>
#include <utility>

#include "client/calls/retry_call.h"

namespace firn::client {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kCancelTime{100};  // Usually enough for a cancelled call to end.

}  // namespace

RetryLoop::RetryLoop(ClientOptions options, Dependencies dependencies)
    : options_(std::move(options)),
      deps_(std::move(dependencies)),
      tokens_(options_.log_in ? std::bind_front(options_.log_in, std::ref(*this))
                              : Tokens::LogIn()),
      endpoints_(options_.endpoints, options_.read_routes != nullptr),
      random_(deps_.seed) {}

RetryLoop::~RetryLoop() { Close(); }

void RetryLoop::Close() {
  {
    const MutexLock lock(mutex_);
    is_closing_ = true;
  }
  deps_.transport->CancelAll();
  deps_.alarms->CancelAll();
  const MutexLock lock(mutex_);
  while (!calls_.empty() || tasks_ > 0) {
    call_ended_.Wait(mutex_);
  }
}

std::shared_ptr<RetryLoop::Call> RetryLoop::NewCall(CallSpec spec, Done done) {
  auto call = std::make_shared<Call>(*this, std::move(spec), std::move(done));
  {
    const MutexLock lock(mutex_);
    call->set_index(calls_.size());
    calls_.push_back(call.get());
    if (!is_drained_ || !call->ends_at_drain()) {
      return call;
    }
  }
  call->Cancel();
  return call;
}

std::vector<std::shared_ptr<RetryLoop::Call>> RetryLoop::CallsInFlight() const {
  const MutexLock lock(mutex_);
  std::vector<std::shared_ptr<Call>> calls(calls_.size());
  std::ranges::transform(calls_, calls.begin(),
                         [](Call* call) { return call->shared_from_this(); });
  return calls;
}

std::vector<std::uint64_t> RetryLoop::Drain(milliseconds grace) {
  {
    const MutexLock lock(mutex_);
    is_drained_ = true;
    for (const Call* call : calls_) {
      if (call->ends_at_drain() && call->is_write()) {
        draining_writes_.insert(call);
      }
    }
    if (!draining_writes_.empty()) {
      writes_drained_.WaitFor(mutex_, grace);
    }
  }
  for (const std::shared_ptr<Call>& call : CallsInFlight()) {
    if (call->ends_at_drain()) {
      call->Cancel();
    }
  }
  {
    const MutexLock lock(mutex_);
    if (!draining_writes_.empty()) {  // A cancelled write is known to be unknown only once it ends.
      writes_drained_.WaitFor(mutex_, std::min(grace, kCancelTime));
    }
  }
  std::vector<std::uint64_t> sessions = SessionsAt(cluster_id_, "").Detach();
  std::erase_if(sessions, std::bind_front(&UnknownWrites::UsesSession, &unknown_writes_));
  return sessions;
}

void RetryLoop::BeginTask() {
  const MutexLock lock(mutex_);
  ++tasks_;
}

void RetryLoop::EndTask(std::chrono::nanoseconds expiry) {
  {
    const MutexLock lock(mutex_);
    if (is_closing_ || expiry >= next_expiry_) {
      --tasks_;
      return call_ended_.NotifyAll();
    }
    next_expiry_ = expiry;
  }
  // The alarm inherits the task.
  deps_.alarms->After(std::chrono::ceil<milliseconds>(expiry - deps_.clock->Now()),
                      [this] { ExpireQueuedCalls(); });
}

void RetryLoop::ExpireQueuedCalls() {
  {
    const MutexLock lock(mutex_);
    next_expiry_ = next_expiry_ <= deps_.clock->Now() ? Call::kNotQueued : next_expiry_;
  }
  std::chrono::nanoseconds next = Call::kNotQueued;
  for (const std::shared_ptr<Call>& call : CallsInFlight()) {
    next = std::min(next, call->ExpireIfQueued());
  }
  EndTask(next);
}

RetryLoop::Handle RetryLoop::Start(CallSpec spec, Done done) {
  const std::shared_ptr<Call> call = NewCall(std::move(spec), std::move(done));
  call->Prepare();
  return call;
}

void RetryLoop::Cancel(const Handle& handle) {
  if (const std::shared_ptr<Call> call = handle.lock()) {
    call->Cancel();
  }
}

Reply<RetryLoop::Answer> RetryLoop::Await(CallSpec spec) {
  return NewCall(std::move(spec), nullptr)->Await();
}

void RetryLoop::OnCallFinished(const Call& call) {
  const MutexLock lock(mutex_);
  calls_[call.index()] = calls_.back();
  calls_.back()->set_index(call.index());
  calls_.pop_back();
  if (draining_writes_.erase(&call) > 0 && draining_writes_.empty()) {
    writes_drained_.NotifyAll();
  }
  call_ended_.NotifyAll();
}

bool RetryLoop::is_closing() const {
  const MutexLock lock(mutex_);
  return is_closing_;
}

}  // namespace firn::client
