// SPDX-License-Identifier: Apache-2.0
//
// etcd's Lease service. Grants and revocations go through the log. The leader reports remaining
// TTLs, after a quorum has confirmed its leadership.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "replica/historical_reader.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/method_table.h"
#include "server/service/guarded_stream.h"

namespace firn::server {
namespace {

// etcd's limits, in seconds.
constexpr std::int64_t kTtlMin = 2;
constexpr std::int64_t kTtlMax = 9'000'000'000;

class KeepAliveHandler final : public StreamHandler,
                               public std::enable_shared_from_this<KeepAliveHandler> {
 public:
  KeepAliveHandler(EtcdNode& node, const Credentials&, std::shared_ptr<Outbox> outbox)
      : node_(node), outbox_(std::move(outbox)) {}

  void Receive(const google::protobuf::Message& message, const Access&) override {
    Count(1);
    ++*in_flight_;
    Renew({.lease = static_cast<const etcdserverpb::LeaseKeepAliveRequest&>(message).id()});
  }
  // Each stream keeps a few renewals in flight, whose responses also wake it.
  bool IsBusy() const override {
    return open_ > kOwnRenewals && *in_flight_ >= kRenewalsInFlightMax;
  }
  void ReceiveEnd() override { Count(-1); }
  void Leave() override { has_left_ = true; }

 private:
  // For all streams together. More would crowd out writes and heartbeats on the way to the leader.
  static constexpr int kRenewalsInFlightMax = 1'000;
  static constexpr int kOwnRenewals = 16;
  // How long a renewal is retried after it has first timed out or missed the leader.
  static constexpr std::chrono::seconds kRetryTime{7};

  struct Renewal {
    std::int64_t lease = 0;
    std::optional<std::chrono::nanoseconds> retries_until{};
  };

  // Fills the header before renewing, so that a renewal never reports a revision at which the lease
  // was already revoked.
  void Renew(const Renewal& renewal) {
    auto response = std::make_shared<etcdserverpb::LeaseKeepAliveResponse>();
    node_.FillHeader(*response->mutable_header());
    response->set_id(renewal.lease);
    AskLease(node_, {.lease = static_cast<std::uint64_t>(renewal.lease), .renews = true},
             [self = shared_from_this(), renewal, response](CommandStatus status,
                                                            const etcd::LeaseAnswer& answer) {
               if (status != CommandStatus::kDone) {
                 return self->RetryOrEnd(renewal, status);
               }
               response->set_ttl(static_cast<std::int64_t>(answer.granted_seconds));
               --*self->in_flight_;
               self->outbox_->Put(Encode(*response));
               self->Count(-1);
             });
  }

  // All streams of a follower share its queue to the leader, so a burst can fill that queue or make
  // renewals time out in it. Renewing twice is harmless. Without a leader the stream ends, so that
  // the client tries another member. Retries at the next status poll.
  void RetryOrEnd(Renewal renewal, CommandStatus failure) {
    const std::chrono::nanoseconds now = server_.clock.Now();
    if (failure == CommandStatus::kUnknown || failure == CommandStatus::kNotLeader) {
      renewal.retries_until = renewal.retries_until.value_or(now + kRetryTime);
    }
    const bool may_retry = failure == CommandStatus::kOverloaded || now < renewal.retries_until;
    if (!may_retry || has_left_ || !server_.availability.is_open()) {
      return Fail(failure);
    }
    server_.status_watch.Await(
        {.holds = [](const ReplicaStatus&) { return true; },
         .done =
             [self = shared_from_this(), renewal, failure](bool, const ReplicaStatus& status) {
               status.raft.leader == NodeId{} || self->has_left_ ? self->Fail(failure)
                                                                 : self->Renew(renewal);
             }});
  }

  void Fail(CommandStatus failure) {
    --*in_flight_;
    outbox_->End(EtcdStatusOf(failure));
  }

  // Counts pending responses, plus one until the client half-closes. Ends the stream at zero.
  void Count(int more) {
    if (open_.fetch_add(more) + more == 0) {
      outbox_->End(RpcStatus{});
    }
  }

  std::atomic<int> open_{1};
  std::atomic<bool> has_left_{false};
  EtcdNode& node_;
  const ServiceContext& server_ = node_.server;
  // Shared, because the replica may answer after the node is gone.
  const std::shared_ptr<std::atomic<int>> in_flight_ = node_.renewals_in_flight;
  const std::shared_ptr<Outbox> outbox_;
};

void AnswerLeaseGrant(EtcdNode& node, CallContext& call,
                      const etcdserverpb::LeaseGrantRequest& request,
                      etcdserverpb::LeaseGrantResponse& response) {
  if (request.ttl() > kTtlMax) {
    return call.End(kErrLeaseTtlTooLarge);
  }
  const std::int64_t seconds = std::max(request.ttl(), kTtlMin);
  const std::int64_t lease = request.id() != 0 ? request.id() : node.ids.Next();
  response.set_id(lease);
  response.set_ttl(seconds);
  SubmitAndEnd(node, call,
               etcd::Grant{.lease = static_cast<std::uint64_t>(lease),
                           .seconds = static_cast<std::uint64_t>(seconds)},
               *response.mutable_header());
}

// A lease with too many keys takes several commands to revoke.
void AnswerLeaseRevoke(EtcdNode& node, CallContext& call,
                       const etcdserverpb::LeaseRevokeRequest& request,
                       etcdserverpb::LeaseRevokeResponse& response) {
  Submit(node, call, etcd::Revoke{.lease = static_cast<std::uint64_t>(request.id())},
         [&node, &call, &request, &response](const EtcdOutcome& outcome) {
           if (outcome.result.refusal == etcd::TxnError::kTooManyKeys) {
             return AnswerLeaseRevoke(node, call, request, response);
           }
           node.FillHeader(*response.mutable_header(), outcome.result.revision);
           call.End(outcome.status);
         });
}

void AnswerLeaseTimeToLive(EtcdNode& node, CallContext& call,
                           const etcdserverpb::LeaseTimeToLiveRequest& request,
                           etcdserverpb::LeaseTimeToLiveResponse& response) {
  const auto lease = static_cast<std::uint64_t>(request.id());
  const auto end = [&node, &call, &request, &response, lease](CommandStatus status,
                                                              const etcd::LeaseAnswer& answer) {
    if (status != CommandStatus::kDone) {
      return call.End(EtcdStatusOf(status));
    }
    node.FillHeader(*response.mutable_header());
    response.set_id(request.id());
    response.set_ttl(answer.exists ? static_cast<std::int64_t>(answer.remaining_seconds) : -1);
    response.set_grantedttl(static_cast<std::int64_t>(answer.granted_seconds));
    if (request.keys() && answer.exists) {
      const auto keys = OpenRows(*node.server.replica.engine(), etcd::LeaseKeyRowsOf(lease));
      for (; keys->valid(); keys->Next()) {
        response.add_keys(std::string(etcd::KeyOfLeaseRow(keys->name())));
      }
      if (const Result<void> read = keys->status(); !read) {
        return call.End(EtcdStatusOf(read.error()));
      }
    }
    call.End(RpcStatus{});
  };
  // The keys are read locally, so this node must be up to date.
  node.server.replica.Read([&node, &call, lease, end](CommandStatus status) {
    if (status != CommandStatus::kDone) {
      return call.Post([&call, status] { call.End(EtcdStatusOf(status)); });
    }
    AskLease(node, {.lease = lease},
             [&node, end](CommandStatus lease_status, const etcd::LeaseAnswer& answer) {
               node.server.workers.Post([end, lease_status, answer] { end(lease_status, answer); });
             });
  });
}

void AnswerLeaseLeases(EtcdNode& node, CallContext& call, const etcdserverpb::LeaseLeasesRequest&,
                       etcdserverpb::LeaseLeasesResponse& response) {
  ReadAndEnd(node, call, *response.mutable_header(), [&node, &response]() -> RpcStatus {
    std::vector<std::pair<std::uint64_t, std::uint64_t>> leases;  // Sorted into grant order.
    const auto rows = OpenRows(*node.server.replica.engine(), etcd::LeaseRows());
    for (; rows->valid(); rows->Next()) {
      leases.emplace_back(rows->sequence(), etcd::LeaseOfRow(rows->name()));
    }
    if (const Result<void> read = rows->status(); !read) {
      return EtcdStatusOf(read.error());
    }
    std::ranges::sort(leases);
    for (const auto& [sequence, lease] : leases) {
      response.add_leases()->set_id(static_cast<std::int64_t>(lease));
    }
    return RpcStatus{};
  });
}

}  // namespace

void RegisterLeaseService(MethodTable& table) {
  using namespace etcdserverpb;
  table.Add<LeaseGrantRequest, LeaseGrantResponse>(Method::kEtcdLeaseGrant, {"/lease/grant"},
                                                   AnswerLeaseGrant);
  table.Add<LeaseRevokeRequest, LeaseRevokeResponse>(
      Method::kEtcdLeaseRevoke, {"/lease/revoke", "/kv/lease/revoke"}, AnswerLeaseRevoke);
  table.Add<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(
      Method::kEtcdLeaseTimeToLive, {"/lease/timetolive", "/kv/lease/timetolive"},
      AnswerLeaseTimeToLive);
  table.Add<LeaseLeasesRequest, LeaseLeasesResponse>(
      Method::kEtcdLeaseLeases, {"/lease/leases", "/kv/lease/leases"}, AnswerLeaseLeases);
  table.AddStreams<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
      Method::kEtcdLeaseKeepAlive, {"/lease/keepalive"}, MakeStream<KeepAliveHandler>);
}

}  // namespace firn::server
