// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/etcd_node.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

namespace firn::server {

// --- Command submission.

namespace {

// etcd's default request timeout, which allows for two elections.
constexpr std::chrono::seconds kPatience{7};
// Outlasts a leadership transfer, during which proposals are rejected.
constexpr std::chrono::seconds kTransferRetryTimeout{2};

class Submission : public std::enable_shared_from_this<Submission> {
 public:
  using Then = std::function<void(const EtcdOutcome&)>;

  Submission(EtcdNode& node, TaskRunner& runner, std::string command, Then then)
      : node_(node.node),
        runner_(runner),
        command_(std::move(command)),
        then_(std::move(then)),
        began_(node_.clock.Now()) {}

  void Start() {
    node_.replica.Submit(
        {.kind = Command::Kind::kEtcd, .operations = command_}, true,
        [own = shared_from_this()](const CommandReply& reply) { own->Take(reply); });
  }

 private:
  // Runs in the node's task.
  void Take(const CommandReply& reply) {
    if (node_.availability.is_open() &&
        node_.clock.Now() < began_ + RetryTimeoutFor(reply.status)) {
      return AwaitLeader();
    }
    runner_.Post([own = shared_from_this(), reply] { own->End(reply); });
  }

  // How long to retry. Only commands that were definitely not applied are retried.
  static std::chrono::nanoseconds RetryTimeoutFor(CommandStatus status) {
    switch (status) {
      case CommandStatus::kNotLeader: return kPatience;
      case CommandStatus::kOverloaded: return kTransferRetryTimeout;
      default: return std::chrono::nanoseconds(0);
    }
  }

  // Retries no earlier than the next status poll, tens of milliseconds later.
  void AwaitLeader() {
    node_.status_watch.Await(
        {.holds = [](const ReplicaStatus& status) { return status.raft.leader.value != 0; },
         .limit = began_ + kPatience - node_.clock.Now(),
         .done = [own = shared_from_this()](bool, const ReplicaStatus&) { own->Start(); }});
  }

  void End(const CommandReply& reply) {
    if (reply.status != CommandStatus::kDone) {
      return then_({.status = EtcdStatusOf(reply.status)});
    }
    Result<etcd::TxnResult> result = etcd::DecodeResult(reply.outcome.details);
    if (!result) {
      return then_({.status = EtcdStatusOf(result.error())});
    }
    then_({.status = StatusOf(result->refusal), .result = *std::move(result)});
  }

