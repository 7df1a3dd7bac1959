// SPDX-License-Identifier: Apache-2.0
#include "client/database/operation_queue.h"

#include <memory>
#include <utility>

#include "client/database/call_specs.h"
#include "client/database/outage.h"
#include "client/database/requests.h"

namespace firn::client {

OperationQueue::OperationQueue(RetryLoop& loop, const Clock& clock,
                               decltype(SharedCall::Host::finish) finish)
    : host_{.loop = loop,
            .clock = clock,
            .finish = std::move(finish),
            .send_alone = std::bind_front(&OperationQueue::SendAlone, this),
            .on_unsupported = [this] {
              single_calls_until_ = host_.clock.Now() + kSingleCallsTime;
            }} {}

// The first Close makes the idle tasks run, and the second waits for the calls that they start.
OperationQueue::~OperationQueue() {
  host_.loop.Close();
  {
    const MutexLock lock(mutex_);
    while (idle_tasks_ > 0) {
      idle_task_ended_.Wait(mutex_);
    }
  }
  host_.loop.Close();
}

void OperationQueue::Submit(const OperationPtr& operation) {
  const Operation::Request& request = operation->request();
  if (!request.may_share || request.bytes.empty() || request.bytes.size() > kShareableBytesMax ||
      operation->began_at() < single_calls_until_.load()) {
    return SendAlone(operation);
  }
  const MutexLock lock(mutex_);
  queued_.push_back(operation);
}

void OperationQueue::SendWhenIdle() {
  {
    const MutexLock lock(mutex_);
    if (queued_.empty() || std::exchange(is_scheduled_, true)) {
      return;
    }
    ++idle_tasks_;
  }
  host_.loop.transport().WhenIdle([this] { OnIdle(); });
}

void OperationQueue::OnIdle() {
  Flush();
  const MutexLock lock(mutex_);
  --idle_tasks_;
  idle_task_ended_.NotifyAll();
}

void OperationQueue::Flush() {
  std::vector<OperationPtr> operations;
  {
    const MutexLock lock(mutex_);
    operations.swap(queued_);
    is_scheduled_ = false;
  }
  if (operations.size() == 1) {
    return SendAlone(operations.front());
  }
  std::vector<OperationPtr> reads;
  std::vector<OperationPtr> commits;
  std::size_t bytes = 0;
  for (OperationPtr& operation : operations) {
    if (operation->has_ended()) {
      continue;
    }
    std::vector<OperationPtr>& list = operation->is_write() ? commits : reads;
    const std::size_t own_bytes = operation->request().bytes.size();
    if (list.size() == kReadsOrCommitsMax || bytes + own_bytes > kCallBytesMax) {
      SendTogether(std::exchange(reads, {}), std::exchange(commits, {}));
      bytes = 0;
    }
    bytes += own_bytes;
    list.push_back(std::move(operation));
  }
  SendTogether(std::move(reads), std::move(commits));
}

void OperationQueue::SendTogether(std::vector<OperationPtr> reads,
                                  std::vector<OperationPtr> commits) {
  if (reads.size() + commits.size() == 1) {
    return SendAlone(reads.empty() ? commits.front() : reads.front());
  }
  SharedCall::Start(host_, std::move(reads), std::move(commits));
}

void OperationQueue::SendAlone(const OperationPtr& operation, CallSpec::Place needs_place) {
  const auto errors = std::make_shared<CallErrors>(operation->is_write());
  const Operation::Request& request = operation->request();
  CallSpec spec = CurrentDataSpec(request.method);
  spec.encode = [&request](const RequestTag& tag) {
    return WithRequestId(request.bytes, RequestIdField::kCommit, tag);
  };
  spec.review = [this, &request, &errors = *errors](const Attempt& attempt, Diagnosis& diagnosis) {
    errors.Review(attempt, diagnosis);
    if (host_.clock.Now() >= request.overdue_at) {
      ReviewOverdue(attempt, diagnosis);
    }
  };
  spec.needs_place = request.ends_hold ? CallSpec::Place::kNever : needs_place;
  spec.time_spent = host_.clock.Now() - operation->began_at();
  operation->StartOwnCall(
      std::move(spec), [this, operation, errors](Reply<RetryLoop::Answer> reply) {
        operation->End(host_.finish(std::move(reply), *errors, operation->began_at()));
      });
}

}  // namespace firn::client
