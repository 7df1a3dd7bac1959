// SPDX-License-Identifier: Apache-2.0
//
// etcd's Maintenance service, with snapshot export and import.
#include <openssl/evp.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/crc.h"
#include "base/descriptor_shortage.h"
#include "etcd/auth.pb.h"
#include "etcd/bolt_writer.h"
#include "etcd/import.pb.h"
#include "etcd/lease.pb.h"
#include "etcd/rows.h"
#include "etcd/txn.h"
#include "firn/result.h"
#include "net/log.h"
#include "replica/historical_reader.h"
#include "replica/replica.h"
#include "replica/store_size.h"
#include "server/access/access_guard.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/etcd_version.h"
#include "server/etcd/method_table.h"
#include "server/etcd/proto_conversion.h"
#include "server/member/status_queries.h"

namespace firn::server {
namespace {

// --- Snapshot export.
//
// Writes a file that etcd can restore: every revision since the last compaction, plus leases, users
// and roles.

// Pins a store's history against concurrent compactions.
struct PinnedStore {
  EtcdNow now;
  std::unique_ptr<HistoricalReader> first{};   // At the last compaction; null if empty.
  std::unique_ptr<etcd::RowCursor> changes{};  // The history rows since then.
};

using etcd::BigEndian;

// Encodes a key for the "key" bucket.
std::string RevisionKey(std::uint64_t revision, std::uint64_t change) {
  return BigEndian(revision) + "_" + BigEndian(change);
}

Result<void> ExportAuth(const etcd::AuthState& auth, const etcd::StoreState& state,
                        etcd::BoltWriter& writer) {
  FIRN_TRY(writer.BeginBucket("auth"));
  FIRN_TRY(writer.Add("authEnabled", std::string(1, state.auth_enabled ? '\1' : '\0')));
  FIRN_TRY(writer.Add("authRevision", BigEndian(state.auth_revision)));
  FIRN_TRY(writer.BeginBucket("authRoles"));
  for (const auto& [name, role] : auth.roles) {
    authpb::Role proto;
    proto.set_name(name);
    for (const etcd::Permission& permission : role.permissions) {
      FillPermission(permission, *proto.add_keypermission());
    }
    FIRN_TRY(writer.Add(name, proto.SerializeAsString()));
  }
  FIRN_TRY(writer.BeginBucket("authUsers"));
  for (const auto& [name, user] : auth.users) {
    authpb::User proto;
    proto.set_name(name);
    proto.set_password(user.password_hash);
    proto.mutable_roles()->Assign(user.roles.begin(), user.roles.end());
    proto.mutable_options()->set_no_password(user.password_hash.empty());
    FIRN_TRY(writer.Add(name, proto.SerializeAsString()));
  }
  return {};
}

Result<std::string> KeyAt(const etcd::RowReader& rows, std::string_view key) {
  mvccpb::KeyValue proto;
  FIRN_TRY(etcd::ReadRange(rows, {.key = key}, {},
                           [&proto](const etcd::KeyValue& kv) { FillKey(kv, proto); }));
  return proto.SerializeAsString();
}

// Exports the keys at one sequence in revision order, as etcd stores them.
Result<void> ExportKeys(const HistoricalReader& rows, etcd::BoltWriter& writer) {
  std::vector<std::pair<std::uint64_t, std::string>> keys;
  FIRN_TRY(etcd::ReadRange(
      rows, etcd::kAllKeys, {.keys_only = true},
      [&keys](const etcd::KeyValue& kv) { keys.emplace_back(kv.row.mod_revision, kv.key); }));
  std::ranges::sort(keys);
  std::uint64_t revision = 0;
  std::uint64_t change = 0;
  for (const auto& [modified, key] : keys) {
    change = modified == revision ? change + 1 : 0;
    revision = modified;
    FIRN_TRY_ASSIGN(const std::string proto, KeyAt(rows, key));
    FIRN_TRY(writer.Add(RevisionKey(revision, change), proto));
  }
  return {};
}

// Exports the changes listed in one history row.
Result<void> ExportRevision(const EtcdNow& now, std::uint64_t revision, const etcd::RowCursor& row,
                            etcd::BoltWriter& writer) {
  FIRN_TRY_ASSIGN(const std::vector<etcd::Change> changes, etcd::DecodeChanges(row.value()));
  std::uint64_t number = 0;
  for (const etcd::Change& change : changes) {
    const std::string name = RevisionKey(revision, number++);
    if (change.is_delete) {
      mvccpb::KeyValue proto;
      proto.set_key(change.key.data(), change.key.size());
      FIRN_TRY(writer.Add(name + "t", proto.SerializeAsString()));
      continue;
    }
    const auto rows = RowsAt(now.engine, change.sequence != 0 ? change.sequence : row.sequence());
    if (rows == nullptr) {
      return Error{ErrorCode::kCorruption, "etcd row: a pinned revision is missing"};
    }
    FIRN_TRY_ASSIGN(const std::string proto, KeyAt(*rows, change.key));
    FIRN_TRY(writer.Add(name, proto));
  }
  return {};
}

// The revision that is exported in full. Later ones are exported as changes.
std::uint64_t FirstRevision(const etcd::StoreState& state) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(1, state.compacted));
}

