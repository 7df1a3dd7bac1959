// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/etcd_node.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "cluster/member/status_queries.h"
#include "limits/limit.h"
#include "net/log.h"
#include "server/etcd/etcd_error.h"

namespace firn::server {

namespace {

// etcd's default request timeout, which allows for two elections.
constexpr std::chrono::seconds kRequestTimeout{7};
// Outlasts a leadership transfer, during which proposals are rejected.
constexpr std::chrono::seconds kTransferRetryTimeout{2};

class Submission : public std::enable_shared_from_this<Submission> {
 public:
  using Then = std::function<void(const EtcdOutcome&)>;

  Submission(const EtcdNode::Setup& node, TaskRunner& runner, std::string command, Then then)
      : node_(node),
        runner_(runner),
        command_(std::move(command)),
        then_(std::move(then)),
        began_(node_.clock.Now()) {
    node_.measurements.NoteProposalStarted();
  }

  void Start() {
    node_.replica.Submit(
        {.kind = Command::Kind::kEtcd, .operations = command_}, true,
        [self = shared_from_this()](const CommandReply& reply) { self->Take(reply); });
  }

 private:
  // Runs in the driver's turn.
  void Take(const CommandReply& reply) {
    if (node_.availability.is_open() &&
        node_.clock.Now() < began_ + RetryTimeoutFor(reply.status)) {
      return node_.replica.RetryLater([self = shared_from_this()] { self->Start(); });
    }
    runner_.Post([self = shared_from_this(), reply] { self->End(reply); });
  }

  // How long to retry. Only commands that were definitely not applied are retried.
  static std::chrono::nanoseconds RetryTimeoutFor(CommandStatus status) {
    switch (status) {
      case CommandStatus::kNotLeader: return kRequestTimeout;
      case CommandStatus::kOverloaded: return kTransferRetryTimeout;
      default: return std::chrono::nanoseconds(0);
    }
  }

  void End(const CommandReply& reply) {
    node_.measurements.NoteProposalEnded(reply.status == CommandStatus::kDone);
    if (reply.status == CommandStatus::kUnfit) {
      return then_({.status = kErrUnfitForWrite});
    }
    if (reply.status != CommandStatus::kDone) {
      return then_({.status = EtcdStatusOf(reply.status)});
    }
    Result<etcd::TxnResult> result = etcd::DecodeResult(reply.outcome.details);
    if (!result) {
      return then_({.status = EtcdStatusOf(result.error())});
    }
    then_({.status = StatusOf(result->error), .result = *std::move(result)});
  }

