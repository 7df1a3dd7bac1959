// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/lock_service.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/rpc.pb.h"
#include "etcd/txn.h"
#include "rpc/standing_charge.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/lock_waiter.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

using Denial = Access::Denial;

// Locks and elections read and write keys under a prefix on the caller's behalf.
template <typename Request>
Denial AuthorizeQueue(const AccessQuery& query, const Request& request) {
  const std::string begin = request.name() + "/";
  const std::string end = request.name() + "0";  // '/' + 1
  return FirstOf(query.MayReadAndWrite({.key = begin, .end = end}),
                 request.lease() != 0
                     ? query.MayUseLease(request.lease(), etcd::Permission::Kind::kWrite)
                     : Denial::kNone);
}

// Checks the key and ignores the election name in the request.
template <typename Request>
Denial AuthorizeLeaderKey(const AccessQuery& query, const Request& request) {
  return query.MayReadAndWrite({.key = request.leader().key()});
}

Denial AuthorizeLeader(const AccessQuery& query, const v3electionpb::LeaderRequest& request) {
  return query.MayRead({.key = request.name() + "/", .end = request.name() + "0"});
}

Denial AuthorizeUnlock(const AccessQuery& query, const v3lockpb::UnlockRequest& request) {
  return query.MayWrite({.key = request.key()});
}

// A waiter or an observer keeps a watch, and several copies of the name in its request.
std::size_t KeptBytesOf(const google::protobuf::Message& request) {
  return 1'024 + 6 * request.ByteSizeLong();
}

// Handles one request and responds when the caller reaches the front of the queue.
template <typename Request, typename Response>
class AcquireHandler final : public TypedStream<EtcdLockService, Request, Response> {
 public:
  using TypedStream<EtcdLockService, Request, Response>::TypedStream;

  void Receive(const Request& request, const Verdict& verdict) override {
    if (waiter_ != nullptr) {
      return this->outbox_->End(rpc::RpcStatus{});
    }
    if (!kept_.TryAdd(KeptBytesOf(request))) {
      return this->outbox_->End(kErrTooManyRequests);
    }
    waiter_ = std::make_shared<LockWaiter>(
        this->service_, verdict.access.revision(), request.name(), request.lease(),
        ValueOf(request),
        [&service = this->service_, outbox = this->outbox_, request](
            const rpc::RpcStatus& status, const LockWaiter::WaiterKey& entry) {
          if (status.ok()) {
            Response response;
            service.node.FillHeader(*response.mutable_header());
            FillOwner(request, entry, response);
            outbox->Put(Encode(response));
          }
          outbox->End(status);
        });
    waiter_->Enter();
  }
  void Leave() override {
    if (waiter_ != nullptr) {
      waiter_->Leave();
    }
  }

 private:
  static std::string ValueOf(const v3lockpb::LockRequest&) { return {}; }
  static std::string ValueOf(const v3electionpb::CampaignRequest& request) {
    return request.value();
  }
  static void FillOwner(const Request&, const LockWaiter::WaiterKey& entry,
                        v3lockpb::LockResponse& response) {
    response.set_key(entry.key);
  }
  static void FillOwner(const Request& request, const LockWaiter::WaiterKey& entry,
                        v3electionpb::CampaignResponse& response) {
    v3electionpb::LeaderKey& leader = *response.mutable_leader();
    leader.set_name(request.name());
    leader.set_key(entry.key);
    leader.set_rev(static_cast<std::int64_t>(entry.revision));
    leader.set_lease(entry.lease);
  }

  rpc::StandingCharge kept_{this->outbox_->budget()};
  std::shared_ptr<LockWaiter> waiter_;
};