Result<void> ExportHistory(const PinnedStore& store, etcd::BoltWriter& writer) {
  if (store.first == nullptr) {
    return {};
  }
  FIRN_TRY(ExportKeys(*store.first, writer));
  etcd::RowCursor& row = *store.changes;
  for (std::uint64_t revision = FirstRevision(store.now.state) + 1;
       revision <= store.now.state.revision; ++revision, row.Next()) {
    if (!row.valid() || row.name() != etcd::HistoryRowName(revision)) {
      FIRN_TRY(row.status());
      return Error{ErrorCode::kCorruption,
                   "etcd row: revision " + std::to_string(revision) + " is missing"};
    }
    FIRN_TRY(ExportRevision(store.now, revision, row, writer));
  }
  return {};
}

Result<void> ExportLeases(const HistoricalReader& rows, etcd::BoltWriter& writer) {
  FIRN_TRY(writer.BeginBucket("lease"));
  return rows.Scan(
      etcd::LeaseRows(), [&writer](std::string_view name, std::string_view value) -> Result<bool> {
        FIRN_TRY_ASSIGN(const std::uint64_t seconds, etcd::DecodeLeaseRow(value));
        leasepb::Lease proto;
        proto.set_id(static_cast<std::int64_t>(etcd::LeaseOfRow(name)));
        proto.set_ttl(static_cast<std::int64_t>(seconds));
        FIRN_TRY(writer.Add(BigEndian(etcd::LeaseOfRow(name)), proto.SerializeAsString()));
        return true;
      });
}

// Returns kBusy if every attempt races with a compaction.
Result<PinnedStore> PinStore(const Replica& replica) {
  constexpr int kTriesMax = 100;
  for (int tries = 0; tries < kTriesMax; ++tries) {
    PinnedStore store{.now = replica.etcd()};
    const etcd::StoreState& state = store.now.state;
    if (state.revision == 1) {
      return store;
    }
    store.first = RowsAt(store.now.engine, state.compacted_sequence);
    const std::unique_ptr<HistoricalReader> last = RowsAt(store.now.engine, state.sequence);
    if (store.first == nullptr || last == nullptr) {
      continue;
    }
    // The cursor pins its rows, but a compaction may have dropped them before it was opened.
    store.changes = last->Open({.from = etcd::HistoryRowName(FirstRevision(state) + 1),
                                .to = etcd::HistoryRowName(state.revision + 1)});
    if (replica.etcd().state.compacted == state.compacted) {
      return store;
    }
  }
  return Error{ErrorCode::kBusy,
               "concurrent compactions kept the snapshot from starting; try again"};
}

// Holds the name and revision of every key live at the last compaction in memory. Returns the file
// header (bolt.h).
Result<std::string> ExportSnapshot(const PinnedStore& store, etcd::BoltWriter::Append append) {
  const EtcdNow& now = store.now;
  const HistoricalReader rows(now.engine, now.engine->TakeSnapshot());
  etcd::BoltWriter writer(std::move(append));
  FIRN_TRY_ASSIGN(const etcd::AuthState auth, etcd::ReadAuth(rows));
  FIRN_TRY(ExportAuth(auth, now.state, writer));
  FIRN_TRY(writer.BeginBucket("key"));
  FIRN_TRY(ExportHistory(store, writer));
  FIRN_TRY(ExportLeases(rows, writer));
  FIRN_TRY(writer.BeginBucket("meta"));
  if (now.state.compacted > 0) {
    const std::string compacted = RevisionKey(static_cast<std::uint64_t>(now.state.compacted), 0);
    FIRN_TRY(writer.Add("finishedCompactRev", compacted));
    FIRN_TRY(writer.Add("scheduledCompactRev", compacted));
  }
  return writer.Finish();
}

