// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/maintenance_service.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/crc.h"
#include "base/descriptor_shortage.h"
#include "base/own_keys_trailer.h"
#include "base/quota_trailer.h"
#include "cluster/member/status_queries.h"
#include "etcd/rows.h"
#include "etcd/rpc.pb.h"
#include "etcd/txn.h"
#include "firn/result.h"
#include "net/log.h"
#include "replica/replica.h"
#include "replica/state/historical_reader.h"
#include "replica/state/store_size.h"
#include "replica/state/store_view.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/etcd_version.h"
#include "server/etcd/proto_conversion.h"
#include "server/etcd/snapshot_sender.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

using Denial = Access::Denial;

Denial AuthorizeAlarm(const AccessQuery& query, const etcdserverpb::AlarmRequest& request) {
  return request.action() == etcdserverpb::AlarmRequest::GET ? query.access().IsKnown()
                                                             : query.access().MayAdminister();
}

constexpr std::chrono::seconds kTransferTimeout{5};

// Hashes all keys at a revision, identically on every service. An empty store's hash is nonzero,
// because clients treat 0 as missing.
Result<std::uint32_t> HashAt(const EtcdNow& now, std::uint64_t revision) {
  std::uint32_t hash = Crc32c(etcd::kRowPrefix);
  if (revision == 1) {
    return hash;
  }
  std::uint64_t sequence = now.state.sequence;
  if (revision != now.state.revision) {
    FIRN_TRY_ASSIGN(const TracedRead row, now.engine->Get(etcd::HistoryRowName(revision), {}));
    sequence = row.sequence.value;
  }
  const std::unique_ptr<HistoricalReader> rows = RowsAt(now.engine, sequence);
  if (rows == nullptr) {
    return Error{ErrorCode::kNotFound, "etcd row: the revision has been compacted"};
  }
  FIRN_TRY(etcd::ReadRange(*rows, etcd::kAllKeys, {}, [&hash](const etcd::KeyValue& kv) {
    mvccpb::KeyValue proto;
    FillKey(kv, proto);
    hash = Crc32c(proto.SerializeAsString(), hash);
  }));
  return hash;
}

template <typename Response>
void HashAndEnd(EtcdMaintenanceService& service, CallContext& call, std::int64_t revision,
                Response& response, const std::function<void(const etcd::StoreState&)>& fill) {
  service.workers.Submit([&service, &call, revision, &response, fill] {
    const EtcdNow now = service.replica.etcd();
    const std::uint64_t chosen =
        revision <= 0 ? now.state.revision : static_cast<std::uint64_t>(revision);
    if (const rpc::RpcStatus status = StatusOf(etcd::CheckRevision(chosen, now.state));
        !status.ok()) {
      return call.End(status);
    }
    const Result<std::uint32_t> hash = HashAt(now, chosen);
    if (!hash) {
      return call.End(hash.error().code == ErrorCode::kNotFound
                          ? StatusOf(etcd::TxnError::kCompacted)
                          : EtcdStatusOf(hash.error()));
    }
    service.node.FillHeader(*response.mutable_header(), now.state.revision);
    response.set_hash(*hash);
    fill(now.state);
    call.End(rpc::RpcStatus{});
  });
}

Result<bool> HasOwnKeys(const StoreView& store) {
  FIRN_TRY_ASSIGN(const auto keyspaces, store.ListKeyspaces());
  std::vector<std::uint32_t> numbers = {kDefaultKeyspace};
  for (const StoreView::NamedKeyspace& keyspace : keyspaces) {
    numbers.push_back(keyspace.row.number);
  }
  for (const std::uint32_t number : numbers) {
    const SpanCursor keys =
        store.Scan(Span::Range(number, "", std::nullopt), {.mode = ReadMode::kKeysOnly});
    FIRN_TRY(keys.status());
    if (keys.valid()) {
      return true;
    }
  }
  return false;
}

