// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/lock_methods.h"

#include <memory>
#include <optional>
#include <utility>

#include "etcd/service/queue_member.h"
#include "etcd/service/wire_message.h"
#include "server/services/access_guard.h"

namespace firn::server {
namespace {

// A call that waits in a queue: one request, and one response when its turn has come.
template <typename Request, typename Response>
class TurnListener final : public StreamHandler {
 public:
  using Fill = void (*)(const Request&, const QueueMember::Place&, Response&);

  TurnListener(const EtcdNode& node, std::shared_ptr<Outbox> outbox, Fill fill)
      : node_(node), outbox_(std::move(outbox)), fill_(fill) {}

  void Receive(const google::protobuf::Message& message, const Access& access) override {
    const auto& request = static_cast<const Request&>(message);
    if (member_ != nullptr) {
      return outbox_->End(RpcStatus{});
    }
    member_ = std::make_shared<QueueMember>(
        node_, access.revision(), request.name(), request.lease(), ValueOf(request),
        [&node = node_, outbox = outbox_, fill = fill_, request](const RpcStatus& status,
                                                                 const QueueMember::Place& place) {
          if (status.ok()) {
            Response response;
            node.Fill(*response.mutable_header());
            fill(request, place, response);
            outbox->Put(Encode(response));
          }
          outbox->End(status);
        });
    member_->Enter();
  }
  void Leave() override {
    if (member_ != nullptr) {
      member_->Leave();
    }
  }

 private:
  static std::string ValueOf(const v3lockpb::LockRequest&) { return {}; }
  static std::string ValueOf(const v3electionpb::CampaignRequest& request) {
    return request.value();
  }

