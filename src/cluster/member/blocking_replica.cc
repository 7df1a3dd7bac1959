// SPDX-License-Identifier: Apache-2.0

#include "cluster/member/blocking_replica.h"

#include <memory>
#include <optional>

namespace firn::cluster {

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

  // The command points into these.
  std::string operations;
  std::string condition_key;
  std::string condition_value;
  Mutex mutex;
  ConditionVariable completed;
  std::optional<CommandReply> reply FIRN_GUARDED_BY(mutex);
};

// With auth enabled, every write needs an author. The node itself has no user name.
Author NodeAsAuthor(const Replica& replica) {
  const etcd::StoreState state = replica.etcd().state;
  return {.user = {}, .auth_revision = state.auth_enabled ? state.auth_revision : 0};
}

}  // namespace

CommandStatus BlockingReplica::CatchUp() const {
  const auto request = std::make_shared<PendingRequest>();
  replica.Read(
      [request](CommandStatus status) { request->Complete({.status = status, .outcome = {}}); });
  return request->Await(*this).status;
}

CommandReply BlockingReplica::Write(std::string_view operations, Condition condition) const {
  const auto request = std::make_shared<PendingRequest>();
  request->operations = operations;
  request->condition_key = condition.key;
  request->condition_value = condition.value;
  condition.key = request->condition_key;
  condition.value = request->condition_value;
  const Command command{
      .condition = condition, .operations = request->operations, .author = NodeAsAuthor(replica)};
  replica.Submit(command, true, [request](const CommandReply& given) { request->Complete(given); });
  CommandReply reply = request->Await(*this);
  if (reply.status == CommandStatus::kDone) {  // A follower may not have applied it yet.
    reply.status = CatchUp();
  }
  return reply;
}

}  // namespace firn::cluster
