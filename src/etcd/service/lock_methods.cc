// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/lock_methods.h"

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
#include "etcd/service/etcd_error.h"
#include "etcd/service/etcd_node.h"
#include "etcd/txn.h"
#include "etcd/watcher.h"
#include "replica/etcd_rows.h"
#include "server/services/access_guard.h"

namespace firn::server {

// --- Wait queue.
//
// Implements etcd's lock and election recipe. Each waiter puts a leased key under the queue's
// prefix and waits until all older keys are gone. A waiter that leaves early deletes its key.

class QueueMember final : public etcd::WatchReceiver,
                          public TaskRunner,
                          public std::enable_shared_from_this<QueueMember> {
 public:
  struct Place {
    std::string key;
    std::uint64_t revision = 0;  // The key's create revision.
    std::int64_t lease = 0;
  };
  // Called once, on a worker, when the waiter reaches the front or fails. Not called after Leave.
  using Then = std::function<void(const RpcStatus&, const Place&)>;

  // If `lease` is 0, grants a one-minute lease and renews it while waiting. The caller was
  // authorized at `auth_revision`.
  QueueMember(EtcdNode& node, std::uint64_t auth_revision, const std::string& queue,
              std::int64_t lease, std::string value, Then then);
  void Enter();
  void Leave() FIRN_EXCLUDES(mutex_);

  void Take(etcd::WatchNotification news) override;
  bool HasRoom() const override { return true; }
  void Post(std::function<void()> task) override { node_.node.workers.Post(std::move(task)); }

 private:
  void PutKey();
  void FindPlace();
  void Look() FIRN_EXCLUDES(mutex_);

  void AwaitEndOf(const std::string& key, std::uint64_t revision) FIRN_EXCLUDES(mutex_);
  void End(const RpcStatus& status) FIRN_EXCLUDES(mutex_);
  void KeepLease();
  bool IsWaiting() const FIRN_EXCLUDES(mutex_);

  EtcdNode& node_;
  const std::uint64_t auth_revision_;
  const std::string prefix_;
  const std::string value_;
  const bool owns_lease_;
  Place place_;  // Owned by the current step's task.
  mutable Mutex mutex_;
  Then then_ FIRN_GUARDED_BY(mutex_);  // Null once it was called.
  etcd::WatcherPointer watcher_ FIRN_GUARDED_BY(mutex_);
};

namespace {

constexpr std::uint64_t kOwnLeaseSeconds = 60;
constexpr std::chrono::seconds kRenewal{20};

std::string Hex(std::int64_t number) {
  char text[16];
  return {text, std::to_chars(text, std::end(text), static_cast<std::uint64_t>(number), 16).ptr};
}

}  // namespace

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
  const std::unique_ptr<HistoricalReader> rows = RowsAt(now.engine, now.state.sequence);
  if (rows == nullptr) {
    return Error{ErrorCode::kBusy, "the revision was compacted while it was read; try again"};
  }
  Found found;
  etcd::RangeOptions view{.limit = 1,
                          .order = first ? etcd::RangeOptions::Order::kAscending
                                         : etcd::RangeOptions::Order::kDescending,
                          .target = etcd::RangeOptions::Target::kCreate};
  view.created.max = before == 0 ? 0 : static_cast<std::int64_t>(before) - 1;
  FIRN_TRY(etcd::ReadRange(*rows, keys, view,
                           [&found](const etcd::KeyValue& kv) { FillKey(kv, found.emplace()); }));
  return found;
}

QueueMember::QueueMember(EtcdNode& node, std::uint64_t auth_revision, const std::string& queue,
                         std::int64_t lease, std::string value, Then then)
    : node_(node),
      auth_revision_(auth_revision),
      prefix_(queue + "/"),
      value_(std::move(value)),
      owns_lease_(lease == 0),
      place_{.key = {}, .lease = lease == 0 ? node.ids.Next() : lease},
      then_(std::move(then)) {}

void QueueMember::Enter() {
  place_.key = prefix_ + Hex(place_.lease);
  if (!owns_lease_) {
    return PutKey();
  }
  Submit(
      node_, *this,
      etcd::Grant{.lease = static_cast<std::uint64_t>(place_.lease), .seconds = kOwnLeaseSeconds},
      auth_revision_, [own = shared_from_this()](const EtcdOutcome& outcome) {
        if (!outcome.status.ok()) {
          return own->End(outcome.status);
        }
        own->KeepLease();
        own->PutKey();
      });
}