// --- Status and administration.

constexpr std::chrono::seconds kTransferTimeout{5};
// The leader of a new cluster raises the level in the background.
constexpr std::chrono::seconds kClusterLevelTimeout{3};

// Hashes all keys at a revision, identically on every node. An empty store's hash is nonzero,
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
void HashAndEnd(EtcdNode& node, CallContext& call, std::int64_t revision, Response& response,
                const std::function<void(const etcd::StoreState&)>& fill) {
  node.server.workers.Post([&node, &call, revision, &response, fill] {
    const EtcdNow now = node.server.replica.etcd();
    const std::uint64_t chosen =
        revision <= 0 ? now.state.revision : static_cast<std::uint64_t>(revision);
    if (const RpcStatus status = StatusOf(etcd::CheckRevision(chosen, now.state)); !status.ok()) {
      return call.End(status);
    }
    const Result<std::uint32_t> hash = HashAt(now, chosen);
    if (!hash) {
      return call.End(hash.error().code == ErrorCode::kNotFound
                          ? StatusOf(etcd::TxnError::kCompacted)
                          : EtcdStatusOf(hash.error()));
    }
    node.FillHeader(*response.mutable_header(), now.state.revision);
    response.set_hash(*hash);
    fill(now.state);
    call.End(RpcStatus{});
  });
}

void AnswerStatus(EtcdNode& node, CallContext& call, const etcdserverpb::StatusRequest&,
                  etcdserverpb::StatusResponse& response) {
  node.server.workers.Post([&node, &call, &response] {
    const ReplicaStatus status = node.server.replica.Status();
    const StoreSize size = StoreSizeOf(*node.server.replica.engine());
    node.FillHeader(*response.mutable_header());
    response.set_version(kEtcdVersion);
    response.set_storageversion(kEtcdClusterVersion);
    response.set_dbsize(static_cast<std::int64_t>(size.total));
    response.set_dbsizeinuse(static_cast<std::int64_t>(size.in_use));
    response.set_dbsizequota(static_cast<std::int64_t>(node.server.limits.etcd_quota_bytes));
    response.mutable_downgradeinfo();
    response.set_leader(status.raft.leader.value);
    response.set_raftindex(status.raft.hard.commit.value);
    response.set_raftterm(status.raft.hard.term.value);
    response.set_raftappliedindex(status.applied.value);
    const MemberStatus* self = FindMember(status, node.server.id());
    response.set_islearner(self == nullptr || self->is_learner);
    if (status.raft.leader.value == 0) {
      response.add_errors("etcdserver: no leader");
    }
    if (status.needs_space) {
      response.add_errors(IsDiskFull(status) ? "the disk is full" : kDescriptorShortage);
    }
    for (const etcd::Alarm& alarm : ActiveAlarms(node.server)) {
      response.add_errors("memberID:" + std::to_string(alarm.member) + " alarm:" + alarm.name());
    }
    call.End(RpcStatus{});
  });
}

void AddAlarm(const etcd::Alarm& alarm, etcdserverpb::AlarmResponse& response) {
  etcdserverpb::AlarmMember& added = *response.add_alarms();
  added.set_memberid(alarm.member);
  added.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
}

void ListAlarms(EtcdNode& node, CallContext& call, etcdserverpb::AlarmType type,
                etcdserverpb::AlarmResponse& response) {
  CatchUpIfPossible(node, call, [&node, &call, type, &response] {
    for (const etcd::Alarm& alarm : ActiveAlarms(node.server)) {
      if (type == etcdserverpb::NONE || alarm.type == static_cast<etcd::Alarm::Type>(type)) {
        AddAlarm(alarm, response);
      }
    }
    node.FillHeader(*response.mutable_header());
    call.End(RpcStatus{});
  });
}

