// SPDX-License-Identifier: Apache-2.0

#include "server/member/blocking_replica.h"

#include <memory>
#include <optional>

namespace firn::server {

namespace {

constexpr std::chrono::milliseconds kReplyPollInterval{50};

// A request to the replica. The reply may arrive after the waiter has given up.
struct PendingRequest {
  void Complete(const CommandReply& given) {
    MutexLock lock(mutex);
    reply = given;
    completed.NotifyAll();
  }
  CommandReply Await(const BlockingReplica& waiter) {
    Scheduler& scheduler = waiter.scheduler;
    const std::chrono::nanoseconds deadline = scheduler.clock().Now() + waiter.timeout;
    MutexLock lock(mutex);
    while (!scheduler.WaitFor(mutex, completed, kReplyPollInterval,
                              [this]() FIRN_REQUIRES(mutex) { return reply.has_value(); })) {
      if (waiter.is_stopping() || scheduler.clock().Now() >= deadline) {
        return {.status = CommandStatus::kUnknown, .outcome = {}};
      }
    }
    return *reply;
  }

  std::string operations;
  Mutex mutex;
  ConditionVariable completed;
  std::optional<CommandReply> reply FIRN_GUARDED_BY(mutex);
};

}  // namespace

CommandStatus BlockingReplica::CatchUp() const {
  const auto request = std::make_shared<PendingRequest>();
  replica.Read(
      [request](CommandStatus status) { request->Complete({.status = status, .outcome = {}}); });
  return request->Await(*this).status;
}

CommandReply BlockingReplica::Write(Command command) const {
  const auto request = std::make_shared<PendingRequest>();
  request->operations = command.operations;
  command.operations = request->operations;
  replica.Submit(command, true, [request](const CommandReply& given) { request->Complete(given); });
  CommandReply reply = request->Await(*this);
  if (reply.status == CommandStatus::kDone) {  // A follower may not have applied it yet.
    reply.status = CatchUp();
  }
  return reply;
}

}  // namespace firn::server
