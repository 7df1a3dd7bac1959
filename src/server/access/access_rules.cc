// SPDX-License-Identifier: Apache-2.0
#include "server/access/access_rules.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/rpc.pb.h"
#include "firn/v1/kv.pb.h"
#include "replica/historical_reader.h"
#include "replica/peer/handshake.h"

namespace firn::server {
namespace {

using google::protobuf::Message;
using Denial = Access::Denial;
using Freshness = AccessRule::Freshness;
using Who = AccessRule::Who;
using Kind = etcd::Permission::Kind;

// The etcd API's encoding of an unbounded range start or end.
constexpr std::string_view kUnbounded("\0", 1);

template <typename... Denials>
Denial FirstOf(Denial first, Denials... rest) {
  if constexpr (sizeof...(rest) > 0) {
    return first != Denial::kNone ? first : FirstOf(rest...);
  }
  return first;
}

Denial MayReadAndWrite(const AccessQuery& query, const etcd::KeyInterval& keys) {
  return FirstOf(query.MayRead(keys), query.MayWrite(keys));
}

// --- firn.v1

Denial CheckGet(const AccessQuery& query, const v1::GetRequest& request) {
  return query.MayRead({.key = request.key()});
}

template <typename Request>
Denial CheckWrite(const AccessQuery& query, const Request& request) {
  return query.MayWrite({.key = request.key()});
}

// Needs read access too, because the response reveals whether the condition held.
Denial CheckCompareAndSet(const AccessQuery& query, const v1::CompareAndSetRequest& request) {
  return MayReadAndWrite(query, {.key = request.key()});
}

Denial CheckBatch(const AccessQuery& query, const v1::BatchWriteRequest& request) {
  for (const v1::Operation& operation : request.operations()) {
    const std::string& key =
        operation.has_put() ? operation.put().key() : operation.delete_().key();
    if (const Denial denial = query.MayWrite({.key = key}); denial != Denial::kNone) {
      return denial;
    }
  }
  return query.access().IsKnown();
}

// In firn.v1 an empty bound is unbounded. No key sorts below "\0", so a scan ending there is empty.
Denial CheckScan(const AccessQuery& query, const v1::ScanRequest& request) {
  const std::string_view end = request.end();
  if (end == kUnbounded) {
    return query.access().IsKnown();
  }
  return query.MayRead({.key = request.start().empty() ? kUnbounded : request.start(),
                        .end = end.empty() ? kUnbounded : end});
}

template <typename Request>
bool IsStale(const Message& request) {
  return static_cast<const Request&>(request).consistency().has_stale();
}

// --- etcd's KV

Denial CheckRange(const AccessQuery& query, const etcdserverpb::RangeRequest& request) {
  return query.MayRead({.key = request.key(), .end = request.range_end()});
}

// Attaching a key to a lease requires write access to its other keys, since they expire together.
Denial CheckPut(const AccessQuery& query, const etcdserverpb::PutRequest& request) {
  const etcd::KeyInterval key{.key = request.key()};
  return FirstOf(
      query.MayWrite(key), request.prev_kv() ? query.MayRead(key) : Denial::kNone,
      request.lease() != 0 ? query.MayUseLease(request.lease(), Kind::kWrite) : Denial::kNone);
}

Denial CheckDeleteRange(const AccessQuery& query, const etcdserverpb::DeleteRangeRequest& request) {
  const etcd::KeyInterval keys{.key = request.key(), .end = request.range_end()};
  return FirstOf(query.MayWrite(keys), request.prev_kv() ? query.MayRead(keys) : Denial::kNone);
}

Denial CheckTxn(const AccessQuery& query, const etcdserverpb::TxnRequest& request);

Denial CheckOperation(const AccessQuery& query, const etcdserverpb::RequestOp& operation) {
  switch (operation.request_case()) {
    case etcdserverpb::RequestOp::kRequestRange:
      return CheckRange(query, operation.request_range());
    case etcdserverpb::RequestOp::kRequestPut: return CheckPut(query, operation.request_put());
    case etcdserverpb::RequestOp::kRequestDeleteRange:
      return CheckDeleteRange(query, operation.request_delete_range());
    case etcdserverpb::RequestOp::kRequestTxn: return CheckTxn(query, operation.request_txn());
    case etcdserverpb::RequestOp::REQUEST_NOT_SET: break;
  }
  return query.access().IsKnown();
}

// Checks both branches, because only the store knows which will run.
Denial CheckTxn(const AccessQuery& query, const etcdserverpb::TxnRequest& request) {
  for (const etcdserverpb::Compare& compare : request.compare()) {
    const Denial denial = query.MayRead({.key = compare.key(), .end = compare.range_end()});
    if (denial != Denial::kNone) {
      return denial;
    }
  }
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *operations) {
      if (const Denial denial = CheckOperation(query, operation); denial != Denial::kNone) {
        return denial;
      }
    }
  }
  return query.access().IsKnown();
}

