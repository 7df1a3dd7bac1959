// SPDX-License-Identifier: Apache-2.0
//
// The keys of a cluster's firn.v1 API. It uses KVService wherever that suffices, because every
// release serves it, also while an earlier one keeps the cluster below level 7.
#include <algorithm>
#include <latch>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "cli/store/cluster_keyspace.h"
#include "cli/store/keyspace_catalog.h"
#include "cli/store/stores.h"
#include "replica/types/command.h"

namespace firn::cli {
namespace {

constexpr std::uint64_t kFirnPageKeys = 10'000;
constexpr const char* kNoFirnLeases = "firn.v1 has no leases";

// True if a member is too old, or has yet to show that it is not.
bool LacksDeleteRange(const client::Failure& failure) {
  return failure.cause == rpc::Cause::kUnknownMethod ||
         failure.cause == rpc::Cause::kClusterLevelTooLow;
}

std::optional<StoredValue> TakeValue(v1::GetResponse& response) {
  if (!response.found()) {
    return std::nullopt;
  }
  return StoredValue{std::move(*response.mutable_value()), response.revision()};
}

v1::CompareAndSetRequest CompareAndSetOf(const KeyCondition& condition, const StoreEntry& entry) {
  v1::CompareAndSetRequest request;
  request.set_key(std::string(entry.key));
  if (condition.value) {
    request.set_value(*condition.value);
  } else if (condition.revision) {
    request.set_revision(*condition.revision);
  } else {
    request.set_absent(true);
  }
  entry.is_delete ? request.set_delete_(true) : request.set_new_value(std::string(entry.value));
  return request;
}

class FirnStore final : public Store {
 public:
  FirnStore(client::Client& client, client::CallOptions options, Staleness staleness)
      : client_(client), options_(std::move(options)), staleness_(staleness) {}

  StoreKind kind() const override { return StoreKind::kFirn; }
  // The server's default limit, less room for the request id and for the keyspace of each entry.
  BatchLimits batch_limits() const override {
    constexpr std::size_t kEntries = 10'000;
    const std::size_t id_bytes = is_named() ? keyspace_.ByteSizeLong() + 4 : 0;
    return {.entries = kEntries, .bytes = (std::size_t{16} << 20) - 64 - kEntries * id_bytes};
  }

  Reply<std::optional<StoredValue>> Get(std::string_view key, Staleness staleness) override {
    if (is_named()) {
      return selected().Get(key, staleness);
    }
    v1::GetRequest request;
    request.set_key(std::string(key));
    SetStaleness(request, staleness);
    FIRN_TRY_ASSIGN(v1::GetResponse response, client_.Call(request, options_));
    return TakeValue(response);
  }

  Reply<std::optional<StoredValue>> GetWithExpiry(std::string_view key,
                                                  Staleness staleness) override {
    Reply<std::optional<StoredValue>> found = selected().Get(key, staleness);
    return LacksDatabaseService(found) ? Get(key, staleness) : std::move(found);
  }

  // Page tokens are valid only on the node that started the scan.
  Reply<Done> Scan(const StoreScan& scan, const Visitor& visit) override {
    if (is_named()) {
      client::SnapshotReader reader(client_, options_);
      return ScanKeyspace(reader, keyspace_, scan, visit);
    }
    v1::ScanRequest request;
    request.set_start(scan.keys.start);
    request.set_end(scan.keys.end);
    request.set_reverse(scan.reverse);
    request.set_keys_only(scan.keys_only);
    SetStaleness(request, scan.staleness);
    client::CallOptions options = options_;
    std::uint64_t visited = 0;
    do {
      if (scan.limit != 0) {
        const std::uint64_t wanted = scan.limit - visited;
        request.set_limit(static_cast<std::uint32_t>(std::min(wanted, kFirnPageKeys)));
        request.set_stop_at_limit(wanted <= kFirnPageKeys);
      }
      std::string endpoint;
      FIRN_TRY_ASSIGN(const auto page, client_.Call(request, options, &endpoint));
      for (const v1::KeyValue& entry : page.entries()) {
        if (!visit({.key = entry.key(), .value = entry.value()}) || ++visited == scan.limit) {
          return Done{};
        }
      }
      request.set_page_token(page.next_page_token());
      options.endpoint = endpoint;
    } while (!request.page_token().empty());
    return Done{};
  }

