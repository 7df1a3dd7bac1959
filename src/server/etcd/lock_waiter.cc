// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/lock_waiter.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "base/text/hex.h"
#include "etcd/txn.h"
#include "replica/state/historical_reader.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server {
namespace {

constexpr std::uint64_t kOwnLeaseSeconds = 60;
constexpr std::chrono::seconds kRenewal{20};

}  // namespace

std::string PrefixEnd(std::string prefix) {
  ++prefix.back();
  return prefix;
}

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

LockWaiter::LockWaiter(EtcdLockService& service, std::uint64_t auth_revision,
                       const std::string& queue, std::int64_t lease, std::string value, Then then)
    : service_(service),
      auth_revision_(auth_revision),
      prefix_(queue + "/"),
      value_(std::move(value)),
      owns_lease_(lease == 0),
      entry_{.key = {}, .lease = lease == 0 ? service.ids.Next() : lease},
      then_(std::move(then)) {}

void LockWaiter::Enter() {
  entry_.key = prefix_ + text::HexNumber(static_cast<std::uint64_t>(entry_.lease));
  if (!owns_lease_) {
    return PutKey();
  }
  service_.node.Submit(
      *this,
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
  service_.node.Submit(
      *this, txn, auth_revision_, [self = shared_from_this()](const EtcdOutcome& outcome) {
        outcome.status.ok() ? self->ReadCreateRevision() : self->End(outcome.status);
      });
}

void LockWaiter::ReadCreateRevision() {
  const Result<std::optional<mvccpb::KeyValue>> found =
      FindInQueue(service_.replica.etcd(), {.key = entry_.key}, 0, true);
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
  const EtcdNow now = service_.replica.etcd();
  const auto mine = FindInQueue(now, {.key = entry_.key}, 0, true);
  const auto before = FindInQueue(now, {prefix_, PrefixEnd(prefix_)}, entry_.revision, false);
  if (!mine || !before) {
    return End(EtcdStatusOf(mine ? before.error() : mine.error()));
  }
  if (!*mine || (*mine)->create_revision() != static_cast<std::int64_t>(entry_.revision)) {
    return End({rpc::RpcCode::kUnknown, "mutex: session is expired"});
  }
  if (!*before) {
    return End(rpc::RpcStatus{});
  }
  WaitDelete((*before)->key(), now.state.revision);
}

void LockWaiter::WaitDelete(const std::string& key, std::uint64_t revision) {
  MutexLock lock(mutex_);  // Take must find the watcher, however soon it fires.
  if (then_ != nullptr) {
    watcher_ = service_.hub.Add(shared_from_this(),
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
      self->service_.hub.Remove(*watcher);
      self->CheckOwner();
    }
  });
}

bool LockWaiter::IsWaiting() const {
  MutexLock lock(mutex_);
  return then_ != nullptr;
}

void LockWaiter::End(const rpc::RpcStatus& status) {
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
    service_.hub.Remove(*watcher);
  }
  etcd::Txn txn;
  txn.success.push_back({etcd::Delete{.keys = {.key = entry_.key}}});
  service_.node.Submit(*this, txn, service_.replica.etcd().state.auth_revision,
                       [self = shared_from_this()](const EtcdOutcome&) {});
}

void LockWaiter::KeepAlive() {
  service_.status_watch.Await(
      {.holds = [](const ReplicaStatus&) { return false; },
       .limit = kRenewal,
       .done =
           [self = shared_from_this()](bool, const ReplicaStatus&) {
             if (self->IsWaiting() && self->service_.availability.is_open()) {
               self->service_.node.AskLease(
                   {.lease = static_cast<std::uint64_t>(self->entry_.lease), .renews = true},
                   [](CommandStatus, const etcd::LeaseAnswer&) {});
               self->KeepAlive();
             }
           }});
}

}  // namespace firn::server