bool IsSerializableRange(const Message& request) {
  return static_cast<const etcdserverpb::RangeRequest&>(request).serializable();
}

// A write transaction carries the auth revision into the log.
bool IsWriteOrSerializable(const Message& request) {
  const auto& txn = static_cast<const etcdserverpb::TxnRequest&>(request);
  return !IsReadOnly(txn) || IsSerializable(txn);
}

Denial CheckWatch(const AccessQuery& query, const etcdserverpb::WatchRequest& request) {
  if (!request.has_create_request()) {  // Only affects the caller's own watches.
    return query.access().IsKnown();
  }
  const etcdserverpb::WatchCreateRequest& create = request.create_request();
  return query.MayRead(
      {.key = create.key().empty() ? kUnbounded : create.key(), .end = create.range_end()});
}

// --- Leases: using one requires write access to its keys.

template <typename Request>
Denial CheckLease(const AccessQuery& query, const Request& request) {
  return query.MayUseLease(request.id(), Kind::kWrite);
}

Denial CheckTimeToLive(const AccessQuery& query,
                       const etcdserverpb::LeaseTimeToLiveRequest& request) {
  return request.keys() ? query.MayUseLease(request.id(), Kind::kRead) : query.access().IsKnown();
}

Denial CheckLeases(const AccessQuery& query, const etcdserverpb::LeaseLeasesRequest&) {
  return query.MayReadAllLeases();
}

// --- Locks and elections: these read and write keys under a prefix on the caller's behalf.

template <typename Request>
Denial CheckQueue(const AccessQuery& query, const Request& request) {
  const std::string begin = request.name() + "/";
  const std::string end = request.name() + "0";  // '/' + 1
  return FirstOf(
      MayReadAndWrite(query, {.key = begin, .end = end}),
      request.lease() != 0 ? query.MayUseLease(request.lease(), Kind::kWrite) : Denial::kNone);
}

// Checks the key and ignores the election name in the request.
template <typename Request>
Denial CheckLeaderKey(const AccessQuery& query, const Request& request) {
  return MayReadAndWrite(query, {.key = request.leader().key()});
}

Denial CheckLeader(const AccessQuery& query, const v3electionpb::LeaderRequest& request) {
  return query.MayRead({.key = request.name() + "/", .end = request.name() + "0"});
}

// --- Users, roles and alarms

Denial CheckUserGet(const AccessQuery& query, const etcdserverpb::AuthUserGetRequest& request) {
  return query.access().user() == request.name() ? query.access().IsKnown()
                                                 : query.access().MayAdminister();
}

Denial CheckRoleGet(const AccessQuery& query, const etcdserverpb::AuthRoleGetRequest& request) {
  return query.access().HasRole(request.role()) ? Denial::kNone : query.access().MayAdminister();
}

Denial CheckAlarm(const AccessQuery& query, const etcdserverpb::AlarmRequest& request) {
  return request.action() == etcdserverpb::AlarmRequest::GET ? query.access().IsKnown()
                                                             : query.access().MayAdminister();
}

// --- The table

template <auto Function>
struct Checked;
template <typename Request, Denial (*Function)(const AccessQuery&, const Request&)>
struct Checked<Function> {
  static Denial Check(const AccessQuery& query, const Message& request) {
    FIRN_CHECK(request.GetDescriptor() == Request::descriptor());
    return Function(query, static_cast<const Request&>(request));
  }
};

constexpr AccessRule Everybody(Method method) {
  return {.method = method, .who = Who::kEverybody, .needs = "", .freshness = Freshness::kLog};
}
constexpr AccessRule User(Method method) {
  return {.method = method, .who = Who::kUser, .needs = "a login"};
}
constexpr AccessRule Administrator(Method method) {
  return {.method = method, .who = Who::kAdministrator, .needs = "the root role"};
}
// For changes that carry the auth revision into the log.
constexpr AccessRule LoggedAdministrator(Method method) {
  return {.method = method,
          .who = Who::kAdministrator,
          .needs = "the root role",
          .freshness = Freshness::kLog};
}
constexpr AccessRule AdministratorOrMember(Method method) {
  return {.method = method,
          .who = Who::kAdministratorOrMember,
          .needs = "the root role or a member's signature"};
}
template <auto Function>
constexpr AccessRule ByRequest(Method method, std::string_view needs,
                               Freshness freshness = Freshness::kQuorum) {
  return {.method = method,
          .who = Who::kByRequest,
          .needs = needs,
          .freshness = freshness,
          .check = Checked<Function>::Check};
}
constexpr AccessRule OrStale(AccessRule rule, bool (*may_be_stale)(const Message&)) {
  rule.may_be_stale = may_be_stale;
  return rule;
}