void AnswerStatus(EtcdMaintenanceService& service, CallContext& call,
                  const etcdserverpb::StatusRequest&, etcdserverpb::StatusResponse& response) {
  service.workers.Submit([&service, &call, &response] {
    const ReplicaStatus status = service.replica.Status();
    const StoreSize size = StoreSizeOf(*service.replica.engine());
    service.node.FillHeader(*response.mutable_header());
    response.set_version(kEtcdVersion);
    response.set_storageversion(kEtcdClusterVersion);
    response.set_dbsize(static_cast<std::int64_t>(size.total));
    response.set_dbsizeinuse(static_cast<std::int64_t>(size.in_use));
    response.set_dbsizequota(static_cast<std::int64_t>(service.limits.etcd_quota_bytes));
    response.mutable_downgradeinfo();
    response.set_leader(status.raft.leader.value);
    response.set_raftindex(status.raft.hard.commit.value);
    response.set_raftterm(status.raft.hard.term.value);
    response.set_raftappliedindex(status.applied.value);
    const MemberStatus* self = cluster::FindMember(status, service.node.id());
    response.set_islearner(self == nullptr || self->is_learner);
    if (status.raft.leader.value == 0) {
      response.add_errors("etcdserver: no leader");
    }
    if (status.write_obstacle != WriteObstacle::kNone) {
      response.add_errors(std::string(Describe(status.write_obstacle)));
    }
    if (status.needs_space) {
      response.add_errors(cluster::IsDiskFull(status) ? "the disk is full" : kDescriptorShortage);
    }
    for (const etcd::Alarm& alarm : service.node.ActiveAlarms()) {
      response.add_errors("memberID:" + std::to_string(alarm.member) + " alarm:" + alarm.name());
    }
    rpc::MetadataList trailers = service.key_mark.StatusTrailers();
    if (service.limits.etcd_quota_bytes != 0) {
      trailers.emplace_back(kQuotaUsedTrailer, std::to_string(service.node.quota().Used()));
    }
    if (!call.Metadata(kOwnKeysTrailer).empty()) {
      const Result<bool> has_keys = HasOwnKeys(StoreView(service.replica.engine()));
      if (!has_keys) {
        return call.End(EtcdStatusOf(has_keys.error()));
      }
      trailers.emplace_back(kOwnKeysTrailer, *has_keys ? "true" : "false");
    }
    call.End({.trailers = std::move(trailers)});
  });
}

void AddAlarm(const etcd::Alarm& alarm, etcdserverpb::AlarmResponse& response) {
  etcdserverpb::AlarmMember& added = *response.add_alarms();
  added.set_memberid(alarm.member);
  added.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
}

void ListAlarms(EtcdMaintenanceService& service, CallContext& call, etcdserverpb::AlarmType type,
                etcdserverpb::AlarmResponse& response) {
  service.node.CatchUpIfPossible(call, [&service, &call, type, &response] {
    for (const etcd::Alarm& alarm : service.node.ActiveAlarms()) {
      if (type == etcdserverpb::NONE || alarm.type == static_cast<etcd::Alarm::Type>(type)) {
        AddAlarm(alarm, response);
      }
    }
    service.node.FillHeader(*response.mutable_header());
    call.End(rpc::RpcStatus{});
  });
}

void SubmitAlarm(EtcdMaintenanceService& service, CallContext& call, const etcd::SetAlarm& change,
                 etcdserverpb::AlarmResponse& response) {
  service.node.Submit(
      call, change, [&service, &call, change, &response](const EtcdOutcome& outcome) {
        if (outcome.status.ok() && outcome.result.error == etcd::TxnError::kNone) {
          AddAlarm(change.alarm, response);
          net::Log(net::LogLevel::kWarning, change.is_active ? "alarm raised" : "alarm disarmed",
                   {{"alarm", change.alarm.name()},
                    {"member", std::to_string(change.alarm.member)},
                    {"user", call.access().user()}});
        }
        service.node.FillHeader(*response.mutable_header());
        call.End(outcome.status);
      });
}

void AnswerAlarm(EtcdMaintenanceService& service, CallContext& call,
                 const etcdserverpb::AlarmRequest& request, etcdserverpb::AlarmResponse& response) {
  using etcdserverpb::AlarmRequest;
  if (!AlarmRequest::AlarmAction_IsValid(request.action()) ||
      !etcdserverpb::AlarmType_IsValid(request.alarm())) {
    return call.End({rpc::RpcCode::kInvalidArgument, "etcdserver: unknown alarm type or action"});
  }
  if (request.action() == AlarmRequest::GET) {
    return ListAlarms(service, call, request.alarm(), response);
  }
  if (request.alarm() == etcdserverpb::NONE) {
    service.node.FillHeader(*response.mutable_header());
    return call.End(rpc::RpcStatus{});
  }
  const etcd::SetAlarm change{.alarm = {.member = request.memberid(),
                                        .type = static_cast<etcd::Alarm::Type>(request.alarm())},
                              .is_active = request.action() == AlarmRequest::ACTIVATE};
  SubmitAlarm(service, call, change, response);
}

void AnswerDefragment(EtcdMaintenanceService& service, CallContext& call,
                      const etcdserverpb::DefragmentRequest&,
                      etcdserverpb::DefragmentResponse& response) {
  service.workers.Submit([&service, &call, &response] {
    const Result<void> done = Defragment(*service.replica.engine());
    service.node.FillHeader(*response.mutable_header());
    call.End(done ? rpc::RpcStatus{} : EtcdStatusOf(done.error()));
  });
}

void AnswerHash(EtcdMaintenanceService& service, CallContext& call,
                const etcdserverpb::HashRequest&, etcdserverpb::HashResponse& response) {
  HashAndEnd(service, call, 0, response, [](const etcd::StoreState&) {});
}

