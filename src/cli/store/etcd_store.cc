// SPDX-License-Identifier: Apache-2.0
//
// The keys of etcd's API, in Firn or in etcd.
#include <algorithm>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "cli/store/etcd_range.h"
#include "cli/store/stores.h"
#include "etcd/rpc.pb.h"

namespace firn::cli {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

// etcd limits a page only by its keys, so the limit follows the size of the previous page.
constexpr std::uint64_t kEtcdPageKeysFirst = 32;
constexpr std::uint64_t kEtcdPageKeysMax = 4'096;
constexpr std::uint64_t kEtcdPageBytes = std::uint64_t{4} << 20;
constexpr std::uint64_t kReversePageKeys = 256;

RangeRequest RangeOf(const KeySpan& keys, Staleness staleness) {
  RangeRequest request;
  SetEtcdRange(request, keys);
  request.set_serializable(staleness == Staleness(0));
  return request;
}

StoreEntry EntryOf(const mvccpb::KeyValue& entry) {
  return {.key = entry.key(), .value = entry.value(), .lease = entry.lease()};
}

Reply<Done> AddEtcdWrite(const StoreEntry& entry, etcdserverpb::TxnRequest& txn) {
  if (entry.expires) {
    return InvalidRequest("etcd's keys expire only with a lease");
  }
  if (entry.is_delete) {
    txn.add_success()->mutable_request_delete_range()->set_key(std::string(entry.key));
  } else {
    etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(std::string(entry.key));
    put.set_value(std::string(entry.value));
    put.set_lease(entry.lease);
  }
  return Done{};
}

void AddEtcdCondition(std::string_view key, const KeyCondition& condition,
                      etcdserverpb::TxnRequest& txn) {
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key(std::string(key));
  compare.set_target(condition.value ? etcdserverpb::Compare::VALUE : etcdserverpb::Compare::MOD);
  if (condition.value) {
    compare.set_value(*condition.value);
  } else {
    compare.set_mod_revision(static_cast<std::int64_t>(condition.revision.value_or(0)));
  }
}

std::optional<StoredValue> FirstValue(const RangeResponse& response) {
  if (response.kvs().empty()) {
    return std::nullopt;
  }
  const mvccpb::KeyValue& found = response.kvs(0);
  return StoredValue{.value = found.value(),
                     .revision = static_cast<std::uint64_t>(found.mod_revision()),
                     .lease = found.lease()};
}

class EtcdStore final : public Store {
 public:
  explicit EtcdStore(std::unique_ptr<EtcdConnection> connection) : etcd_(std::move(connection)) {}

