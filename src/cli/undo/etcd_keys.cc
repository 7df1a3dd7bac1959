// SPDX-License-Identifier: Apache-2.0
//
// A batch is one etcd transaction, with a nested one for each key. It is safe to retry, because a
// repeated write fails its own comparison.
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/check.h"
#include "cli/store/stores.h"
#include "cli/undo/live_keys.h"
#include "etcd/rpc.pb.h"

namespace firn::cli {
namespace {

bool Mentions(const client::Failure& failure, std::string_view text) {
  return failure.context.find(text) != std::string::npos;
}

void AddGuardedPut(const UndoKey& key, etcdserverpb::TxnRequest& txn) {
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key(key.key);
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_mod_revision(static_cast<std::int64_t>(key.live_revision));
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(key.key);
  put.set_value(key.value);
  put.set_lease(key.lease);
}

class EtcdKeys final : public LiveKeys {
 public:
  explicit EtcdKeys(std::unique_ptr<EtcdConnection> connection)
      : etcd_(*connection), store_(NewEtcdStore(std::move(connection))) {}

  client::Reply<Done> Compare(Keys keys) override {
    etcdserverpb::TxnRequest txn;
    for (const UndoKey* key : keys) {
      txn.add_success()->mutable_request_range()->set_key(key->key);
    }
    const auto reply = Send(txn);
    if (!reply) {
      return IsOverLimit(reply.error()) && keys.size() > 1 ? InHalves(keys, &EtcdKeys::Compare)
                                                           : reply.error();
    }
    auto response = reply->responses().begin();
    for (UndoKey* key : keys) {
      for (const auto& live : (response++)->response_range().kvs()) {
        NoteLiveValue(*key, static_cast<std::uint64_t>(live.mod_revision()), live.value());
      }
    }
    return Done{};
  }

  client::Reply<Done> Write(Keys keys) override {
    etcdserverpb::TxnRequest txn;
    for (const UndoKey* key : keys) {
      AddGuardedPut(*key, *txn.add_success()->mutable_request_txn());
    }
    const auto reply = Send(txn);
    if (!reply) {
      return OnWriteFailed(keys, reply.error());
    }
    auto response = reply->responses().begin();
    for (UndoKey* key : keys) {
      if (!(response++)->response_txn().succeeded()) {
        key->fate = UndoKey::Fate::kChanged;
      }
    }
    return Done{};
  }

  client::Reply<bool> HasLease(std::int64_t lease) override {
    constexpr std::size_t kCachedLeasesMax = 10'000;
    if (leases_.size() == kCachedLeasesMax) {
      leases_.clear();
    }
    if (!leases_.contains(lease)) {
      FIRN_TRY_ASSIGN(const auto ttl, store_->LeaseTtl(lease));
      leases_[lease] = ttl.has_value();
    }
    return leases_[lease];
  }

 private:
  static bool IsOverLimit(const client::Failure& failure) {
    return Mentions(failure, "too many operations") || Mentions(failure, "request is too large");
  }

  client::Reply<etcdserverpb::TxnResponse> Send(const etcdserverpb::TxnRequest& txn) const {
    FIRN_TRY_ASSIGN(auto response, etcd_.Read<etcdserverpb::TxnResponse>(kEtcdTxn, txn));
    if (response.responses_size() != txn.success_size()) {
      return client::Failure{client::FailureKind::kServer, "malformed response from the etcd API"};
    }
    return response;
  }

  client::Reply<Done> InHalves(Keys keys, client::Reply<Done> (EtcdKeys::*run)(Keys)) {
    FIRN_TRY((this->*run)(keys.first(keys.size() / 2)));
    return (this->*run)(keys.subspan(keys.size() / 2));
  }

  // One key's failure refuses the whole transaction, so halving it finds that key.
  client::Reply<Done> OnWriteFailed(Keys keys, const client::Failure& failure) {
    const bool has_lease_ended = Mentions(failure, "requested lease not found");
    if (!has_lease_ended && !IsOverLimit(failure)) {
      return failure;
    }
    if (keys.size() > 1) {
      return InHalves(keys, &EtcdKeys::Write);
    }
    UndoKey& key = *keys.front();
    key.fate = has_lease_ended ? UndoKey::Fate::kLeaseEnded : UndoKey::Fate::kTooLarge;
    leases_.erase(key.lease);
    return Done{};
  }

  EtcdConnection& etcd_;
  const std::unique_ptr<Store> store_;             // Owns the connection.
  std::unordered_map<std::int64_t, bool> leases_;  // Whether each still exists.
};

}  // namespace

std::unique_ptr<LiveKeys> NewEtcdKeys(std::unique_ptr<EtcdConnection> connection) {
  return std::make_unique<EtcdKeys>(std::move(connection));
}

// An empty transaction needs no permission for any key.
client::Reply<std::uint64_t> AskEtcdClusterId(EtcdConnection& connection) {
  FIRN_TRY_ASSIGN(const auto response,
                  connection.Read<etcdserverpb::TxnResponse>(kEtcdTxn, etcdserverpb::TxnRequest()));
  return response.header().cluster_id();
}

}  // namespace firn::cli