// A waiter that retries keeps its position.
void QueueMember::PutKey() {
  if (!IsWaiting()) {
    return;
  }
  etcd::Txn txn;
  txn.compares.push_back({.keys = {.key = place_.key}, .target = etcd::Compare::Target::kCreate});
  txn.success.push_back({etcd::Put{
      .key = place_.key, .value = value_, .lease = static_cast<std::uint64_t>(place_.lease)}});
  txn.failure.push_back({etcd::Put{.key = place_.key, .value = value_, .keeps_lease = true}});
  Submit(node_, *this, txn, auth_revision_, [own = shared_from_this()](const EtcdOutcome& outcome) {
    outcome.status.ok() ? own->FindPlace() : own->End(outcome.status);
  });
}

void QueueMember::FindPlace() {
  const Result<std::optional<mvccpb::KeyValue>> found =
      FindInQueue(node_.node.replica.etcd(), {.key = place_.key}, 0, true);
  if (!found) {
    return End(EtcdStatusOf(found.error()));
  }
  place_.revision =
      *found ? static_cast<std::uint64_t>((*found)->create_revision()) : std::uint64_t{0};
  Look();
}

// Checks whether the waiter's key still exists and has reached the front.
void QueueMember::Look() {
  if (!IsWaiting()) {
    return;
  }
  const EtcdNow now = node_.node.replica.etcd();
  const auto own = FindInQueue(now, {.key = place_.key}, 0, true);
  const auto before = FindInQueue(now, {prefix_, PrefixEnd(prefix_)}, place_.revision, false);
  if (!own || !before) {
    return End(EtcdStatusOf(own ? before.error() : own.error()));
  }
  if (!*own || (*own)->create_revision() != static_cast<std::int64_t>(place_.revision)) {
    return End({RpcCode::kUnknown, "mutex: session is expired"});
  }
  if (!*before) {
    return End(RpcStatus{});
  }
  AwaitEndOf((*before)->key(), now.state.revision);
}

void QueueMember::AwaitEndOf(const std::string& key, std::uint64_t revision) {
  MutexLock lock(mutex_);  // Take must find the watcher, however soon it fires.
  if (then_ != nullptr) {
    watcher_ = node_.hub.Add(shared_from_this(),
                             {.id = 0, .key = key, .start = revision + 1, .wants_puts = false});
  }
}

// Called when the preceding key is deleted.
void QueueMember::Take(etcd::WatchNotification) {
  Post([own = shared_from_this()] {
    etcd::WatcherPointer watcher;
    {
      MutexLock lock(own->mutex_);
      watcher = std::exchange(own->watcher_, nullptr);
    }
    if (watcher != nullptr) {
      own->node_.hub.Remove(*watcher);
      own->Look();
    }
  });
}

bool QueueMember::IsWaiting() const {
  MutexLock lock(mutex_);
  return then_ != nullptr;
}

void QueueMember::End(const RpcStatus& status) {
  Then then;
  {
    MutexLock lock(mutex_);
    then = std::exchange(then_, nullptr);
  }
  if (then) {
    then(status, place_);
  }
}

void QueueMember::Leave() {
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
  txn.success.push_back({etcd::Delete{.keys = {.key = place_.key}}});
  Submit(node_, *this, txn, node_.node.replica.etcd().state.auth_revision,
         [own = shared_from_this()](const EtcdOutcome&) {});
}

void QueueMember::KeepLease() {
  node_.node.status_watch.Await(
      {.holds = [](const ReplicaStatus&) { return false; },
       .limit = kRenewal,
       .done =
           [own = shared_from_this()](bool, const ReplicaStatus&) {
             if (own->IsWaiting() && own->node_.node.availability.is_open()) {
               AskLease(own->node_,
                        {.lease = static_cast<std::uint64_t>(own->place_.lease), .renews = true},
                        [](CommandStatus, const etcd::LeaseAnswer&) {});
               own->KeepLease();
             }
           }});
}

// --- Handlers.

namespace {

// Handles one request and responds when the caller reaches the front of the queue.
template <typename Request, typename Response>
class TurnListener final : public StreamHandler {
 public:
  TurnListener(EtcdNode& node, const Credentials&, std::shared_ptr<Outbox> outbox)
      : node_(node), outbox_(std::move(outbox)) {}