// Responds whenever the leader or its value changes.
class LeaderObserver final : public TypedStream<EtcdLockService, v3electionpb::LeaderRequest,
                                                v3electionpb::LeaderResponse>,
                             public etcd::WatchReceiver,
                             public std::enable_shared_from_this<LeaderObserver> {
 public:
  using TypedStream::TypedStream;

  void Receive(const v3electionpb::LeaderRequest& request, const Verdict& verdict) override {
    if (watcher_ != nullptr) {
      return outbox_->End(
          {rpc::RpcCode::kInvalidArgument, "Observe accepts only one request per call"});
    }
    if (!kept_.TryAdd(KeptBytesOf(request))) {
      return outbox_->End(kErrTooManyRequests);
    }
    request_ = request;
    prefix_ = request_.name() + "/";
    is_admitted_ = verdict.access.revision() != 0;
    watcher_ =
        service_.hub.Add(shared_from_this(), {.id = 0,
                                              .key = prefix_,
                                              .end = PrefixEnd(prefix_),
                                              .start = service_.replica.etcd().state.revision + 1});
    CheckOwner();
  }
  void Leave() override {
    if (watcher_ != nullptr) {
      service_.hub.Remove(*watcher_);
    }
  }
  void Take(etcd::WatchNotification notification) override {
    if (notification.compacted != 0 || !notification.failure.empty()) {  // The watch has ended.
      return outbox_->End({rpc::RpcCode::kUnavailable,
                           "this member cannot read the election's events; observe again"});
    }
    CheckOwner();
  }
  bool HasRoom() const override { return outbox_->HasRoom(); }
  void HasRoomAgain() override {
    service_.hub.NoteRoom();
    CheckOwner();
  }

 private:
  void CheckOwner() {
    service_.workers.Submit([self = shared_from_this()] {
      const Verdict verdict = self->stream_.Check(self->request_, self->is_admitted_);
      if (!verdict.status.ok()) {
        return self->outbox_->End(verdict.status);
      }
      if (verdict.access.expiry().EndsWatches()) {
        return self->outbox_->End(StatusOf(Denial::kBadToken));
      }
      const auto leader = FindInQueue(self->service_.replica.etcd(),
                                      {self->prefix_, PrefixEnd(self->prefix_)}, 0, true);
      if (!leader) {
        return self->outbox_->End(EtcdStatusOf(leader.error()));
      }
      MutexLock lock(self->mutex_);
      if (!*leader || (*leader)->mod_revision() <= self->sent_revision_) {
        return self->outbox_->Withdraw();
      }
      const auto admitted = self->outbox_->Admit((*leader)->ByteSizeLong());
      if (!admitted) {
        return;
      }
      self->sent_revision_ = (*leader)->mod_revision();
      v3electionpb::LeaderResponse response;
      self->service_.node.FillHeader(*response.mutable_header());
      *response.mutable_kv() = **leader;
      self->outbox_->Put(Encode(response));
    });
  }

  rpc::StandingCharge kept_{outbox_->budget()};
  v3electionpb::LeaderRequest request_;
  bool is_admitted_ = false;
  std::string prefix_;
  etcd::WatcherPointer watcher_;
  Mutex mutex_;
  std::int64_t sent_revision_ FIRN_GUARDED_BY(mutex_) = 0;
};

// Changes the leader's key, provided that its create revision still matches.
template <typename Response>
void ChangeAsLeader(EtcdLockService& service, CallContext& call,
                    const v3electionpb::LeaderKey& leader, const etcd::Operation& change,
                    Response& response) {
  if (leader.key().empty()) {
    return call.End({rpc::RpcCode::kUnknown, "\"leader\" field must be provided"});
  }
  etcd::Txn txn;
  txn.compares.push_back({.keys = {.key = leader.key()},
                          .target = etcd::Compare::Target::kCreate,
                          .relation = etcd::Compare::Relation::kEqual,
                          .number = leader.rev()});
  txn.success.push_back(change);
  service.node.Submit(call, txn, [&service, &call, &response](const EtcdOutcome& outcome) {
    if (outcome.status.ok() && !outcome.result.successes.at(0)) {
      return call.End({rpc::RpcCode::kUnknown, "election: not leader"});
    }
    service.node.FillHeader(*response.mutable_header(), outcome.result.revision);
    call.End(outcome.status);
  });
}

