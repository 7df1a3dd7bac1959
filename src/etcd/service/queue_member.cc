// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/queue_member.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "etcd/service/key_value.h"
#include "etcd/txn.h"
#include "replica/etcd_rows.h"

namespace firn::server {
namespace {

constexpr std::uint64_t kOwnLeaseSeconds = 60;
constexpr std::chrono::seconds kRenewal{20};

std::string Hex(std::int64_t number) {
  auto rest = static_cast<std::uint64_t>(number);
  std::string text;
  do {
    text.insert(text.begin(), "0123456789abcdef"[rest & 15]);
    rest >>= 4;
  } while (rest != 0);
  return text;
}

}  // namespace

std::string PrefixEnd(std::string prefix) {
  while (!prefix.empty() && static_cast<unsigned char>(prefix.back()) == 0xff) {
    prefix.pop_back();
  }
  if (prefix.empty()) {
    return std::string(1, '\0');
  }
  ++prefix.back();
  return prefix;
}

Result<std::optional<mvccpb::KeyValue>> FindInQueue(const EtcdNow& now, const std::string& prefix,
                                                    std::uint64_t before, bool first) {
  using Found = std::optional<mvccpb::KeyValue>;
  const std::unique_ptr<HistoricalReader> rows = RowsAt(now.engine, now.state.sequence);
  if (rows == nullptr) {
    return Found();
  }
  Found found;
  etcd::RangeView view{
      .limit = 1,
      .order = first ? etcd::RangeView::Order::kAscending : etcd::RangeView::Order::kDescending,
      .target = etcd::RangeView::Target::kCreate};
  view.created.max = before == 0 ? 0 : static_cast<std::int64_t>(before) - 1;
  const std::string end = PrefixEnd(prefix);
  FIRN_TRY(etcd::ReadRange(
      *rows, {.key = prefix, .end = end}, view,
      [&found](std::string_view key, const etcd::KeyRow& row, std::string_view value) {
        FillKey({.key = key, .row = row, .value = value}, found.emplace());
      }));
  return found;
}

QueueMember::QueueMember(const EtcdNode& node, std::uint64_t auth_revision,
                         const std::string& queue, std::int64_t lease, std::string value, Then then)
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
        if (!outcome.status.ok() || outcome.result.refusal != etcd::TxnError::kNone) {
          return own->End(outcome.status.ok() ? StatusOf(outcome.result.refusal) : outcome.status);
        }
        own->KeepLease();
        own->PutKey();
      });
}

// One who comes again keeps his place.
void QueueMember::PutKey() {
  etcd::Txn txn;
  txn.compares.push_back({.keys = {.key = place_.key}, .target = etcd::Compare::Target::kCreate});
  txn.success.push_back({etcd::Put{
      .key = place_.key, .value = value_, .lease = static_cast<std::uint64_t>(place_.lease)}});
  txn.failure.push_back({etcd::Put{.key = place_.key, .value = value_, .keeps_lease = true}});
  Submit(node_, *this, txn, auth_revision_, [own = shared_from_this()](const EtcdOutcome& outcome) {
    const RpcStatus status =
        outcome.status.ok() ? StatusOf(outcome.result.refusal) : outcome.status;
    status.ok() ? own->FindPlace() : own->End(status);
  });
}

void QueueMember::FindPlace() {
  const Result<std::optional<mvccpb::KeyValue>> found =
      FindInQueue(node_.node.replica.etcd(), place_.key, 0, true);
  if (!found) {
    return End(EtcdStatusOf(found.error()));
  }
  place_.revision =
      *found ? static_cast<std::uint64_t>((*found)->create_revision()) : std::uint64_t{0};
  Look();
}

// Whether it is its turn, with its key still there.
void QueueMember::Look() {
  if (!IsWaiting()) {
    return;
  }
  const EtcdNow now = node_.node.replica.etcd();
  const auto own = FindInQueue(now, place_.key, 0, true);
  const auto before = FindInQueue(now, prefix_, place_.revision, false);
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
  etcd::WatcherPointer watcher = node_.hub.Add(
      shared_from_this(), {.id = 0, .key = key, .start = revision + 1, .wants_puts = false});
  MutexLock lock(mutex_);
  if (then_ == nullptr) {
    node_.hub.Remove(*watcher);
  }
  watcher_ = std::move(watcher);
}

// The key before it is gone.
void QueueMember::Take(etcd::WatchNews) {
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

}  // namespace firn::server