  void Receive(const google::protobuf::Message& message, const Access& access) override {
    const auto& request = static_cast<const Request&>(message);
    if (member_ != nullptr) {
      return outbox_->End(RpcStatus{});
    }
    member_ = std::make_shared<QueueMember>(
        node_, access.revision(), request.name(), request.lease(), ValueOf(request),
        [&node = node_, outbox = outbox_, request](const RpcStatus& status,
                                                   const QueueMember::Place& place) {
          if (status.ok()) {
            Response response;
            node.Fill(*response.mutable_header());
            FillOwner(request, place, response);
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
  static void FillOwner(const Request&, const QueueMember::Place& place,
                        v3lockpb::LockResponse& response) {
    response.set_key(place.key);
  }
  static void FillOwner(const Request& request, const QueueMember::Place& place,
                        v3electionpb::CampaignResponse& response) {
    v3electionpb::LeaderKey& leader = *response.mutable_leader();
    leader.set_name(request.name());
    leader.set_key(place.key);
    leader.set_rev(static_cast<std::int64_t>(place.revision));
    leader.set_lease(place.lease);
  }

  EtcdNode& node_;
  const std::shared_ptr<Outbox> outbox_;
  std::shared_ptr<QueueMember> member_;
};

class LeaderObserver final : public StreamHandler,
                             public etcd::WatchReceiver,
                             public std::enable_shared_from_this<LeaderObserver> {
 public:
  LeaderObserver(EtcdNode& node, Credentials credentials, std::shared_ptr<Outbox> outbox)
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
  void Take(etcd::WatchNotification) override { Look(); }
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
      const auto leader = FindInQueue(own->node_.node.replica.etcd(),
                                      {own->prefix_, PrefixEnd(own->prefix_)}, 0, true);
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

  EtcdNode& node_;
  const Credentials credentials_;
  const std::shared_ptr<Outbox> outbox_;
  v3electionpb::LeaderRequest request_;
  std::string prefix_;
  etcd::WatcherPointer watcher_;
  Mutex mutex_;
  std::int64_t told_ FIRN_GUARDED_BY(mutex_) = 0;
};

// Changes the leader's key, provided that its create revision still matches.
template <typename Response>
void ChangeAsLeader(EtcdNode& node, CallContext& exchange, const v3electionpb::LeaderKey& leader,
                    const etcd::Operation& change, Response& response) {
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
    if (outcome.status.ok() && !outcome.result.successes.at(0)) {
      return exchange.End({RpcCode::kUnknown, "election: not leader"});
    }
    node.Fill(*response.mutable_header(), outcome.result.revision);
    exchange.End(outcome.status);
  });
}

}  // namespace

std::shared_ptr<StreamHandler> Lock(EtcdNode& node, const Credentials&,
                                    std::shared_ptr<Outbox> outbox) {
  using Listener = TurnListener<v3lockpb::LockRequest, v3lockpb::LockResponse>;
  return std::make_shared<Listener>(node, Credentials{}, std::move(outbox));
}

std::shared_ptr<StreamHandler> Campaign(EtcdNode& node, const Credentials&,
                                        std::shared_ptr<Outbox> outbox) {
  using Listener = TurnListener<v3electionpb::CampaignRequest, v3electionpb::CampaignResponse>;
  return std::make_shared<Listener>(node, Credentials{}, std::move(outbox));
}

std::shared_ptr<StreamHandler> Observe(EtcdNode& node, const Credentials& credentials,
                                       std::shared_ptr<Outbox> outbox) {
  return std::make_shared<LeaderObserver>(node, credentials, std::move(outbox));
}

void AnswerUnlock(EtcdNode& node, CallContext& exchange, const v3lockpb::UnlockRequest& request,
                  v3lockpb::UnlockResponse& response) {
  etcd::Txn txn;
  txn.success.push_back({etcd::Delete{.keys = {.key = request.key()}}});
  SubmitAndEnd(node, exchange, txn, *response.mutable_header());
}

void AnswerProclaim(EtcdNode& node, CallContext& exchange,
                    const v3electionpb::ProclaimRequest& request,
                    v3electionpb::ProclaimResponse& response) {
  ChangeAsLeader(
      node, exchange, request.leader(),
      {etcd::Put{.key = request.leader().key(), .value = request.value(), .keeps_lease = true}},
      response);
}

void AnswerLeader(EtcdNode& node, CallContext& exchange, const v3electionpb::LeaderRequest& request,
                  v3electionpb::LeaderResponse& response) {
  ReadAndEnd(node, exchange, *response.mutable_header(),
             [&node, &request, &response]() -> RpcStatus {
               const auto leader = FindInQueue(
                   node.node.replica.etcd(), {request.name() + "/", request.name() + "0"}, 0, true);
               if (!leader) {
                 return EtcdStatusOf(leader.error());
               }
               if (!*leader) {
                 return {RpcCode::kUnknown, "election: no leader"};
               }
               node.Fill(*response.mutable_header());  // Must not be older than the key.
               *response.mutable_kv() = **leader;
               return RpcStatus{};
             });
}

void AnswerResign(EtcdNode& node, CallContext& exchange, const v3electionpb::ResignRequest& request,
                  v3electionpb::ResignResponse& response) {
  ChangeAsLeader(node, exchange, request.leader(),
                 {etcd::Delete{.keys = {.key = request.leader().key()}}}, response);
}

}  // namespace firn::server