void SubmitAlarm(EtcdNode& node, CallContext& call, const etcd::SetAlarm& change,
                 etcdserverpb::AlarmResponse& response) {
  if (!node.server.level.is_raised()) {
    return call.End({RpcCode::kFailedPrecondition,
                     "etcdserver: not capable: alarms need every member's support; upgrade all "
                     "members, and start or remove those that are down"});
  }
  Submit(node, call, change, [&node, &call, change, &response](const EtcdOutcome& outcome) {
    if (outcome.status.ok() && outcome.result.refusal == etcd::TxnError::kNone) {
      AddAlarm(change.alarm, response);
      Log(LogLevel::kWarning, change.is_active ? "alarm raised" : "alarm disarmed",
          {{"alarm", change.alarm.name()},
           {"member", std::to_string(change.alarm.member)},
           {"user", call.access().user()}});
    }
    node.FillHeader(*response.mutable_header());
    call.End(outcome.status);
  });
}

void AnswerAlarm(EtcdNode& node, CallContext& call, const etcdserverpb::AlarmRequest& request,
                 etcdserverpb::AlarmResponse& response) {
  using etcdserverpb::AlarmRequest;
  if (!AlarmRequest::AlarmAction_IsValid(request.action()) ||
      !etcdserverpb::AlarmType_IsValid(request.alarm())) {
    return call.End({RpcCode::kInvalidArgument, "etcdserver: unknown alarm type or action"});
  }
  if (request.action() == AlarmRequest::GET) {
    return ListAlarms(node, call, request.alarm(), response);
  }
  if (request.alarm() == etcdserverpb::NONE) {
    node.FillHeader(*response.mutable_header());
    return call.End(RpcStatus{});
  }
  const etcd::SetAlarm change{.alarm = {.member = request.memberid(),
                                        .type = static_cast<etcd::Alarm::Type>(request.alarm())},
                              .is_active = request.action() == AlarmRequest::ACTIVATE};
  const auto submit = [&node, &call, change, &response] {
    SubmitAlarm(node, call, change, response);
  };
  if (node.server.level.is_raised()) {
    return submit();
  }
  node.server.status_watch.Await(
      {.holds = [&node](const ReplicaStatus&) { return node.server.level.is_raised(); },
       .limit = kClusterLevelTimeout,
       .done = [&call, submit](bool, const ReplicaStatus&) { call.Post(submit); }});
}

void AnswerDefragment(EtcdNode& node, CallContext& call, const etcdserverpb::DefragmentRequest&,
                      etcdserverpb::DefragmentResponse& response) {
  node.server.workers.Post([&node, &call, &response] {
    const Result<void> done = Defragment(*node.server.replica.engine());
    node.FillHeader(*response.mutable_header());
    call.End(done ? RpcStatus{} : EtcdStatusOf(done.error()));
  });
}

void AnswerHash(EtcdNode& node, CallContext& call, const etcdserverpb::HashRequest&,
                etcdserverpb::HashResponse& response) {
  HashAndEnd(node, call, 0, response, [](const etcd::StoreState&) {});
}

void AnswerHashKV(EtcdNode& node, CallContext& call, const etcdserverpb::HashKVRequest& request,
                  etcdserverpb::HashKVResponse& response) {
  HashAndEnd(node, call, request.revision(), response,
             [&request, &response](const etcd::StoreState& state) {
               response.set_compact_revision(state.compacted);
               response.set_hash_revision(request.revision() > 0
                                              ? request.revision()
                                              : static_cast<std::int64_t>(state.revision));
             });
}

void AnswerMoveLeader(EtcdNode& node, CallContext& call,
                      const etcdserverpb::MoveLeaderRequest& request,
                      etcdserverpb::MoveLeaderResponse& response) {
  const ReplicaStatus status = node.server.replica.Status();
  const NodeId to{request.targetid()};
  const MemberStatus* transferee = FindMember(status, to);
  if (status.raft.role != RaftRole::kLeader) {
    return call.End(kErrNotLeader);
  }
  if (transferee == nullptr || transferee->is_learner) {
    return call.End(kErrBadTransferee);
  }
  node.server.status_watch.Await(
      {.holds = [to](const ReplicaStatus& now) { return now.raft.leader == to; },
       .limit = kTransferTimeout,
       .done =
           [&node, &call, &response](bool holds, const ReplicaStatus&) {
             call.Post([&node, &call, &response, holds] {
               node.FillHeader(*response.mutable_header());
               call.End(holds ? RpcStatus{} : kErrTimeout);
             });
           }});
  node.server.replica.TransferLeadership(to);
}