  const EtcdNode::Setup& node_;
  TaskRunner& runner_;
  const std::string command_;
  const Then then_;
  const std::chrono::nanoseconds began_;
};

}  // namespace

// Fails a write that exceeds the quota, once its client can see the alarm.
void EtcdNode::RaiseNoSpace(TaskRunner& runner, std::uint64_t auth_revision,
                            std::function<void(const EtcdOutcome&)> then) {
  net::Log(net::LogLevel::kWarning, "etcd quota exceeded: raising the NOSPACE alarm",
           {{"quota", std::to_string(setup_.limits.etcd_quota_bytes)},
            {"advice",
             "compact and defragment, or raise the quota, then run `etcdctl alarm disarm`; if the "
             "size does not fall, the download of a snapshot keeps the history: see `firn "
             "snapshot list`"}});
  const etcd::Alarm alarm{.member = id().value, .type = etcd::Alarm::Type::kNoSpace};
  Submit(runner, etcd::SetAlarm{.alarm = alarm}, auth_revision,
         [then = std::move(then)](const EtcdOutcome&) {
           then({.status = StatusOf(etcd::TxnError::kNoSpace)});
         });
}

void EtcdNode::SubmitWithinQuota(TaskRunner& runner, std::string command,
                                 std::uint64_t auth_revision,
                                 std::function<void(const EtcdOutcome&)> then) {
  const std::uint64_t bytes = command.size();
  const bool may_raise = !setup_.replica.etcd().state.HasAlarm(etcd::Alarm::Type::kNoSpace);
  auto proceed = [this, &runner, command = std::move(command), auth_revision, may_raise,
                  then = std::move(then)](bool is_admitted) mutable {
    if (is_admitted) {
      std::make_shared<Submission>(setup_, runner, std::move(command), std::move(then))->Start();
    } else if (may_raise) {
      RaiseNoSpace(runner, auth_revision, std::move(then));
    } else {
      then({.status = StatusOf(etcd::TxnError::kNoSpace)});
    }
  };
  const Quota::Admission admission = quota_.TryAdmit(bytes, may_raise);
  if (admission != Quota::Admission::kUndecided) {
    return proceed(admission == Quota::Admission::kAdmitted);
  }
  quota_.AdmitAfterMeasuring(bytes, [&runner, proceed = std::move(proceed)](bool fits) mutable {
    runner.Post([proceed = std::move(proceed), fits]() mutable { proceed(fits); });
  });
}

void EtcdNode::FillHeader(etcdserverpb::ResponseHeader& header, std::uint64_t revision) const {
  header.set_cluster_id(setup_.replica.identity().cluster);
  header.set_member_id(id().value);
  header.set_revision(static_cast<std::int64_t>(revision));
  header.set_raft_term(setup_.replica.etcd().term.value);
}

void EtcdNode::FillHeader(etcdserverpb::ResponseHeader& header) const {
  FillHeader(header, setup_.replica.etcd().state.revision);
}

void EtcdNode::Submit(TaskRunner& runner, const etcd::Command& command, std::uint64_t auth_revision,
                      std::function<void(const EtcdOutcome&)> then) {
  std::string bytes = etcd::Encode(command, auth_revision);
  if (!setup_.availability.is_open()) {
    return then({.status = kErrStopped});
  }
  if (bytes.size() > setup_.limits.etcd_request_bytes_max) {
    NoteLimitReached(Limit::kWriteSize);
    return then({.status = kErrRequestTooLarge});
  }
  if (const std::size_t longest = etcd::LongestStoredKey(command);
      longest > etcd::kEtcdKeyBytesMax) {
    NoteLimitReached(Limit::kKeySize);
    return then({.status = {rpc::RpcCode::kInvalidArgument,
                            "etcdserver: a key or name of " + std::to_string(longest) +
                                " bytes is too long: use at most " +
                                std::to_string(etcd::kEtcdKeyBytesMax)}});
  }
  if (setup_.limits.etcd_quota_bytes != 0 && etcd::ConsumesSpace(command)) {
    return SubmitWithinQuota(runner, std::move(bytes), auth_revision, std::move(then));
  }
  std::make_shared<Submission>(setup_, runner, std::move(bytes), std::move(then))->Start();
}

void EtcdNode::Submit(CallContext& call, const etcd::Command& command,
                      std::function<void(const EtcdOutcome&)> then) {
  Submit(call, command, call.access().revision(),
         [&call, then = std::move(then)](const EtcdOutcome& outcome) {
           if (outcome.result.error == etcd::TxnError::kAuthChanged) {
             return call.Restart();
           }
           then(outcome);
         });
}

void EtcdNode::SubmitAndEnd(CallContext& call, const etcd::Command& command,
                            etcdserverpb::ResponseHeader& header) {
  Submit(call, command, [this, &call, &header](const EtcdOutcome& outcome) {
    FillHeader(header, outcome.result.revision);
    call.End(outcome.status);
  });
}

void EtcdNode::AwaitLinearizable(CallContext& call, std::function<void()> then) const {
  if (call.is_fresh()) {
    return then();
  }
  setup_.replica.Read([&call, then = std::move(then)](CommandStatus status) {
    call.Post([&call, then, status] {
      if (call.NeedsRestart()) {
        return call.Restart();
      }
      status == CommandStatus::kDone ? then() : call.End(EtcdStatusOf(status));
    });
  });
}

void EtcdNode::ReadAndEnd(CallContext& call, etcdserverpb::ResponseHeader& header,
                          std::function<rpc::RpcStatus()> read) const {
  AwaitLinearizable(call, [this, &call, &header, read = std::move(read)] {
    setup_.workers.Submit([this, &call, &header, read] {
      FillHeader(header);
      call.EndRead(read());
    });
  });
}

void EtcdNode::CatchUpIfPossible(CallContext& call, std::function<void()> then) const {
  Replica& replica = setup_.replica;
  if (call.is_fresh() || replica.etcd().leader == NodeId{} || replica.Status().needs_space) {
    return then();
  }
  replica.Read([&call, then = std::move(then)](CommandStatus) { call.Post(then); });
}

void EtcdNode::AskLease(const etcd::AskLease& question,
                        std::function<void(CommandStatus, const etcd::LeaseAnswer&)> then) const {
  const auto command = std::make_shared<const std::string>(etcd::Encode(question));
  setup_.replica.Submit({.kind = Command::Kind::kEtcd, .operations = *command}, true,
                        [command, then = std::move(then)](const CommandReply& reply) {
                          const Result<etcd::LeaseAnswer> answer =
                              reply.status == CommandStatus::kDone
                                  ? etcd::DecodeLeaseAnswer(reply.outcome.details)
                                  : Result<etcd::LeaseAnswer>(etcd::LeaseAnswer());
                          then(answer ? reply.status : CommandStatus::kUnknown,
                               answer ? *answer : etcd::LeaseAnswer());
                        });
}

std::vector<etcd::Alarm> EtcdNode::ActiveAlarms() const {
  std::vector<etcd::Alarm> alarms = setup_.replica.etcd().state.alarms;
  const etcd::Alarm full_disk{.member = id().value, .type = etcd::Alarm::Type::kNoSpace};
  if (cluster::IsDiskFull(setup_.replica.Status()) && std::ranges::count(alarms, full_disk) == 0) {
    alarms.push_back(full_disk);
  }
  return alarms;
}

std::set<std::pair<std::string, NodeId>> NamedAlarms(const EtcdNode& node) {
  std::set<std::pair<std::string, NodeId>> alarms;
  for (const etcd::Alarm& alarm : node.ActiveAlarms()) {
    alarms.emplace(alarm.name(), NodeId{alarm.member});
  }
  return alarms;
}

}  // namespace firn::server