// In the order of Method.
constexpr std::array kRules = std::to_array<AccessRule>({
    OrStale(ByRequest<CheckGet>(Method::kGet, "read access to the key"), IsStale<v1::GetRequest>),
    ByRequest<CheckWrite<v1::PutRequest>>(Method::kPut, "write access to the key", Freshness::kLog),
    ByRequest<CheckWrite<v1::DeleteRequest>>(Method::kDelete, "write access to the key",
                                             Freshness::kLog),
    OrStale(ByRequest<CheckScan>(Method::kScan, "read access to the range"),
            IsStale<v1::ScanRequest>),
    OrStale(ByRequest<CheckScan>(Method::kScanStream, "read access to the range"),
            IsStale<v1::ScanRequest>),
    ByRequest<CheckBatch>(Method::kBatchWrite, "write access to each key", Freshness::kLog),
    ByRequest<CheckCompareAndSet>(Method::kCompareAndSet, "read-write access to the key",
                                  Freshness::kLog),
    User(Method::kOpenSession),
    User(Method::kCloseSession),  // The log treats other users' sessions as unknown.
    Administrator(Method::kFlushMemTable),
    Administrator(Method::kTriggerCompaction),
    Administrator(Method::kGetLevels),  // The response contains keys.
    User(Method::kGetStorageStats),
    Administrator(Method::kBackup),
    Everybody(Method::kGetStatus),  // Clients and members use it to find the leader.
    AdministratorOrMember(Method::kAddMember),
    AdministratorOrMember(Method::kPromoteMember),
    AdministratorOrMember(Method::kRemoveMember),
    Administrator(Method::kTransferLeadership),
    OrStale(ByRequest<CheckRange>(Method::kEtcdRange, "read access to the range"),
            IsSerializableRange),
    ByRequest<CheckPut>(
        Method::kEtcdPut,
        "write access to the key and the lease's keys (and read access for prev_kv)",
        Freshness::kLog),
    ByRequest<CheckDeleteRange>(Method::kEtcdDeleteRange,
                                "write access to the range (and read access for prev_kv)",
                                Freshness::kLog),
    OrStale(ByRequest<CheckTxn>(Method::kEtcdTxn, "access for each comparison and operation"),
            IsWriteOrSerializable),
    LoggedAdministrator(Method::kEtcdCompact),
    OrStale(ByRequest<CheckRange>(Method::kEtcdRangeStream, "read access to the range"),
            IsSerializableRange),
    ByRequest<CheckWatch>(Method::kEtcdWatch, "read access to the range", Freshness::kQuorumIfAny),
    User(Method::kEtcdLeaseGrant),
    ByRequest<CheckLease<etcdserverpb::LeaseRevokeRequest>>(Method::kEtcdLeaseRevoke,
                                                            "write access to the lease's keys"),
    ByRequest<CheckLease<etcdserverpb::LeaseKeepAliveRequest>>(
        Method::kEtcdLeaseKeepAlive, "write access to the lease's keys", Freshness::kQuorumIfAny),
    ByRequest<CheckTimeToLive>(Method::kEtcdLeaseTimeToLive,
                               "a login (and read access to list keys)"),
    ByRequest<CheckLeases>(Method::kEtcdLeaseLeases, "read access to all leased keys"),
    Administrator(Method::kEtcdMemberAdd),
    Administrator(Method::kEtcdMemberRemove),
    Administrator(Method::kEtcdMemberUpdate),
    User(Method::kEtcdMemberList),
    Administrator(Method::kEtcdMemberPromote),
    ByRequest<CheckAlarm>(Method::kEtcdAlarm, "a login (and the root role to change alarms)",
                          Freshness::kQuorumIfAny),
    User(Method::kEtcdStatus),
    Administrator(Method::kEtcdDefragment),
    Administrator(Method::kEtcdHash),
    Administrator(Method::kEtcdHashKV),
    Administrator(Method::kEtcdSnapshot),
    Administrator(Method::kEtcdMoveLeader),
    Administrator(Method::kEtcdDowngrade),
    LoggedAdministrator(Method::kEtcdAuthEnable),
    LoggedAdministrator(Method::kEtcdAuthDisable),
    Everybody(Method::kEtcdAuthStatus),  // An external token issuer needs the auth revision.
    Everybody(Method::kEtcdAuthenticate),
    LoggedAdministrator(Method::kEtcdUserAdd),
    ByRequest<CheckUserGet>(Method::kEtcdUserGet, "that user's login or the root role"),
    Administrator(Method::kEtcdUserList),
    LoggedAdministrator(Method::kEtcdUserDelete),
    LoggedAdministrator(Method::kEtcdUserChangePassword),
    LoggedAdministrator(Method::kEtcdUserGrantRole),
    LoggedAdministrator(Method::kEtcdUserRevokeRole),
    LoggedAdministrator(Method::kEtcdRoleAdd),
    ByRequest<CheckRoleGet>(Method::kEtcdRoleGet, "that role or the root role"),
    Administrator(Method::kEtcdRoleList),
    LoggedAdministrator(Method::kEtcdRoleDelete),
    LoggedAdministrator(Method::kEtcdRoleGrantPermission),
    LoggedAdministrator(Method::kEtcdRoleRevokePermission),
    ByRequest<CheckQueue<v3lockpb::LockRequest>>(Method::kEtcdLock,
                                                 "read-write access to the name prefix"),
    ByRequest<CheckWrite<v3lockpb::UnlockRequest>>(Method::kEtcdUnlock, "write access to the key",
                                                   Freshness::kLog),
    ByRequest<CheckQueue<v3electionpb::CampaignRequest>>(Method::kEtcdCampaign,
                                                         "read-write access to the name prefix"),
    ByRequest<CheckLeaderKey<v3electionpb::ProclaimRequest>>(
        Method::kEtcdProclaim, "read-write access to the leader key", Freshness::kLog),
    ByRequest<CheckLeader>(Method::kEtcdLeader, "read access to the name prefix"),
    ByRequest<CheckLeader>(Method::kEtcdObserve, "read access to the name prefix",
                           Freshness::kQuorumIfAny),
    ByRequest<CheckLeaderKey<v3electionpb::ResignRequest>>(
        Method::kEtcdResign, "read-write access to the leader key", Freshness::kLog),
    LoggedAdministrator(Method::kEtcdImport),
});