// Whether `text` is MAJOR.MINOR or MAJOR.MINOR.PATCH.
bool IsVersion(const std::string& text) {
  const auto dots = std::ranges::count(text, '.');
  return (dots == 1 || dots == 2) && text.find_first_not_of("0123456789.") == std::string::npos &&
         ("." + text + ".").find("..") == std::string::npos;
}

void AnswerDowngrade(EtcdNode& node, CallContext& call,
                     const etcdserverpb::DowngradeRequest& request,
                     etcdserverpb::DowngradeResponse& response) {
  if (request.action() == etcdserverpb::DowngradeRequest::CANCEL) {
    const std::string version = kEtcdClusterVersion;
    node.FillHeader(*response.mutable_header());
    response.set_version(version.substr(0, version.rfind('.')));
    return call.End(RpcStatus{});
  }
  if (!IsVersion(request.version())) {
    return call.End(
        {RpcCode::kInvalidArgument, "etcdserver: wrong downgrade target version format"});
  }
  if (!(request.version() + ".").starts_with("3.6.")) {  // etcd goes back one minor version.
    return call.End({RpcCode::kInvalidArgument, "etcdserver: invalid downgrade target version"});
  }
  call.End(NotImplemented("downgrade: `firn etcd export` writes a file that etcd can restore"));
}

// --- Snapshot and import handlers.
//
// Maintenance.Snapshot sends a file that etcd can restore. firn.v1.EtcdService/Import receives the
// data that `firn etcd import` reads from such a file.

constexpr std::size_t kChunkBytes = std::size_t{32} << 10;  // etcd's chunk size.

class Sha256 {
 public:
  Sha256() { EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr); }
  void Add(std::string_view bytes) { EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()); }
  std::string Take() {
    std::string sum(static_cast<std::size_t>(EVP_MD_size(EVP_sha256())), '\0');
    EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(sum.data()), nullptr);
    return sum;
  }

 private:
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context_{EVP_MD_CTX_new(),
                                                                    EVP_MD_CTX_free};
};

// Spools the snapshot to disk, because its header is known last, then streams it with backpressure.
class SnapshotSender final : public StreamHandler,
                             public std::enable_shared_from_this<SnapshotSender> {
 public:
  SnapshotSender(EtcdNode& node, const Credentials&, std::shared_ptr<Outbox> outbox)
      : node_(node), outbox_(std::move(outbox)) {}
  ~SnapshotSender() override {
    if (!path_.empty()) {
      static_cast<void>(files_->Delete(path_));
    }
  }

  void Receive(const google::protobuf::Message&, const Access&) override {
    if (std::exchange(has_begun_, true)) {
      return outbox_->End(
          {RpcCode::kInvalidArgument, "Snapshot accepts only one request per call"});
    }
    node_.server.copying.Post([self = shared_from_this()] {
      if (const Result<void> written = self->WriteFile(); !written) {
        return self->outbox_->End(EtcdStatusOf(written.error()));
      }
      self->SendSome();
    });
  }
  void ReceiveEnd() override {
    if (!has_begun_) {
      outbox_->End(kErrNotOneRequest);
    }
  }
  void HasRoomAgain() override {
    node_.server.copying.Post([self = shared_from_this()] { self->SendSome(); });
  }
  void Leave() override { has_left_ = true; }

 private:
  Result<void> WriteFile() {
    FIRN_TRY_ASSIGN(const PinnedStore store, PinStore(node_.server.replica));
    now_ = store.now;
    files_ = now_.engine->files();
    const std::string path = JoinPath(
        node_.snapshot_directory, std::string(kSnapshotPrefix) +
                                      std::to_string(static_cast<std::uint64_t>(node_.ids.Next())));
    FIRN_TRY_ASSIGN(const std::unique_ptr<AppendableFile> file, files_->CreateAppendable(path));
    path_ = path;
    FIRN_TRY_ASSIGN(
        head_, ExportSnapshot(store, [this, &file](std::string_view bytes) {
          return has_left_ ? Result<void>(Error{ErrorCode::kClosed, "the client disconnected"})
                           : file->Append(bytes);
        }));
    FIRN_TRY(file->Close());
    FIRN_TRY_ASSIGN(file_, files_->OpenReadable(path_));
    FIRN_TRY_ASSIGN(file_bytes_, file_->Size());
    return {};
  }

  Result<std::string> Read(std::uint64_t offset) const {
    if (offset < head_.size()) {
      return head_.substr(offset, kChunkBytes);
    }
    std::string part(kChunkBytes, '\0');
    FIRN_TRY_ASSIGN(const std::size_t size, file_->Read(offset - head_.size(), part));
    part.resize(size);
    return part;
  }

  void Send(const std::string& part, std::uint64_t remaining) {
    etcdserverpb::SnapshotResponse response;
    node_.FillHeader(*response.mutable_header(), now_.state.revision);
    response.set_remaining_bytes(remaining);
    response.set_blob(part);
    response.set_version(kEtcdClusterVersion);
    outbox_->Put(Encode(response));
  }

  void SendSome() {
    const std::uint64_t bytes = head_.size() + file_bytes_;
    while (file_ != nullptr && !has_left_ && outbox_->HasRoom()) {
      const Result<std::string> part = Read(offset_);
      if (!part) {
        return outbox_->End(EtcdStatusOf(part.error()));
      }
      if (part->empty()) {
        Send(sum_.Take(), 0);
        file_.reset();
        return outbox_->End(RpcStatus{});
      }
      sum_.Add(*part);
      offset_ += part->size();
      Send(*part, bytes - offset_);
    }
  }

  EtcdNode& node_;
  const std::shared_ptr<Outbox> outbox_;
  bool has_begun_ = false;
  std::atomic<bool> has_left_{false};
  // Owned by the copying task.
  EtcdNow now_;
  std::shared_ptr<FileSystem> files_;
  std::string path_;
  std::string head_;
  std::unique_ptr<ReadableFile> file_;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t offset_ = 0;
  Sha256 sum_;
};