void AnswerHashKV(EtcdMaintenanceService& service, CallContext& call,
                  const etcdserverpb::HashKVRequest& request,
                  etcdserverpb::HashKVResponse& response) {
  HashAndEnd(service, call, request.revision(), response,
             [&request, &response](const etcd::StoreState& state) {
               response.set_compact_revision(state.compacted);
               response.set_hash_revision(request.revision() > 0
                                              ? request.revision()
                                              : static_cast<std::int64_t>(state.revision));
             });
}

void AnswerMoveLeader(EtcdMaintenanceService& service, CallContext& call,
                      const etcdserverpb::MoveLeaderRequest& request,
                      etcdserverpb::MoveLeaderResponse& response) {
  const ReplicaStatus status = service.replica.Status();
  const NodeId to{request.targetid()};
  const MemberStatus* transferee = cluster::FindMember(status, to);
  if (status.raft.role != RaftRole::kLeader) {
    return call.End(kErrNotLeader);
  }
  if (transferee == nullptr || transferee->is_learner) {
    return call.End(kErrBadTransferee);
  }
  service.status_watch.Await(
      {.holds = [to](const ReplicaStatus& now) { return now.raft.leader == to; },
       .limit = kTransferTimeout,
       .done =
           [&service, &call, &response](bool holds, const ReplicaStatus&) {
             call.Post([&service, &call, &response, holds] {
               service.node.FillHeader(*response.mutable_header());
               call.End(holds ? rpc::RpcStatus{} : kErrTimeout);
             });
           }});
  service.replica.TransferLeadership(to);
}

// Whether `text` is MAJOR.MINOR or MAJOR.MINOR.PATCH.
bool IsVersion(const std::string& text) {
  const auto dots = std::ranges::count(text, '.');
  return (dots == 1 || dots == 2) && text.find_first_not_of("0123456789.") == std::string::npos &&
         ("." + text + ".").find("..") == std::string::npos;
}

void AnswerDowngrade(EtcdMaintenanceService& service, CallContext& call,
                     const etcdserverpb::DowngradeRequest& request,
                     etcdserverpb::DowngradeResponse& response) {
  if (request.action() == etcdserverpb::DowngradeRequest::CANCEL) {
    const std::string version = kEtcdClusterVersion;
    service.node.FillHeader(*response.mutable_header());
    response.set_version(version.substr(0, version.rfind('.')));
    return call.End(rpc::RpcStatus{});
  }
  if (!IsVersion(request.version())) {
    return call.End(
        {rpc::RpcCode::kInvalidArgument, "etcdserver: wrong downgrade target version format"});
  }
  if (!(request.version() + ".").starts_with("3.6.")) {  // etcd goes back one minor version.
    return call.End(
        {rpc::RpcCode::kInvalidArgument, "etcdserver: invalid downgrade target version"});
  }
  call.End(NotImplemented("downgrade: `firn etcd export` writes a file that etcd can restore"));
}

}  // namespace

std::span<const Method> EtcdMaintenanceService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/etcdserverpb.Maintenance/Alarm",
       .rule = ByRequest<AuthorizeAlarm>("a login (and the root role to change alarms)",
                                         AuthFreshness::kQuorumIfAny),
       .handler = Unary<AnswerAlarm>(),
       .json_paths = {"/maintenance/alarm"}},
      {.path = "/etcdserverpb.Maintenance/Status",
       .rule = AnyUser(),
       .handler = Unary<AnswerStatus>(),
       .json_paths = {"/maintenance/status"}},
      {.path = "/etcdserverpb.Maintenance/Defragment",
       .rule = Administrator(),
       .handler = Unary<AnswerDefragment>(),
       .json_paths = {"/maintenance/defragment"}},
      {.path = "/etcdserverpb.Maintenance/Hash",
       .rule = Administrator(),
       .handler = Unary<AnswerHash>(),
       .json_paths = {"/maintenance/hash"}},
      {.path = "/etcdserverpb.Maintenance/HashKV",
       .rule = Administrator(),
       .handler = Unary<AnswerHashKV>(),
       .json_paths = {"/maintenance/hashkv"}},
      {.path = "/etcdserverpb.Maintenance/Snapshot",
       .rule = Administrator(),
       .handler = DuplexStream<SnapshotSender>(RpcType::kServerStream),
       .json_paths = {"/maintenance/snapshot"}},
      {.path = "/etcdserverpb.Maintenance/MoveLeader",
       .rule = Administrator(),
       .handler = Unary<AnswerMoveLeader>(),
       .json_paths = {"/maintenance/transfer-leadership"}},
      {.path = "/etcdserverpb.Maintenance/Downgrade",
       .rule = Administrator(),
       .handler = Unary<AnswerDowngrade>(),
       .json_paths = {"/maintenance/downgrade"}},
  };
  return kMethods;
}

}  // namespace firn::server