  Reply<WriteOutcome> Write(std::span<const StoreEntry> entries) override {
    if (std::ranges::any_of(entries, &StoreEntry::lease)) {
      return InvalidRequest(kNoFirnLeases);
    }
    if (is_named() || std::ranges::any_of(entries, NeedsCommit)) {
      return selected().Write(entries, created_);
    }
    if (entries.size() == 1) {
      return WriteOne(entries.front());
    }
    v1::BatchWriteRequest request;
    for (const StoreEntry& entry : entries) {
      v1::Operation& operation = *request.add_operations();
      if (entry.is_delete) {
        operation.mutable_delete_()->set_key(std::string(entry.key));
      } else {
        operation.mutable_put()->set_key(std::string(entry.key));
        operation.mutable_put()->set_value(std::string(entry.value));
      }
    }
    return Send(request);
  }

  Reply<WriteOutcome> WriteIf(const KeyCondition& condition, const StoreEntry& entry) override {
    if (entry.lease != 0) {
      return InvalidRequest(kNoFirnLeases);
    }
    if (is_named() || CanExpire(entry)) {
      return selected().WriteIf(condition, entry);
    }
    FIRN_TRY_ASSIGN(const auto response, client_.Call(CompareAndSetOf(condition, entry), options_));
    return WriteOutcome{.revision = response.revision(), .applied = response.applied()};
  }

  Reply<Incremented> Increment(std::string_view key, std::int64_t number, Ttl ttl) override {
    return selected().Increment(key, number, ttl);
  }

  Reply<Done> CheckPut(const std::string& keyspace, const StoreEntry& entry) override {
    if (!keyspace.empty() || CanExpire(entry)) {
      v1::KeyspaceId id;
      id.set_name(keyspace);
      id.set_number(keyspace.empty() ? 0 : 1);
      return ClusterKeyspace(client_, options_, id).CheckPut(entry);
    }
    // No key has that revision. A condition needs read access, so a caller who may only write
    // cannot ask.
    const auto tried = client_.Call(CompareAndSetOf({.revision = INT64_MAX}, entry), options_);
    if (!tried && tried.error().cause != rpc::Cause::kPermissionDenied) {
      return tried.error();
    }
    return Done{};
  }

  // The response has no count, so a look at the range first exposes a mistyped one. The caller may
  // be allowed only to write.
  Reply<WriteOutcome> DeleteRange(const KeySpan& keys) override {
    bool has_keys = false;
    const Reply<Done> looked = Scan({.keys = keys, .limit = 1, .keys_only = true},
                                    [&](const StoreEntry&) { return has_keys = true; });
    if (!looked && looked.error().kind != client::FailureKind::kRefused) {
      return looked.error();
    }
    if (looked && !has_keys) {
      return WriteOutcome{.keys = 0};
    }
    if (is_named()) {
      return selected().DeleteRange(keys);
    }
    v1::DeleteRangeRequest request;
    request.set_start(keys.start);
    request.set_end(keys.end.empty() ? std::string(kReservedPrefix) : keys.end);
    Reply<WriteOutcome> deleted = Send(request);
    return deleted || !LacksDeleteRange(deleted.error()) ? std::move(deleted)
                                                         : DeleteInBatches(keys);
  }

  Reply<StoredValues> GetEach(std::span<const std::string_view> keys) override {
    if (Reply<StoredValues> read = selected().GetEach(keys);
        is_named() || !LacksDatabaseService(read)) {
      return read;
    }
    StoredValues values(keys.size());
    const auto build = [&](std::size_t i) {
      v1::GetRequest request;
      request.set_key(std::string(keys[i]));
      return request;
    };
    FIRN_TRY(CallInParallel(keys.size(), build, [&](std::size_t i, v1::GetResponse& response) {
      values[i] = TakeValue(response);
    }));
    return values;
  }