// What `firn etcd import` sends.
bool IsImportCommand(const etcd::Command& command) {
  return std::holds_alternative<etcd::Import>(command) ||
         std::holds_alternative<etcd::Grant>(command) ||
         std::holds_alternative<etcd::ChangeAuth>(command);
}

void AnswerImport(EtcdNode& node, CallContext& call, const v1::ImportRequest& request,
                  v1::ImportResponse& response) {
  const Result<etcd::Request> decoded = etcd::DecodeRequest(request.command());
  if (!decoded || !IsImportCommand(decoded->command)) {
    return call.End({RpcCode::kInvalidArgument, "invalid import command: use `firn etcd import`"});
  }
  Submit(node, call, decoded->command, [&call, &response](const EtcdOutcome& outcome) {
    if (outcome.result.refusal != etcd::TxnError::kNone) {
      response.set_refusal(outcome.status.message);
      return call.End(RpcStatus{});
    }
    call.End(outcome.status);
  });
}

}  // namespace

void RegisterMaintenanceService(MethodTable& table) {
  using namespace etcdserverpb;
  table.Add<AlarmRequest, AlarmResponse>(Method::kEtcdAlarm, {"/maintenance/alarm"}, AnswerAlarm);
  table.Add<StatusRequest, StatusResponse>(Method::kEtcdStatus, {"/maintenance/status"},
                                           AnswerStatus);
  table.Add<DefragmentRequest, DefragmentResponse>(Method::kEtcdDefragment,
                                                   {"/maintenance/defragment"}, AnswerDefragment);
  table.Add<HashRequest, HashResponse>(Method::kEtcdHash, {"/maintenance/hash"}, AnswerHash);
  table.Add<HashKVRequest, HashKVResponse>(Method::kEtcdHashKV, {"/maintenance/hashkv"},
                                           AnswerHashKV);
  table.Add<MoveLeaderRequest, MoveLeaderResponse>(
      Method::kEtcdMoveLeader, {"/maintenance/transfer-leadership"}, AnswerMoveLeader);
  table.AddStreams<SnapshotRequest, SnapshotResponse>(
      Method::kEtcdSnapshot, {"/maintenance/snapshot"}, MakeStream<SnapshotSender>);
  table.Add<v1::ImportRequest, v1::ImportResponse>(Method::kEtcdImport, {}, AnswerImport);
  table.Add<DowngradeRequest, DowngradeResponse>(Method::kEtcdDowngrade, {"/maintenance/downgrade"},
                                                 AnswerDowngrade);
}

}  // namespace firn::server