constexpr bool EachMethodHasItsRule() {
  for (std::size_t i = 0; i < kRules.size(); ++i) {
    if (kRules[i].method != static_cast<Method>(i) ||
        (kRules[i].who == Who::kByRequest) != (kRules[i].check != nullptr)) {
      return false;
    }
  }
  return kRules.size() == kMethodCount;
}
static_assert(EachMethodHasItsRule(), "each method needs one rule, in the order of Method");

}  // namespace

Denial AccessQuery::MayUseLease(std::int64_t lease, Kind kind) const {
  Denial denial = access_.IsKnown();
  if (engine_ == nullptr) {
    needs_store_ = true;
    return denial;
  }
  const auto keys = OpenRows(*engine_, etcd::LeaseKeyRowsOf(static_cast<std::uint64_t>(lease)));
  for (; denial == Denial::kNone && keys->valid(); keys->Next()) {
    denial = access_.May(kind, {.key = etcd::KeyOfLeaseRow(keys->name())});
  }
  return keys->status() ? denial : Denial::kDenied;
}

bool IsReadOnly(const etcdserverpb::TxnRequest& request) {
  const auto is_range = [](const etcdserverpb::RequestOp& operation) {
    return operation.has_request_range();
  };
  return std::ranges::all_of(request.success(), is_range) &&
         std::ranges::all_of(request.failure(), is_range);
}

bool IsSerializable(const etcdserverpb::TxnRequest& request) {
  const auto is_serializable = [](const etcdserverpb::RequestOp& operation) {
    return operation.request_range().serializable();
  };
  return std::ranges::all_of(request.success(), is_serializable) &&
         std::ranges::all_of(request.failure(), is_serializable);
}

Denial AccessQuery::MayReadAllLeases() const {
  Denial denial = access_.IsKnown();
  if (engine_ == nullptr) {
    needs_store_ = true;
    return denial;
  }
  const auto leases = OpenRows(*engine_, etcd::LeaseRows());
  for (; denial == Denial::kNone && leases->valid(); leases->Next()) {
    denial = MayUseLease(static_cast<std::int64_t>(etcd::LeaseOfRow(leases->name())), Kind::kRead);
  }
  return leases->status() ? denial : Denial::kDenied;
}

const AccessRule& RuleOf(Method method) { return kRules[static_cast<std::size_t>(method)]; }
std::span<const AccessRule> AccessRules() { return kRules; }

std::string_view Name(Who who) {
  switch (who) {
    case Who::kEverybody: return "everybody";
    case Who::kUser: return "users";
    case Who::kByRequest: return "by request";
    case Who::kAdministrator: return "administrators";
    case Who::kAdministratorOrMember: return "administrators and members";
  }
  return "nobody";
}

}  // namespace firn::server