  StoreKind kind() const override { return StoreKind::kEtcd; }
  // etcd's default limit of 1.5 MiB includes framing and the caller's name.
  BatchLimits batch_limits() const override {
    return {.entries = 128, .bytes = std::size_t{1'500} << 10};
  }

  Reply<std::optional<StoredValue>> Get(std::string_view key, Staleness staleness) override {
    RangeRequest request;
    request.set_key(std::string(key));
    request.set_serializable(staleness == Staleness(0));
    FIRN_TRY_ASSIGN(const RangeResponse response, Range(request));
    return FirstValue(response);
  }

  Reply<Done> Scan(const StoreScan& scan, const Visitor& visit) override {
    if (scan.keys.is_empty()) {
      return Done{};
    }
    RangeRequest request = RangeOf(scan.keys, scan.staleness);
    request.set_keys_only(scan.keys_only);
    std::uint64_t visited = 0;
    const auto visit_to_limit = [&](const StoreEntry& entry) {
      return visit(entry) && ++visited != scan.limit;
    };
    return scan.reverse ? ScanBackward(request, visit_to_limit)
                        : ScanForward(request, scan.limit, visit_to_limit);
  }

  Reply<std::uint64_t> Count(const KeySpan& keys, Staleness staleness) override {
    if (keys.is_empty()) {
      return std::uint64_t{0};
    }
    RangeRequest request = RangeOf(keys, staleness);
    request.set_count_only(true);
    FIRN_TRY_ASSIGN(
        const auto response,
        etcd_->CallPatiently<RangeResponse>("/etcdserverpb.KV/Range", request, /*is_write=*/false));
    return static_cast<std::uint64_t>(response.count());
  }

  // etcd refuses a transaction that writes a key twice.
  Reply<WriteOutcome> Write(std::span<const StoreEntry> entries) override {
    std::unordered_map<std::string_view, const StoreEntry*> last;
    for (const StoreEntry& entry : entries) {
      last[entry.key] = &entry;
    }
    etcdserverpb::TxnRequest txn;
    for (const StoreEntry& entry : entries) {
      if (last[entry.key] == &entry) {
        FIRN_TRY(AddEtcdWrite(entry, txn));
      }
    }
    FIRN_TRY_ASSIGN(const auto response, etcd_->Write<etcdserverpb::TxnResponse>(kEtcdTxn, txn));
    return WriteOutcome{.revision = static_cast<std::uint64_t>(response.header().revision())};
  }

  // Without a comparison, the failure branch never runs.
  Reply<Done> CheckPut(const std::string& /*keyspace*/, const StoreEntry& entry) override {
    etcdserverpb::TxnRequest txn;
    FIRN_TRY(AddEtcdWrite(entry, txn));
    txn.mutable_failure()->Swap(txn.mutable_success());
    FIRN_TRY(SendOperations(txn));
    return Done{};
  }

  Reply<Done> CheckQuota(std::uint64_t bytes) override { return etcd_->CheckQuota(bytes); }

  Reply<WriteOutcome> WriteIf(const KeyCondition& condition, const StoreEntry& entry) override {
    etcdserverpb::TxnRequest txn;
    AddEtcdCondition(entry.key, condition, txn);
    FIRN_TRY(AddEtcdWrite(entry, txn));
    RangeRequest& current = *txn.add_failure()->mutable_request_range();
    current.set_key(std::string(entry.key));
    current.set_keys_only(true);
    FIRN_TRY_ASSIGN(const auto response, etcd_->Write<etcdserverpb::TxnResponse>(kEtcdTxn, txn));
    std::int64_t revision = response.succeeded() ? response.header().revision() : 0;
    for (const etcdserverpb::ResponseOp& read : response.responses()) {
      for (const mvccpb::KeyValue& found : read.response_range().kvs()) {
        revision = found.mod_revision();
      }
    }
    return WriteOutcome{.revision = static_cast<std::uint64_t>(revision),
                        .applied = response.succeeded()};
  }

  Reply<WriteOutcome> DeleteRange(const KeySpan& keys) override {
    if (keys.is_empty()) {
      return WriteOutcome{.keys = 0};
    }
    etcdserverpb::DeleteRangeRequest request;
    SetEtcdRange(request, keys);
    FIRN_TRY_ASSIGN(const auto response,
                    etcd_->CallPatiently<etcdserverpb::DeleteRangeResponse>(
                        "/etcdserverpb.KV/DeleteRange", request, /*is_write=*/true));
    return WriteOutcome{.revision = static_cast<std::uint64_t>(response.header().revision()),
                        .keys = static_cast<std::uint64_t>(response.deleted())};
  }

  Reply<StoredValues> GetEach(std::span<const std::string_view> keys) override {
    StoredValues values;
    FIRN_TRY(AppendValues(keys, values));
    return values;
  }

  Reply<std::vector<PutOutcome>> PutEach(std::span<const GuardedPut> puts) override {
    std::vector<PutOutcome> outcomes;
    FIRN_TRY(PutAndAppendOutcomes(puts, outcomes));
    return outcomes;
  }

  Reply<std::optional<std::chrono::seconds>> LeaseTtl(std::int64_t lease) override {
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(lease);
    FIRN_TRY_ASSIGN(const auto response, etcd_->Read<etcdserverpb::LeaseTimeToLiveResponse>(
                                             "/etcdserverpb.Lease/LeaseTimeToLive", request));
    return response.ttl() < 0 ? std::nullopt : std::optional(std::chrono::seconds(response.ttl()));
  }

  // A repeated grant only leaves an empty lease to expire.
  Reply<std::int64_t> GrantLease(std::chrono::seconds ttl) override {
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(ttl.count());
    FIRN_TRY_ASSIGN(const auto response, etcd_->Read<etcdserverpb::LeaseGrantResponse>(
                                             "/etcdserverpb.Lease/LeaseGrant", request));
    return response.id();
  }

  void RevokeLease(std::int64_t lease) override {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease);
    static_cast<void>(
        etcd_->Read<etcdserverpb::LeaseRevokeResponse>("/etcdserverpb.Lease/LeaseRevoke", request));
  }

 private:
  // For a transaction that has no condition of its own, and is safe to repeat.
  Reply<etcdserverpb::TxnResponse> SendOperations(const etcdserverpb::TxnRequest& txn) {
    FIRN_TRY_ASSIGN(auto response, etcd_->Read<etcdserverpb::TxnResponse>(kEtcdTxn, txn));
    if (response.responses_size() != txn.success_size()) {
      return client::Failure{client::FailureKind::kServer, "malformed response from the etcd API"};
    }
    return response;
  }

  Reply<Done> AppendValues(std::span<const std::string_view> keys, StoredValues& values) {
    etcdserverpb::TxnRequest txn;
    for (const std::string_view key : keys) {
      txn.add_success()->mutable_request_range()->set_key(std::string(key));
    }
    const auto reply = SendOperations(txn);
    if (reply) {
      for (const etcdserverpb::ResponseOp& read : reply->responses()) {
        values.push_back(FirstValue(read.response_range()));
      }
      return Done{};
    }
    if (!reply.error().Has(client::WireCause::kTxnOverLimit) || keys.size() <= 1) {
      return reply.error();
    }
    FIRN_TRY(AppendValues(keys.first(keys.size() / 2), values));
    return AppendValues(keys.subspan(keys.size() / 2), values);
  }

  // Each put is a nested transaction, which fails its own comparison if it is repeated. One put's
  // error refuses them all, so halving finds that put.
  Reply<Done> PutAndAppendOutcomes(std::span<const GuardedPut> puts,
                                   std::vector<PutOutcome>& outcomes) {
    etcdserverpb::TxnRequest txn;
    for (const GuardedPut& put : puts) {
      etcdserverpb::TxnRequest& nested = *txn.add_success()->mutable_request_txn();
      AddEtcdCondition(put.key, {.revision = put.revision}, nested);
      FIRN_TRY(AddEtcdWrite({.key = put.key, .value = put.value, .lease = put.lease}, nested));
    }
    const auto reply = SendOperations(txn);
    if (reply) {
      for (const etcdserverpb::ResponseOp& nested : reply->responses()) {
        outcomes.push_back(nested.response_txn().succeeded() ? PutOutcome::kApplied
                                                             : PutOutcome::kKeyChanged);
      }
      return Done{};
    }
    const bool has_lease_ended = reply.error().Has(client::WireCause::kLeaseNotFound);
    if (!has_lease_ended && !reply.error().Has(client::WireCause::kTxnOverLimit)) {
      return reply.error();
    }
    if (puts.size() > 1) {
      FIRN_TRY(PutAndAppendOutcomes(puts.first(puts.size() / 2), outcomes));
      return PutAndAppendOutcomes(puts.subspan(puts.size() / 2), outcomes);
    }
    outcomes.push_back(has_lease_ended ? PutOutcome::kLeaseEnded : PutOutcome::kTooLarge);
    return Done{};
  }

  // Pins the request to the revision that it read.
  Reply<RangeResponse> Range(RangeRequest& request) {
    FIRN_TRY_ASSIGN(auto response, etcd_->Read<RangeResponse>("/etcdserverpb.KV/Range", request));
    if (request.revision() == 0) {
      request.set_revision(response.header().revision());
    }
    return response;
  }

  Reply<Done> ScanForward(RangeRequest& request, std::uint64_t limit, const Visitor& visit) {
    std::uint64_t page_keys = kEtcdPageKeysFirst;
    while (true) {
      request.set_limit(
          static_cast<std::int64_t>(limit == 0 ? page_keys : std::min(page_keys, limit)));
      FIRN_TRY_ASSIGN(const RangeResponse page, Range(request));
      for (const mvccpb::KeyValue& entry : page.kvs()) {
        if (!visit(EntryOf(entry))) {
          return Done{};
        }
      }
      if (!page.more() || page.kvs().empty()) {
        return Done{};
      }
      request.set_key(page.kvs().rbegin()->key() + '\0');
      page_keys = std::clamp<std::uint64_t>(page_keys * kEtcdPageBytes / page.ByteSizeLong(), 1,
                                            std::min(page_keys * 4, kEtcdPageKeysMax));
    }
  }

  // For a descending page, a server sorts the whole range. So this finds the pages' first keys, and
  // then reads the pages from last to first.
  Reply<Done> ScanBackward(RangeRequest& request, const Visitor& visit) {
    RangeRequest keys = request;
    keys.set_keys_only(true);
    std::vector<std::string> starts;
    std::uint64_t count = 0;
    FIRN_TRY(ScanForward(keys, 0, [&](const StoreEntry& entry) {
      if (count++ % kReversePageKeys == 0) {
        starts.emplace_back(entry.key);
      }
      return true;
    }));
    request.set_revision(keys.revision());
    for (; !starts.empty(); starts.pop_back()) {
      request.set_key(starts.back());
      FIRN_TRY_ASSIGN(const RangeResponse page, Range(request));
      for (auto entry = page.kvs().rbegin(); entry != page.kvs().rend(); ++entry) {
        if (!visit(EntryOf(*entry))) {
          return Done{};
        }
      }
      request.set_range_end(starts.back());
    }
    return Done{};
  }

  const std::unique_ptr<EtcdConnection> etcd_;
};

}  // namespace

std::unique_ptr<Store> NewEtcdStore(std::unique_ptr<EtcdConnection> connection) {
  return std::make_unique<EtcdStore>(std::move(connection));
}

}  // namespace firn::cli
