// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/maintenance_methods.h"

#include <chrono>
#include <memory>

#include "base/check.h"
#include "base/crc32c.h"
#include "etcd/service/key_value.h"
#include "etcd/txn.h"
#include "replica/etcd_rows.h"

namespace firn::server {
namespace {

constexpr std::chrono::seconds kTransferMax{5};

// Of all keys as of a revision: the same on all nodes. An empty store has one too, since clients
// take 0 for none.
Result<std::uint32_t> HashAt(const EtcdNow& now, std::uint64_t revision) {
  std::uint32_t hash = Crc32c(etcd::kRowPrefix);
  if (now.state.revision == 1) {
    return hash;
  }
  std::uint64_t sequence = now.state.sequence;
  if (revision != now.state.revision) {
    FIRN_TRY_ASSIGN(const TracedRead row, now.engine->Get(etcd::HistoryRowName(revision), {}));
    sequence = row.sequence.value;
  }
  const std::unique_ptr<HistoricalReader> rows = RowsAt(now.engine, sequence);
  if (rows == nullptr) {
    return Error{ErrorCode::kNotFound, "etcd row: a revision that is not kept"};
  }
  const std::string_view all("\0", 1);
  FIRN_TRY(etcd::ReadRange(
      *rows, {.key = all, .end = all}, {},
      [&hash](std::string_view key, const etcd::KeyRow& row, std::string_view value) {
        mvccpb::KeyValue shown;
        FillKey({.key = key, .row = row, .value = value}, shown);
        hash = Crc32c(shown.SerializeAsString(), hash);
      }));
  return hash;
}

template <typename Response>
void HashAndEnd(const EtcdNode& node, CallContext& exchange, std::int64_t revision,
                Response& response, const std::function<void(const etcd::StoreState&)>& fill) {
  node.node.workers.Post([&node, &exchange, revision, &response, fill] {
    const EtcdNow now = node.node.replica.etcd();
    const std::uint64_t chosen =
        revision <= 0 ? now.state.revision : static_cast<std::uint64_t>(revision);
    if (chosen > now.state.revision) {
      return exchange.End(StatusOf(EtcdError::kFutureRevision));
    }
    const Result<std::uint32_t> hash = HashAt(now, chosen);
    if (!hash) {
      return exchange.End(hash.error().code == ErrorCode::kNotFound
                              ? StatusOf(EtcdError::kCompacted)
                              : EtcdStatusOf(hash.error()));
    }
    node.Fill(*response.mutable_header(), now.state.revision);
    response.set_hash(*hash);
    fill(now.state);
    exchange.End(RpcStatus{});
  });
}

}  // namespace

std::int64_t StoredBytes(const Engine& engine) {
  std::uint64_t bytes = engine.GetStatistics().memtable_bytes;
  for (const LevelInfo& level : engine.Levels()) {
    bytes += level.total_bytes;
  }
  return static_cast<std::int64_t>(bytes);
}

void AnswerStatus(const EtcdNode& node, CallContext& exchange, const etcdserverpb::StatusRequest&,
                  etcdserverpb::StatusResponse& response) {
  node.node.workers.Post([&node, &exchange, &response] {
    const ReplicaStatus status = node.node.replica.Status();
    const std::int64_t bytes = StoredBytes(*node.node.replica.engine());
    node.Fill(*response.mutable_header());
    response.set_version(kEtcdVersion);
    response.set_storageversion(kEtcdClusterVersion);
    response.set_dbsize(bytes);
    response.set_dbsizeinuse(bytes);
    response.set_leader(status.raft.leader.value);
    response.set_raftindex(status.raft.hard.commit.value);
    response.set_raftterm(status.raft.hard.term.value);
    response.set_raftappliedindex(status.applied.value);
    const MemberStatus* own = FindMember(status, node.node.id());
    response.set_islearner(own == nullptr || own->is_learner);
    if (status.raft.leader.value == 0) {
      response.add_errors("etcdserver: no leader");
    }
    if (status.needs_space) {
      response.add_errors("the disk is full");
    }
    exchange.End(RpcStatus{});
  });
}

// A full disk is the only alarm. It goes off by itself when there is space.
void AnswerAlarm(const EtcdNode& node, CallContext& exchange, const etcdserverpb::AlarmRequest&,
                 etcdserverpb::AlarmResponse& response) {
  node.Fill(*response.mutable_header());
  if (node.node.replica.Status().needs_space) {
    etcdserverpb::AlarmMember& alarm = *response.add_alarms();
    alarm.set_memberid(node.node.id().value);
    alarm.set_alarm(etcdserverpb::NOSPACE);
  }
  exchange.End(RpcStatus{});
}

void AnswerDefragment(const EtcdNode& node, CallContext& exchange,
                      const etcdserverpb::DefragmentRequest&,
                      etcdserverpb::DefragmentResponse& response) {
  node.Fill(*response.mutable_header());
  exchange.End(RpcStatus{});
}

void AnswerHash(const EtcdNode& node, CallContext& exchange, const etcdserverpb::HashRequest&,
                etcdserverpb::HashResponse& response) {
  HashAndEnd(node, exchange, 0, response, [](const etcd::StoreState&) {});
}

void AnswerHashKV(const EtcdNode& node, CallContext& exchange,
                  const etcdserverpb::HashKVRequest& request,
                  etcdserverpb::HashKVResponse& response) {
  HashAndEnd(node, exchange, request.revision(), response,
             [&request, &response](const etcd::StoreState& state) {
               response.set_compact_revision(state.compacted);
               response.set_hash_revision(request.revision() > 0
                                              ? request.revision()
                                              : static_cast<std::int64_t>(state.revision));
             });
}

void AnswerMoveLeader(const EtcdNode& node, CallContext& exchange,
                      const etcdserverpb::MoveLeaderRequest& request,
                      etcdserverpb::MoveLeaderResponse& response) {
  const ReplicaStatus status = node.node.replica.Status();
  const NodeId to{request.targetid()};
  const MemberStatus* heir = FindMember(status, to);
  if (status.raft.role != RaftRole::kLeader) {
    return exchange.End(StatusOf(EtcdError::kNotLeader));
  }
  if (heir == nullptr || heir->is_learner) {
    return exchange.End(StatusOf(EtcdError::kBadTransferee));
  }
  node.node.status_watch.Await(
      {.holds = [to](const ReplicaStatus& now) { return now.raft.leader == to; },
       .limit = kTransferMax,
       .done =
           [&node, &exchange, &response](bool holds, const ReplicaStatus&) {
             exchange.Post([&node, &exchange, &response, holds] {
               node.Fill(*response.mutable_header());
               exchange.End(holds ? RpcStatus{} : StatusOf(EtcdError::kTimeout));
             });
           }});
  node.node.replica.TransferLeadership(to);
}

void AnswerDowngrade(const EtcdNode&, CallContext& exchange, const etcdserverpb::DowngradeRequest&,
                     etcdserverpb::DowngradeResponse&) {
  exchange.End(NotImplemented("downgrade: `firn etcd export` writes a file that etcd can restore"));
}

}  // namespace firn::server