void AnswerUnlock(EtcdLockService& service, CallContext& call,
                  const v3lockpb::UnlockRequest& request, v3lockpb::UnlockResponse& response) {
  etcd::Txn txn;
  txn.success.push_back({etcd::Delete{.keys = {.key = request.key()}}});
  service.node.SubmitAndEnd(call, txn, *response.mutable_header());
}

void AnswerProclaim(EtcdLockService& service, CallContext& call,
                    const v3electionpb::ProclaimRequest& request,
                    v3electionpb::ProclaimResponse& response) {
  ChangeAsLeader(
      service, call, request.leader(),
      {etcd::Put{.key = request.leader().key(), .value = request.value(), .keeps_lease = true}},
      response);
}

void AnswerLeader(EtcdLockService& service, CallContext& call,
                  const v3electionpb::LeaderRequest& request,
                  v3electionpb::LeaderResponse& response) {
  service.node.ReadAndEnd(
      call, *response.mutable_header(), [&service, &request, &response]() -> rpc::RpcStatus {
        const auto leader = FindInQueue(service.replica.etcd(),
                                        {request.name() + "/", request.name() + "0"}, 0, true);
        if (!leader) {
          return EtcdStatusOf(leader.error());
        }
        if (!*leader) {
          return {rpc::RpcCode::kUnknown, "election: no leader"};
        }
        service.node.FillHeader(*response.mutable_header());  // Must not be older than the key.
        *response.mutable_kv() = **leader;
        return rpc::RpcStatus{};
      });
}

void AnswerResign(EtcdLockService& service, CallContext& call,
                  const v3electionpb::ResignRequest& request,
                  v3electionpb::ResignResponse& response) {
  ChangeAsLeader(service, call, request.leader(),
                 {etcd::Delete{.keys = {.key = request.leader().key()}}}, response);
}

}  // namespace

std::span<const Method> EtcdLockService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/v3lockpb.Lock/Lock",
       .rule =
           ByRequest<AuthorizeQueue<v3lockpb::LockRequest>>("read-write access to the name prefix"),
       .handler = DuplexStream<AcquireHandler<v3lockpb::LockRequest, v3lockpb::LockResponse>>(
           RpcType::kUnary),
       .json_paths = {"/lock/lock"}},
      {.path = "/v3lockpb.Lock/Unlock",
       .rule = ByRequest<AuthorizeUnlock>("write access to the key", AuthFreshness::kLog),
       .handler = Unary<AnswerUnlock>(),
       .json_paths = {"/lock/unlock"}},
      {.path = "/v3electionpb.Election/Campaign",
       .rule = ByRequest<AuthorizeQueue<v3electionpb::CampaignRequest>>(
           "read-write access to the name prefix"),
       .handler = DuplexStream<
           AcquireHandler<v3electionpb::CampaignRequest, v3electionpb::CampaignResponse>>(
           RpcType::kUnary),
       .json_paths = {"/election/campaign"}},
      {.path = "/v3electionpb.Election/Proclaim",
       .rule = ByRequest<AuthorizeLeaderKey<v3electionpb::ProclaimRequest>>(
           "read-write access to the leader key", AuthFreshness::kLog),
       .handler = Unary<AnswerProclaim>(),
       .json_paths = {"/election/proclaim"}},
      {.path = "/v3electionpb.Election/Leader",
       .rule = ByRequest<AuthorizeLeader>("read access to the name prefix"),
       .handler = Unary<AnswerLeader>(),
       .json_paths = {"/election/leader"}},
      {.path = "/v3electionpb.Election/Observe",
       .rule = ByRequest<AuthorizeLeader>("read access to the name prefix",
                                          AuthFreshness::kQuorumIfAny),
       .handler = DuplexStream<LeaderObserver>(RpcType::kServerStream),
       .json_paths = {"/election/observe"}},
      {.path = "/v3electionpb.Election/Resign",
       .rule = ByRequest<AuthorizeLeaderKey<v3electionpb::ResignRequest>>(
           "read-write access to the leader key", AuthFreshness::kLog),
       .handler = Unary<AnswerResign>(),
       .json_paths = {"/election/resign"}},
  };
  return kMethods;
}

}  // namespace firn::server
