// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/lease_service.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "etcd/rpc.pb.h"
#include "replica/state/historical_reader.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

using Denial = Access::Denial;

// Using a lease requires write access to its keys.
template <typename Request>
Denial AuthorizeLease(const AccessQuery& query, const Request& request) {
  return query.MayUseLease(request.id(), etcd::Permission::Kind::kWrite);
}

Denial AuthorizeTimeToLive(const AccessQuery& query,
                           const etcdserverpb::LeaseTimeToLiveRequest& request) {
  return request.keys() ? query.MayUseLease(request.id(), etcd::Permission::Kind::kRead)
                        : query.access().IsKnown();
}

Denial AuthorizeLeases(const AccessQuery& query, const etcdserverpb::LeaseLeasesRequest&) {
  return query.MayReadAllLeases();
}

// etcd's limits, in seconds.
constexpr std::int64_t kTtlMin = 2;
constexpr std::int64_t kTtlMax = 9'000'000'000;

class KeepAliveHandler final
    : public TypedStream<EtcdLeaseService, etcdserverpb::LeaseKeepAliveRequest,
                         etcdserverpb::LeaseKeepAliveResponse>,
      public std::enable_shared_from_this<KeepAliveHandler> {
 public:
  using TypedStream::TypedStream;

  void Receive(const etcdserverpb::LeaseKeepAliveRequest& request,
               const Verdict& verdict) override {
    if (verdict.access.expiry().HasPassed()) {
      return outbox_->End(StatusOf(Denial::kBadToken));
    }
    Count(1);
    ++service_.renewals_in_flight;
    Renew({.lease = request.id()});
  }
  // Each stream keeps a few renewals in flight, whose responses also wake it.
  bool IsBusy() const override {
    return open_ > kOwnRenewals && service_.renewals_in_flight >= kRenewalsInFlightMax;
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
    service_.node.FillHeader(*response->mutable_header());
    response->set_id(renewal.lease);
    service_.node.AskLease({.lease = static_cast<std::uint64_t>(renewal.lease), .renews = true},
                           [self = shared_from_this(), renewal, response](
                               CommandStatus status, const etcd::LeaseAnswer& answer) {
                             if (status != CommandStatus::kDone) {
                               return self->RetryOrEnd(renewal, status);
                             }
                             response->set_ttl(static_cast<std::int64_t>(answer.granted_seconds));
                             --self->service_.renewals_in_flight;
                             self->outbox_->Put(Encode(*response));
                             self->Count(-1);
                           });
  }

  // All streams of a follower share its queue to the leader, so a burst can fill that queue or make
  // renewals time out in it. Renewing twice is harmless. Without a leader the stream ends, so that
  // the client tries another member. Retries at the next status poll.
  void RetryOrEnd(Renewal renewal, CommandStatus failure) {
    const std::chrono::nanoseconds now = service_.clock.Now();
    if (failure == CommandStatus::kUnknown || failure == CommandStatus::kNotLeader) {
      renewal.retries_until = renewal.retries_until.value_or(now + kRetryTime);
    }
    const bool may_retry = failure == CommandStatus::kOverloaded ||
                           (failure != CommandStatus::kUnfit && now < renewal.retries_until);
    if (!may_retry || has_left_ || !service_.availability.is_open()) {
      return Fail(failure);
    }
    service_.status_watch.Await(
        {.holds = [](const ReplicaStatus&) { return true; },
         .done =
             [self = shared_from_this(), renewal, failure](bool, const ReplicaStatus& status) {
               status.raft.leader == NodeId{} || self->has_left_ ? self->Fail(failure)
                                                                 : self->Renew(renewal);
             }});
  }

  void Fail(CommandStatus failure) {
    --service_.renewals_in_flight;
    outbox_->End(EtcdStatusOf(failure));
  }

  // Counts pending responses, plus one until the client half-closes. Ends the stream at zero.
  void Count(int more) {
    if (open_.fetch_add(more) + more == 0) {
      outbox_->End(rpc::RpcStatus{});
    }
  }

  std::atomic<int> open_{1};
  std::atomic<bool> has_left_{false};
};

void AnswerLeaseGrant(EtcdLeaseService& service, CallContext& call,
                      const etcdserverpb::LeaseGrantRequest& request,
                      etcdserverpb::LeaseGrantResponse& response) {
  if (request.ttl() > kTtlMax) {
    return call.End(kErrLeaseTtlTooLarge);
  }
  const std::int64_t seconds = std::max(request.ttl(), kTtlMin);
  const std::int64_t lease = request.id() != 0 ? request.id() : service.ids.Next();
  response.set_id(lease);
  response.set_ttl(seconds);
  service.node.SubmitAndEnd(call,
                            etcd::Grant{.lease = static_cast<std::uint64_t>(lease),
                                        .seconds = static_cast<std::uint64_t>(seconds)},
                            *response.mutable_header());
}