  const ServiceContext& node_;
  TaskRunner& runner_;
  const std::string command_;
  const Then then_;
  const std::chrono::nanoseconds began_;
};

}  // namespace

void EtcdNode::Fill(etcdserverpb::ResponseHeader& header, std::uint64_t revision) const {
  header.set_cluster_id(node.replica.identity().cluster);
  header.set_member_id(node.id().value);
  header.set_revision(static_cast<std::int64_t>(revision));
  header.set_raft_term(node.replica.etcd().term.value);
}

void EtcdNode::Fill(etcdserverpb::ResponseHeader& header) const {
  Fill(header, node.replica.etcd().state.revision);
}

void Submit(EtcdNode& node, TaskRunner& runner, const etcd::Command& command,
            std::uint64_t auth_revision, std::function<void(const EtcdOutcome&)> then) {
  std::string bytes = etcd::Encode(command, auth_revision);
  if (!node.node.availability.is_open()) {
    return then({.status = kErrStopped});
  }
  if (bytes.size() > node.node.limits.etcd_request_bytes_max) {
    return then({.status = kErrRequestTooLarge});
  }
  if (const std::size_t longest = etcd::LongestStoredKey(command);
      longest > etcd::kEtcdKeyBytesMax) {
    return then({.status = {RpcCode::kInvalidArgument,
                            "etcdserver: a key or name of " + std::to_string(longest) +
                                " bytes is too long: use at most " +
                                std::to_string(etcd::kEtcdKeyBytesMax)}});
  }
  std::make_shared<Submission>(node, runner, std::move(bytes), std::move(then))->Start();
}

void Submit(EtcdNode& node, CallContext& exchange, const etcd::Command& command,
            std::function<void(const EtcdOutcome&)> then) {
  Submit(node, exchange, command, exchange.access().revision(),
         [&exchange, then = std::move(then)](const EtcdOutcome& outcome) {
           if (outcome.result.refusal == etcd::TxnError::kAuthChanged) {
             return exchange.Restart();
           }
           then(outcome);
         });
}

void SubmitAndEnd(EtcdNode& node, CallContext& exchange, const etcd::Command& command,
                  etcdserverpb::ResponseHeader& header) {
  Submit(node, exchange, command, [&node, &exchange, &header](const EtcdOutcome& outcome) {
    node.Fill(header, outcome.result.revision);
    exchange.End(outcome.status);
  });
}

void AwaitLinearizable(EtcdNode& node, CallContext& exchange, std::function<void()> then) {
  if (exchange.is_fresh()) {
    return then();
  }
  node.node.replica.Read([&exchange, then = std::move(then)](CommandStatus status) {
    exchange.Post([&exchange, then, status] {
      if (exchange.NeedsRestart()) {
        return exchange.Restart();
      }
      status == CommandStatus::kDone ? then() : exchange.End(EtcdStatusOf(status));
    });
  });
}

void ReadAndEnd(EtcdNode& node, CallContext& exchange, etcdserverpb::ResponseHeader& header,
                std::function<RpcStatus()> read) {
  AwaitLinearizable(node, exchange, [&node, &exchange, &header, read = std::move(read)] {
    node.node.workers.Post([&node, &exchange, &header, read] {
      node.Fill(header);
      exchange.End(read());
    });
  });
}

void AskLease(EtcdNode& node, const etcd::AskLease& question,
              std::function<void(CommandStatus, const etcd::LeaseAnswer&)> then) {
  const auto command = std::make_shared<const std::string>(etcd::Encode(question));
  node.node.replica.Submit({.kind = Command::Kind::kEtcd, .operations = *command}, true,
                           [command, then = std::move(then)](const CommandReply& reply) {
                             const Result<etcd::LeaseAnswer> answer =
                                 reply.status == CommandStatus::kDone
                                     ? etcd::DecodeLeaseAnswer(reply.outcome.details)
                                     : Result<etcd::LeaseAnswer>(etcd::LeaseAnswer());
                             then(answer ? reply.status : CommandStatus::kUnknown,
                                  answer ? *answer : etcd::LeaseAnswer());
                           });
}

// --- Open streams.

namespace {

// Three typical election timeouts. Reopening a stream costs a client more than waiting.
constexpr std::chrono::milliseconds kLeaderlessTimeout{1'500};
constexpr std::size_t kSweptMin = 64;

}  // namespace

// Sweeps out finished streams whenever the list has doubled.
void OpenStreams::Add(const std::shared_ptr<Outbox>& stream, bool needs_leader) {
  MutexLock lock(mutex_);
  if (streams_.size() >= std::max(kSweptMin, 2 * swept_)) {
    std::erase_if(streams_, [](const Stream& each) { return each.outbox.expired(); });
    swept_ = streams_.size();
  }
  streams_.push_back({.outbox = stream, .needs_leader = needs_leader});
}

void OpenStreams::EndAll(const RpcStatus& status) {
  std::vector<Stream> streams;
  {
    MutexLock lock(mutex_);
    streams = std::exchange(streams_, {});
  }
  for (const Stream& stream : streams) {
    if (const std::shared_ptr<Outbox> outbox = stream.outbox.lock()) {
      outbox->End(status);
    }
  }
}

void OpenStreams::NoteLeader(bool has_leader) {
  std::vector<std::weak_ptr<Outbox>> ended;
  {
    MutexLock lock(mutex_);
    if (has_leader) {
      has_had_leader_ = true;
      leaderless_since_.reset();
      return;
    }
    leaderless_since_ = leaderless_since_.value_or(clock_.Now());
    if (clock_.Now() - *leaderless_since_ < kLeaderlessTimeout) {
      return;
    }
    std::erase_if(streams_, [&ended](const Stream& stream) {
      if (stream.needs_leader) {
        ended.push_back(stream.outbox);
      }
      return stream.needs_leader;
    });
  }
  for (const std::weak_ptr<Outbox>& stream : ended) {
    if (const std::shared_ptr<Outbox> outbox = stream.lock()) {
      outbox->End(kErrNoLeader);
    }
  }
}

}  // namespace firn::server