  const EtcdNode& node_;
  const std::shared_ptr<Outbox> outbox_;
  const Fill fill_;
  std::shared_ptr<QueueMember> member_;
};

class LeaderObserver final : public StreamHandler,
                             public etcd::WatchReceiver,
                             public std::enable_shared_from_this<LeaderObserver> {
 public:
  LeaderObserver(const EtcdNode& node, Credentials credentials, std::shared_ptr<Outbox> outbox)
      : node_(node), credentials_(std::move(credentials)), outbox_(std::move(outbox)) {}

  void Receive(const google::protobuf::Message& message, const Access&) override {
    if (watcher_ != nullptr) {
      return outbox_->End({RpcCode::kInvalidArgument, "one request for each Observe"});
    }
    request_ = static_cast<const v3electionpb::LeaderRequest&>(message);
    prefix_ = request_.name() + "/";
    watcher_ =
        node_.hub.Add(shared_from_this(), {.id = 0,
                                           .key = prefix_,
                                           .end = PrefixEnd(prefix_),
                                           .start = node_.node.replica.etcd().state.revision + 1});
    Look();
  }
  void Leave() override {
    if (watcher_ != nullptr) {
      node_.hub.Remove(*watcher_);
    }
  }
  void Take(etcd::WatchNews) override { Look(); }
  bool HasRoom() const override { return outbox_->HasRoom(); }
  void HasRoomAgain() override { node_.hub.NoteRoom(); }

 private:
  void Look() {
    node_.node.workers.Post([own = shared_from_this()] {
      const RpcStatus permitted = own->node_.node.guard.CheckNow({.method = Method::kEtcdObserve,
                                                                  .credentials = own->credentials_,
                                                                  .request = own->request_});
      if (!permitted.ok()) {
        return own->outbox_->End(permitted);
      }
      const auto leader = FindInQueue(own->node_.node.replica.etcd(), own->prefix_, 0, true);
      if (!leader) {
        return own->outbox_->End(EtcdStatusOf(leader.error()));
      }
      MutexLock lock(own->mutex_);
      if (!*leader || (*leader)->mod_revision() <= own->told_) {
        return;
      }
      own->told_ = (*leader)->mod_revision();
      v3electionpb::LeaderResponse response;
      own->node_.Fill(*response.mutable_header());
      *response.mutable_kv() = **leader;
      own->outbox_->Put(Encode(response));
    });
  }

  const EtcdNode& node_;
  const Credentials credentials_;
  const std::shared_ptr<Outbox> outbox_;
  v3electionpb::LeaderRequest request_;
  std::string prefix_;
  etcd::WatcherPointer watcher_;
  Mutex mutex_;
  std::int64_t told_ FIRN_GUARDED_BY(mutex_) = 0;
};

// Changes the key of a leader, if he still is the one who was elected.
template <typename Response>
void ChangeAsLeader(const EtcdNode& node, CallContext& exchange,
                    const v3electionpb::LeaderKey& leader, const etcd::Operation& change,
                    Response& response) {
  if (leader.key().empty()) {
    return exchange.End({RpcCode::kUnknown, "\"leader\" field must be provided"});
  }
  etcd::Txn txn;
  txn.compares.push_back({.keys = {.key = leader.key()},
                          .target = etcd::Compare::Target::kCreate,
                          .relation = etcd::Compare::Relation::kEqual,
                          .number = leader.rev()});
  txn.success.push_back(change);
  Submit(node, exchange, txn, [&node, &exchange, &response](const EtcdOutcome& outcome) {
    const RpcStatus status =
        outcome.status.ok() ? StatusOf(outcome.result.refusal) : outcome.status;
    if (status.ok() && !outcome.result.successes.at(0)) {
      return exchange.End({RpcCode::kUnknown, "election: not leader"});
    }
    node.Fill(*response.mutable_header(), outcome.result.revision);
    exchange.End(status);
  });
}

}  // namespace

std::shared_ptr<StreamHandler> Lock(const EtcdNode& node, const Credentials&,
                                    std::shared_ptr<Outbox> outbox) {
  using Listener = TurnListener<v3lockpb::LockRequest, v3lockpb::LockResponse>;
  return std::make_shared<Listener>(
      node, std::move(outbox),
      [](const v3lockpb::LockRequest&, const QueueMember::Place& place,
         v3lockpb::LockResponse& response) { response.set_key(place.key); });
}

std::shared_ptr<StreamHandler> Campaign(const EtcdNode& node, const Credentials&,
                                        std::shared_ptr<Outbox> outbox) {
  using Listener = TurnListener<v3electionpb::CampaignRequest, v3electionpb::CampaignResponse>;
  return std::make_shared<Listener>(
      node, std::move(outbox),
      [](const v3electionpb::CampaignRequest& request, const QueueMember::Place& place,
         v3electionpb::CampaignResponse& response) {
        v3electionpb::LeaderKey& leader = *response.mutable_leader();
        leader.set_name(request.name());
        leader.set_key(place.key);
        leader.set_rev(static_cast<std::int64_t>(place.revision));
        leader.set_lease(place.lease);
      });
}

std::shared_ptr<StreamHandler> Observe(const EtcdNode& node, const Credentials& credentials,
                                       std::shared_ptr<Outbox> outbox) {
  return std::make_shared<LeaderObserver>(node, credentials, std::move(outbox));
}

void AnswerUnlock(const EtcdNode& node, CallContext& exchange,
                  const v3lockpb::UnlockRequest& request, v3lockpb::UnlockResponse& response) {
  etcd::Txn txn;
  txn.success.push_back({etcd::Delete{.keys = {.key = request.key()}}});
  Submit(node, exchange, txn, [&node, &exchange, &response](const EtcdOutcome& outcome) {
    node.Fill(*response.mutable_header(), outcome.result.revision);
    exchange.End(outcome.status.ok() ? StatusOf(outcome.result.refusal) : outcome.status);
  });
}

void AnswerProclaim(const EtcdNode& node, CallContext& exchange,
                    const v3electionpb::ProclaimRequest& request,
                    v3electionpb::ProclaimResponse& response) {
  ChangeAsLeader(
      node, exchange, request.leader(),
      {etcd::Put{.key = request.leader().key(), .value = request.value(), .keeps_lease = true}},
      response);
}

void AnswerLeader(const EtcdNode& node, CallContext& exchange,
                  const v3electionpb::LeaderRequest& request,
                  v3electionpb::LeaderResponse& response) {
  node.node.replica.Read([&node, &exchange, &request, &response](CommandStatus status) {
    node.node.workers.Post([&node, &exchange, &request, &response, status] {
      if (status != CommandStatus::kDone) {
        return exchange.End(EtcdStatusOf(status));
      }
      const auto leader = FindInQueue(node.node.replica.etcd(), request.name() + "/", 0, true);
      if (!leader) {
        return exchange.End(EtcdStatusOf(leader.error()));
      }
      if (!*leader) {
        return exchange.End({RpcCode::kUnknown, "election: no leader"});
      }
      node.Fill(*response.mutable_header());
      *response.mutable_kv() = **leader;
      exchange.End(RpcStatus{});
    });
  });
}

void AnswerResign(const EtcdNode& node, CallContext& exchange,
                  const v3electionpb::ResignRequest& request,
                  v3electionpb::ResignResponse& response) {
  ChangeAsLeader(node, exchange, request.leader(),
                 {etcd::Delete{.keys = {.key = request.leader().key()}}}, response);
}

}  // namespace firn::server