  // A CompareAndSet has only one condition.
  Reply<std::vector<PutOutcome>> PutEach(std::span<const GuardedPut> puts) override {
    if (std::ranges::any_of(puts, [](const GuardedPut& put) { return put.lease != 0; })) {
      return InvalidRequest(kNoFirnLeases);
    }
    if (is_named() ||
        std::ranges::any_of(puts, [](const GuardedPut& put) { return put.expires.has_value(); })) {
      return selected().PutEach(puts);
    }
    std::vector<PutOutcome> outcomes(puts.size());
    const auto build = [&](std::size_t i) {
      const GuardedPut& put = puts[i];
      return CompareAndSetOf(
          {.revision = put.revision == 0 ? std::nullopt : std::optional(put.revision)},
          {.key = put.key, .value = put.value});
    };
    FIRN_TRY(CallInParallel(puts.size(), build, [&](std::size_t i, const auto& response) {
      outcomes[i] = response.applied() ? PutOutcome::kApplied : PutOutcome::kKeyChanged;
    }));
    return outcomes;
  }

  // Release 0.6.0 does not tell its time.
  Reply<std::chrono::milliseconds> Now() override {
    v1::ReadRequest request;
    SetStaleness(request, Staleness(0));
    const Reply<v1::ReadResponse> read = client_.Call(request, options_);
    if (!read && read.error().kind == client::FailureKind::kUnavailable) {
      return read.error();
    }
    return read && read->clock_min_ms() != 0 ? std::chrono::milliseconds(read->clock_min_ms())
                                             : Store::Now();
  }

  Reply<std::vector<std::string>> ListKeyspaces() override {
    FIRN_TRY_ASSIGN(const std::vector<WantedKeyspace> keyspaces, DescribeKeyspaces());
    std::vector<std::string> names(keyspaces.size());
    std::ranges::transform(keyspaces, names.begin(), &WantedKeyspace::name);
    return names;
  }

  Reply<std::vector<WantedKeyspace>> DescribeKeyspaces() override {
    client::SnapshotReader reader(client_, options_);
    FIRN_TRY_ASSIGN(const std::vector<v1::KeyspaceInfo> listed, ListAllKeyspaces(reader));
    std::vector<WantedKeyspace> keyspaces;
    keyspaces.reserve(listed.size());
    for (const v1::KeyspaceInfo& keyspace : listed) {
      keyspaces.push_back({keyspace.id().name(), KeyspaceOptionsOf(keyspace)});
    }
    return keyspaces;
  }

  Reply<Done> SelectKeyspace(const std::optional<std::string>& name) override {
    return Select(name ? catalog().Find(*name, staleness_) : v1::KeyspaceInfo());
  }

  Reply<KeyspaceOptions> SelectedKeyspaceOptions() override {
    FIRN_TRY_ASSIGN(const v1::KeyspaceInfo found, catalog().Find(keyspace_.name(), staleness_));
    return KeyspaceOptionsOf(found);
  }

  Reply<Done> CreateKeyspace(const std::string& name, const KeyspaceOptions& options) override {
    return Select(catalog().Create(name, options));
  }

  Reply<Done> CreateKeyspaces(std::span<const WantedKeyspace> keyspaces) override {
    std::vector<v1::KeyspaceResponse> opened(keyspaces.size());
    FIRN_TRY(CallInParallel(
        keyspaces.size(),
        [&](std::size_t i) { return CreateRequestFor(keyspaces[i].name, keyspaces[i].options); },
        [&](std::size_t i, v1::KeyspaceResponse& response) { opened[i] = std::move(response); }));
    for (std::size_t i = 0; i < opened.size(); ++i) {
      FIRN_TRY_ASSIGN(const v1::KeyspaceInfo found, opened[i].keyspaces().empty()
                                                        ? catalog().Find(keyspaces[i].name)
                                                        : opened[i].keyspaces(0));
      created_[keyspaces[i].name] = found.id();
    }
    return Done{};
  }

  Reply<Done> DropKeyspace(const std::string& name) override { return catalog().Drop(name); }