// A lease with too many keys takes several commands to revoke.
void AnswerLeaseRevoke(EtcdLeaseService& service, CallContext& call,
                       const etcdserverpb::LeaseRevokeRequest& request,
                       etcdserverpb::LeaseRevokeResponse& response) {
  service.node.Submit(call, etcd::Revoke{.lease = static_cast<std::uint64_t>(request.id())},
                      [&service, &call, &request, &response](const EtcdOutcome& outcome) {
                        if (outcome.result.error == etcd::TxnError::kTooManyKeys) {
                          return AnswerLeaseRevoke(service, call, request, response);
                        }
                        service.node.FillHeader(*response.mutable_header(),
                                                outcome.result.revision);
                        call.End(outcome.status);
                      });
}

void AnswerLeaseTimeToLive(EtcdLeaseService& service, CallContext& call,
                           const etcdserverpb::LeaseTimeToLiveRequest& request,
                           etcdserverpb::LeaseTimeToLiveResponse& response) {
  const auto lease = static_cast<std::uint64_t>(request.id());
  const auto end = [&service, &call, &request, &response, lease](CommandStatus status,
                                                                 const etcd::LeaseAnswer& answer) {
    if (status != CommandStatus::kDone) {
      return call.End(EtcdStatusOf(status));
    }
    service.node.FillHeader(*response.mutable_header());
    response.set_id(request.id());
    response.set_ttl(answer.exists ? static_cast<std::int64_t>(answer.remaining_seconds) : -1);
    response.set_grantedttl(static_cast<std::int64_t>(answer.granted_seconds));
    if (request.keys() && answer.exists) {
      const auto keys = OpenRows(*service.replica.engine(), etcd::LeaseKeyRowsOf(lease));
      for (; keys->valid(); keys->Next()) {
        response.add_keys(std::string(etcd::KeyOfLeaseRow(keys->name())));
      }
      if (const Result<void> read = keys->status(); !read) {
        return call.End(EtcdStatusOf(read.error()));
      }
    }
    call.EndRead(rpc::RpcStatus{});
  };
  // The keys are read locally, so this node must be up to date.
  service.replica.Read([&service, &call, lease, end](CommandStatus status) {
    if (status != CommandStatus::kDone) {
      return call.Post([&call, status] { call.End(EtcdStatusOf(status)); });
    }
    service.node.AskLease({.lease = lease}, [&service, end](CommandStatus lease_status,
                                                            const etcd::LeaseAnswer& answer) {
      service.workers.Submit([end, lease_status, answer] { end(lease_status, answer); });
    });
  });
}

void AnswerLeaseLeases(EtcdLeaseService& service, CallContext& call,
                       const etcdserverpb::LeaseLeasesRequest&,
                       etcdserverpb::LeaseLeasesResponse& response) {
  service.node.ReadAndEnd(
      call, *response.mutable_header(), [&service, &response]() -> rpc::RpcStatus {
        std::vector<std::pair<std::uint64_t, std::uint64_t>> leases;  // Sorted by their rows' age.
        const auto rows = OpenRows(*service.replica.engine(), etcd::LeaseRows());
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
        return rpc::RpcStatus{};
      });
}

}  // namespace

std::span<const Method> EtcdLeaseService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/etcdserverpb.Lease/LeaseGrant",
       .rule = AnyUser(),
       .handler = Unary<AnswerLeaseGrant>(),
       .json_paths = {"/lease/grant"},
       .group = RequestGroup::kEtcdLease},
      {.path = "/etcdserverpb.Lease/LeaseRevoke",
       .rule = ByRequest<AuthorizeLease<etcdserverpb::LeaseRevokeRequest>>(
           "write access to the lease's keys"),
       .handler = Unary<AnswerLeaseRevoke>(),
       .json_paths = {"/lease/revoke", "/kv/lease/revoke"},
       .group = RequestGroup::kEtcdLease},
      {.path = "/etcdserverpb.Lease/LeaseKeepAlive",
       .rule = ByRequest<AuthorizeLease<etcdserverpb::LeaseKeepAliveRequest>>(
           "write access to the lease's keys", AuthFreshness::kQuorumIfPrompt),
       .handler = DuplexStream<KeepAliveHandler>(),
       .json_paths = {"/lease/keepalive"}},
      {.path = "/etcdserverpb.Lease/LeaseTimeToLive",
       .rule = ByRequest<AuthorizeTimeToLive>("a login (and read access to list keys)"),
       .handler = Unary<AnswerLeaseTimeToLive>(),
       .json_paths = {"/lease/timetolive", "/kv/lease/timetolive"},
       .group = RequestGroup::kEtcdLease},
      {.path = "/etcdserverpb.Lease/LeaseLeases",
       .rule = ByRequest<AuthorizeLeases>("read access to all leased keys"),
       .handler = Unary<AnswerLeaseLeases>(),
       .json_paths = {"/lease/leases", "/kv/lease/leases"},
       .group = RequestGroup::kEtcdLease},
  };
  return kMethods;
}

}  // namespace firn::server
