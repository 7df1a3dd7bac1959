// SPDX-License-Identifier: Apache-2.0
//
// etcd's Lock and Election services: server-side versions of the key and lease recipes, for clients
// that lack them.
#include <charconv>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/txn.h"
#include "replica/historical_reader.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/method_table.h"
#include "server/etcd/proto_conversion.h"
#include "server/service/guarded_stream.h"

namespace firn::server {
namespace {

// --- Wait queue.
//
// Implements etcd's lock and election recipe. Each waiter puts a leased key under the queue's
// prefix and waits until all older keys are gone. A waiter that leaves early deletes its key.

class LockWaiter final : public etcd::WatchReceiver,
                         public TaskRunner,
                         public std::enable_shared_from_this<LockWaiter> {
 public:
  struct WaiterKey {
    std::string key;
    std::uint64_t revision = 0;  // The key's create revision.
    std::int64_t lease = 0;
  };
  // Called once, on a worker, when the waiter reaches the front or fails. Not called after Leave.
  using Then = std::function<void(const RpcStatus&, const WaiterKey&)>;

  // If `lease` is 0, grants a one-minute lease and renews it while waiting. The caller was
  // authorized at `auth_revision`.
  LockWaiter(EtcdNode& node, std::uint64_t auth_revision, const std::string& queue,
             std::int64_t lease, std::string value, Then then);
  void Enter();
  void Leave() FIRN_EXCLUDES(mutex_);

  void Take(etcd::WatchNotification notification) override;
  bool HasRoom() const override { return true; }
  void Post(std::function<void()> task) override { node_.server.workers.Post(std::move(task)); }

 private:
  void PutKey();
  void ReadCreateRevision();
  void CheckOwner() FIRN_EXCLUDES(mutex_);

  void WaitDelete(const std::string& key, std::uint64_t revision) FIRN_EXCLUDES(mutex_);
  void End(const RpcStatus& status) FIRN_EXCLUDES(mutex_);
  void KeepAlive();
  bool IsWaiting() const FIRN_EXCLUDES(mutex_);

  EtcdNode& node_;
  const std::uint64_t auth_revision_;
  const std::string prefix_;
  const std::string value_;
  const bool owns_lease_;
  WaiterKey entry_;  // Owned by the current step's task.
  mutable Mutex mutex_;
  Then then_ FIRN_GUARDED_BY(mutex_);  // Null once it was called.
  etcd::WatcherPointer watcher_ FIRN_GUARDED_BY(mutex_);
};

constexpr std::uint64_t kOwnLeaseSeconds = 60;
constexpr std::chrono::seconds kRenewal{20};

std::string Hex(std::int64_t number) {
  char text[16];
  return {text, std::to_chars(text, std::end(text), static_cast<std::uint64_t>(number), 16).ptr};
}

// Returns the range end that covers all keys with `prefix`, which ends in '/'.
std::string PrefixEnd(std::string prefix) {
  ++prefix.back();
  return prefix;
}

// Returns the oldest (`first`) or newest key created before revision `before` (0: no bound).
Result<std::optional<mvccpb::KeyValue>> FindInQueue(const EtcdNow& now,
                                                    const etcd::KeyInterval& keys,
                                                    std::uint64_t before, bool first) {
  using Found = std::optional<mvccpb::KeyValue>;
  if (now.state.revision == 1) {  // No key was ever written, so no sequence is retained.
    return Found();
  }
  const std::unique_ptr<HistoricalReader> rows = RowsAt(now.engine, now.state.sequence);
  if (rows == nullptr) {
    return Error{ErrorCode::kBusy, "the revision was compacted during the read; try again"};
  }
  Found found;
  etcd::RangeOptions options{.limit = 1,
                             .order = first ? etcd::RangeOptions::Order::kAscending
                                            : etcd::RangeOptions::Order::kDescending,
                             .target = etcd::RangeOptions::Target::kCreate};
  options.created.max = before == 0 ? 0 : static_cast<std::int64_t>(before) - 1;
  FIRN_TRY(etcd::ReadRange(*rows, keys, options,
                           [&found](const etcd::KeyValue& kv) { FillKey(kv, found.emplace()); }));
  return found;
}

LockWaiter::LockWaiter(EtcdNode& node, std::uint64_t auth_revision, const std::string& queue,
                       std::int64_t lease, std::string value, Then then)
    : node_(node),
      auth_revision_(auth_revision),
      prefix_(queue + "/"),
      value_(std::move(value)),
      owns_lease_(lease == 0),
      entry_{.key = {}, .lease = lease == 0 ? node.ids.Next() : lease},
      then_(std::move(then)) {}

void LockWaiter::Enter() {
  entry_.key = prefix_ + Hex(entry_.lease);
  if (!owns_lease_) {
    return PutKey();
  }
  Submit(
      node_, *this,
      etcd::Grant{.lease = static_cast<std::uint64_t>(entry_.lease), .seconds = kOwnLeaseSeconds},
      auth_revision_, [self = shared_from_this()](const EtcdOutcome& outcome) {
        if (!outcome.status.ok()) {
          return self->End(outcome.status);
        }
        self->KeepAlive();
        self->PutKey();
      });
}

// A waiter that retries keeps its position.
void LockWaiter::PutKey() {
  if (!IsWaiting()) {
    return;
  }
  etcd::Txn txn;
  txn.compares.push_back({.keys = {.key = entry_.key}, .target = etcd::Compare::Target::kCreate});
  txn.success.push_back({etcd::Put{
      .key = entry_.key, .value = value_, .lease = static_cast<std::uint64_t>(entry_.lease)}});
  txn.failure.push_back({etcd::Put{.key = entry_.key, .value = value_, .keeps_lease = true}});
  Submit(node_, *this, txn, auth_revision_,
         [self = shared_from_this()](const EtcdOutcome& outcome) {
           outcome.status.ok() ? self->ReadCreateRevision() : self->End(outcome.status);
         });
}

void LockWaiter::ReadCreateRevision() {
  const Result<std::optional<mvccpb::KeyValue>> found =
      FindInQueue(node_.server.replica.etcd(), {.key = entry_.key}, 0, true);
  if (!found) {
    return End(EtcdStatusOf(found.error()));
  }
  entry_.revision =
      *found ? static_cast<std::uint64_t>((*found)->create_revision()) : std::uint64_t{0};
  CheckOwner();
}

// Checks whether the waiter's key still exists and has reached the front.
void LockWaiter::CheckOwner() {
  if (!IsWaiting()) {
    return;
  }
  const EtcdNow now = node_.server.replica.etcd();
  const auto mine = FindInQueue(now, {.key = entry_.key}, 0, true);
  const auto before = FindInQueue(now, {prefix_, PrefixEnd(prefix_)}, entry_.revision, false);
  if (!mine || !before) {
    return End(EtcdStatusOf(mine ? before.error() : mine.error()));
  }
  if (!*mine || (*mine)->create_revision() != static_cast<std::int64_t>(entry_.revision)) {
    return End({RpcCode::kUnknown, "mutex: session is expired"});
  }
  if (!*before) {
    return End(RpcStatus{});
  }
  WaitDelete((*before)->key(), now.state.revision);
}

void LockWaiter::WaitDelete(const std::string& key, std::uint64_t revision) {
  MutexLock lock(mutex_);  // Take must find the watcher, however soon it fires.
  if (then_ != nullptr) {
    watcher_ = node_.hub.Add(shared_from_this(),
                             {.id = 0, .key = key, .start = revision + 1, .wants_puts = false});
  }
}

// Called when the preceding key is deleted.
void LockWaiter::Take(etcd::WatchNotification) {
  Post([self = shared_from_this()] {
    etcd::WatcherPointer watcher;
    {
      MutexLock lock(self->mutex_);
      watcher = std::exchange(self->watcher_, nullptr);
    }
    if (watcher != nullptr) {
      self->node_.hub.Remove(*watcher);
      self->CheckOwner();
    }
  });
}

bool LockWaiter::IsWaiting() const {
  MutexLock lock(mutex_);
  return then_ != nullptr;
}

void LockWaiter::End(const RpcStatus& status) {
  Then then;
  {
    MutexLock lock(mutex_);
    then = std::exchange(then_, nullptr);
  }
  if (then) {
    then(status, entry_);
  }
}

void LockWaiter::Leave() {
  etcd::WatcherPointer watcher;
  {
    MutexLock lock(mutex_);
    if (std::exchange(then_, nullptr) == nullptr) {
      return;
    }
    watcher = std::exchange(watcher_, nullptr);
  }
  if (watcher != nullptr) {
    node_.hub.Remove(*watcher);
  }
  etcd::Txn txn;
  txn.success.push_back({etcd::Delete{.keys = {.key = entry_.key}}});
  Submit(node_, *this, txn, node_.server.replica.etcd().state.auth_revision,
         [self = shared_from_this()](const EtcdOutcome&) {});
}

void LockWaiter::KeepAlive() {
  node_.server.status_watch.Await(
      {.holds = [](const ReplicaStatus&) { return false; },
       .limit = kRenewal,
       .done =
           [self = shared_from_this()](bool, const ReplicaStatus&) {
             if (self->IsWaiting() && self->node_.server.availability.is_open()) {
               AskLease(self->node_,
                        {.lease = static_cast<std::uint64_t>(self->entry_.lease), .renews = true},
                        [](CommandStatus, const etcd::LeaseAnswer&) {});
               self->KeepAlive();
             }
           }});
}

// --- Handlers.

// Handles one request and responds when the caller reaches the front of the queue.
template <typename Request, typename Response>
class AcquireHandler final : public StreamHandler {
 public:
  AcquireHandler(EtcdNode& node, const Credentials&, std::shared_ptr<Outbox> outbox)
      : node_(node), outbox_(std::move(outbox)) {}