 private:
  static bool CanExpire(const StoreEntry& entry) {
    return entry.expires || entry.ttl.value_or(kNeverExpires) != kNeverExpires;
  }
  static bool NeedsCommit(const StoreEntry& entry) {
    return CanExpire(entry) || !entry.keyspace.empty();
  }
  bool is_named() const { return !keyspace_.name().empty(); }
  ClusterKeyspace selected() const { return {client_, options_, keyspace_}; }
  KeyspaceCatalog catalog() const { return {client_, options_}; }

  Reply<Done> Select(const Reply<v1::KeyspaceInfo>& found) {
    if (!found) {
      return found.error();
    }
    keyspace_ = found->id();
    return Done{};
  }

  template <typename Request>
  Reply<WriteOutcome> Send(const Request& request) {
    FIRN_TRY_ASSIGN(const auto response, client_.Call(request, options_));
    return WriteOutcome{.revision = response.revision()};
  }

  // Waits for all calls, and returns the first failure. `take` runs on several threads.
  template <typename Build, typename Take>
  Reply<Done> CallInParallel(std::size_t count, const Build& build, const Take& take) {
    std::vector<std::optional<client::Failure>> failures(count);
    const auto pending = std::make_shared<std::latch>(std::ssize(failures));
    for (std::size_t i = 0; i < count; ++i) {
      client_.Start(build(i), options_, [&, i, pending](auto reply) {
        if (reply) {
          take(i, *reply);
        } else {
          failures[i] = std::move(reply).error();
        }
        pending->count_down();
      });
    }
    pending->wait();
    for (std::optional<client::Failure>& failure : failures) {
      if (failure) {
        return *std::move(failure);
      }
    }
    return Done{};
  }

  // A Put may be larger than a batch.
  Reply<WriteOutcome> WriteOne(const StoreEntry& entry) {
    if (entry.is_delete) {
      v1::DeleteRequest request;
      request.set_key(std::string(entry.key));
      return Send(request);
    }
    v1::PutRequest request;
    request.set_key(std::string(entry.key));
    request.set_value(std::string(entry.value));
    return Send(request);
  }

  // Returns the first keys of the span, as many as one batch can delete.
  Reply<std::vector<std::string>> FirstKeys(const KeySpan& keys) {
    constexpr std::size_t kBytesMax = std::size_t{1} << 20;
    std::vector<std::string> found;
    std::size_t bytes = 0;
    FIRN_TRY(Scan({.keys = keys, .limit = batch_limits().entries, .keys_only = true},
                  [&](const StoreEntry& entry) {
                    bytes += found.emplace_back(entry.key).size();
                    return bytes < kBytesMax;
                  }));
    return found;
  }

  // Returns how many keys the batch had, and moves the span's start behind them.
  Reply<std::size_t> DeleteBatch(KeySpan& keys, WriteOutcome& outcome) {
    FIRN_TRY_ASSIGN(const std::vector<std::string> found, FirstKeys(keys));
    std::vector<StoreEntry> deletes;
    deletes.reserve(found.size());
    for (const std::string& key : found) {
      deletes.push_back({.key = key, .is_delete = true});
    }
    if (!found.empty()) {
      FIRN_TRY_ASSIGN(outcome, Write(deletes));
      keys.start = found.back() + '\0';
    }
    return found.size();
  }

  Reply<WriteOutcome> DeleteInBatches(KeySpan keys) {
    WriteOutcome outcome;
    std::uint64_t deleted = 0;
    while (!keys.is_empty()) {
      const Reply<std::size_t> count = DeleteBatch(keys, outcome);
      if (!count && deleted == 0) {
        return count.error();
      }
      if (!count) {
        return client::Failure{client::FailureKind::kUnknownOutcome,
                               count.error().context + "; the first " + std::to_string(deleted) +
                                   " keys were deleted"};
      }
      if (*count == 0) {
        break;
      }
      deleted += *count;
    }
    outcome.keys = deleted;
    return outcome;
  }

  client::Client& client_;
  const client::CallOptions options_;
  const Staleness staleness_;
  v1::KeyspaceId keyspace_;
  KeyspaceIds created_;
};

}  // namespace

std::unique_ptr<Store> NewFirnStore(client::Client& client, client::CallOptions options,
                                    Staleness staleness) {
  return std::make_unique<FirnStore>(client, std::move(options), staleness);
}

}  // namespace firn::cli