  void Receive(const google::protobuf::Message& message, const Access& access) override {
    const auto& request = static_cast<const Request&>(message);
    if (waiter_ != nullptr) {
      return outbox_->End(RpcStatus{});
    }
    waiter_ = std::make_shared<LockWaiter>(
        node_, access.revision(), request.name(), request.lease(), ValueOf(request),
        [&node = node_, outbox = outbox_, request](const RpcStatus& status,
                                                   const LockWaiter::WaiterKey& entry) {
          if (status.ok()) {
            Response response;
            node.FillHeader(*response.mutable_header());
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

  EtcdNode& node_;
  const std::shared_ptr<Outbox> outbox_;
  std::shared_ptr<LockWaiter> waiter_;
};

// Responds whenever the leader or its value changes.
class LeaderObserver final : public StreamHandler,
                             public etcd::WatchReceiver,
                             public std::enable_shared_from_this<LeaderObserver> {
 public:
  LeaderObserver(EtcdNode& node, Credentials credentials, std::shared_ptr<Outbox> outbox)
      : node_(node), credentials_(std::move(credentials)), outbox_(std::move(outbox)) {}

  void Receive(const google::protobuf::Message& message, const Access& access) override {
    if (watcher_ != nullptr) {
      return outbox_->End({RpcCode::kInvalidArgument, "Observe accepts only one request per call"});
    }
    request_ = static_cast<const v3electionpb::LeaderRequest&>(message);
    prefix_ = request_.name() + "/";
    is_admitted_ = access.revision() != 0;
    watcher_ = node_.hub.Add(shared_from_this(),
                             {.id = 0,
                              .key = prefix_,
                              .end = PrefixEnd(prefix_),
                              .start = node_.server.replica.etcd().state.revision + 1});
    CheckOwner();
  }
  void Leave() override {
    if (watcher_ != nullptr) {
      node_.hub.Remove(*watcher_);
    }
  }
  void Take(etcd::WatchNotification) override { CheckOwner(); }
  bool HasRoom() const override { return outbox_->HasRoom(); }
  void HasRoomAgain() override { node_.hub.NoteRoom(); }

 private:
  void CheckOwner() {
    node_.server.workers.Post([self = shared_from_this()] {
      const RpcStatus permitted =
          self->node_.server.guard.CheckNow({.method = Method::kEtcdObserve,
                                             .credentials = self->credentials_,
                                             .request = self->request_,
                                             .is_admitted = self->is_admitted_});
      if (!permitted.ok()) {
        return self->outbox_->End(permitted);
      }
      const auto leader = FindInQueue(self->node_.server.replica.etcd(),
                                      {self->prefix_, PrefixEnd(self->prefix_)}, 0, true);
      if (!leader) {
        return self->outbox_->End(EtcdStatusOf(leader.error()));
      }
      MutexLock lock(self->mutex_);
      if (!*leader || (*leader)->mod_revision() <= self->sent_revision_) {
        return;
      }
      self->sent_revision_ = (*leader)->mod_revision();
      v3electionpb::LeaderResponse response;
      self->node_.FillHeader(*response.mutable_header());
      *response.mutable_kv() = **leader;
      self->outbox_->Put(Encode(response));
    });
  }

  EtcdNode& node_;
  const Credentials credentials_;
  const std::shared_ptr<Outbox> outbox_;
  v3electionpb::LeaderRequest request_;
  bool is_admitted_ = false;
  std::string prefix_;
  etcd::WatcherPointer watcher_;
  Mutex mutex_;
  std::int64_t sent_revision_ FIRN_GUARDED_BY(mutex_) = 0;
};

// Changes the leader's key, provided that its create revision still matches.
template <typename Response>
void ChangeAsLeader(EtcdNode& node, CallContext& call, const v3electionpb::LeaderKey& leader,
                    const etcd::Operation& change, Response& response) {
  if (leader.key().empty()) {
    return call.End({RpcCode::kUnknown, "\"leader\" field must be provided"});
  }
  etcd::Txn txn;
  txn.compares.push_back({.keys = {.key = leader.key()},
                          .target = etcd::Compare::Target::kCreate,
                          .relation = etcd::Compare::Relation::kEqual,
                          .number = leader.rev()});
  txn.success.push_back(change);
  Submit(node, call, txn, [&node, &call, &response](const EtcdOutcome& outcome) {
    if (outcome.status.ok() && !outcome.result.successes.at(0)) {
      return call.End({RpcCode::kUnknown, "election: not leader"});
    }
    node.FillHeader(*response.mutable_header(), outcome.result.revision);
    call.End(outcome.status);
  });
}

void AnswerUnlock(EtcdNode& node, CallContext& call, const v3lockpb::UnlockRequest& request,
                  v3lockpb::UnlockResponse& response) {
  etcd::Txn txn;
  txn.success.push_back({etcd::Delete{.keys = {.key = request.key()}}});
  SubmitAndEnd(node, call, txn, *response.mutable_header());
}

void AnswerProclaim(EtcdNode& node, CallContext& call, const v3electionpb::ProclaimRequest& request,
                    v3electionpb::ProclaimResponse& response) {
  ChangeAsLeader(
      node, call, request.leader(),
      {etcd::Put{.key = request.leader().key(), .value = request.value(), .keeps_lease = true}},
      response);
}

void AnswerLeader(EtcdNode& node, CallContext& call, const v3electionpb::LeaderRequest& request,
                  v3electionpb::LeaderResponse& response) {
  ReadAndEnd(node, call, *response.mutable_header(), [&node, &request, &response]() -> RpcStatus {
    const auto leader = FindInQueue(node.server.replica.etcd(),
                                    {request.name() + "/", request.name() + "0"}, 0, true);
    if (!leader) {
      return EtcdStatusOf(leader.error());
    }
    if (!*leader) {
      return {RpcCode::kUnknown, "election: no leader"};
    }
    node.FillHeader(*response.mutable_header());  // Must not be older than the key.
    *response.mutable_kv() = **leader;
    return RpcStatus{};
  });
}

void AnswerResign(EtcdNode& node, CallContext& call, const v3electionpb::ResignRequest& request,
                  v3electionpb::ResignResponse& response) {
  ChangeAsLeader(node, call, request.leader(),
                 {etcd::Delete{.keys = {.key = request.leader().key()}}}, response);
}

}  // namespace

void RegisterLockService(MethodTable& table) {
  using namespace v3electionpb;
  using namespace v3lockpb;
  table.AddStreams<LockRequest, LockResponse>(Method::kEtcdLock, {"/lock/lock"},
                                              MakeStream<AcquireHandler<LockRequest, LockResponse>>,
                                              true);
  table.Add<UnlockRequest, UnlockResponse>(Method::kEtcdUnlock, {"/lock/unlock"}, AnswerUnlock);
  table.AddStreams<CampaignRequest, CampaignResponse>(
      Method::kEtcdCampaign, {"/election/campaign"},
      MakeStream<AcquireHandler<CampaignRequest, CampaignResponse>>, true);
  table.Add<ProclaimRequest, ProclaimResponse>(Method::kEtcdProclaim, {"/election/proclaim"},
                                               AnswerProclaim);
  table.Add<LeaderRequest, LeaderResponse>(Method::kEtcdLeader, {"/election/leader"}, AnswerLeader);
  table.AddStreams<LeaderRequest, LeaderResponse>(Method::kEtcdObserve, {"/election/observe"},
                                                  MakeStream<LeaderObserver>);
  table.Add<ResignRequest, ResignResponse>(Method::kEtcdResign, {"/election/resign"}, AnswerResign);
}

}  // namespace firn::server
