// SPDX-License-Identifier: Apache-2.0
#include "cli/store/cluster_keyspace.h"

#include <algorithm>
#include <string>

#include "base/check.h"
#include "base/no_wait_hold.h"
#include "base/random.h"
#include "cli/store/keyspace_catalog.h"
#include "format/expiry.h"

namespace firn::cli {
namespace {

bool IsConflict(const Reply<WriteOutcome>& reply) {
  return !reply && reply.error().kind == client::FailureKind::kConflict;
}

bool Satisfies(const std::optional<StoredValue>& stored, const KeyCondition& condition) {
  if (condition.value) {
    return stored && stored->value == *condition.value;
  }
  return condition.revision ? stored && stored->revision == *condition.revision : !stored;
}

v1::Span WireSpanOfKey(const v1::KeyspaceId& keyspace, std::string_view key) {
  v1::Span span;
  *span.mutable_keyspace() = keyspace;
  span.set_key(std::string(key));
  return span;
}

std::optional<StoredValue> TakeValueAt(v1::ReadResponse& response, int query) {
  if (query >= response.results_size() || response.results(query).entries().empty()) {
    return std::nullopt;
  }
  v1::Entry& entry = *response.mutable_results(query)->mutable_entries(0);
  return StoredValue{std::move(*entry.mutable_value()), entry.revision(),
                     ExpiryAt(entry.expires_at_ms())};
}

void SetLifetime(Ttl ttl, v1::Mutation& mutation) {
  if (ttl == kNeverExpires) {
    mutation.set_never_expires(true);
  } else if (ttl) {
    mutation.set_expire_after_ms(static_cast<std::uint64_t>(ttl->count()));
  }
}

void AddMutation(const v1::KeyspaceId& keyspace, const StoreEntry& entry,
                 v1::CommitRequest& request) {
  v1::Mutation& mutation = *request.add_mutations();
  *mutation.mutable_keyspace() = keyspace;
  if (entry.is_delete) {
    mutation.mutable_delete_()->set_key(std::string(entry.key));
    return;
  }
  mutation.mutable_put()->set_key(std::string(entry.key));
  mutation.mutable_put()->set_value(std::string(entry.value));
  if (entry.expires) {
    mutation.set_expires_at_ms(static_cast<std::uint64_t>(UnixTimeOf(*entry.expires).count()));
  } else {
    SetLifetime(entry.ttl, mutation);
  }
}

}  // namespace

std::optional<std::chrono::system_clock::time_point> ExpiryAt(std::uint64_t expires_at_ms) {
  return expires_at_ms == 0 ? std::nullopt : std::optional(TimePointOf(UnixTime(expires_at_ms)));
}

v1::Span WireSpanOf(const v1::KeyspaceId& keyspace, const KeySpan& keys) {
  v1::Span span;
  *span.mutable_keyspace() = keyspace;
  v1::KeyRange& range = *span.mutable_range();
  range.set_start(keys.start);
  keys.end.empty() ? range.set_to_last_key(true) : range.set_end(std::max(keys.start, keys.end));
  return span;
}

Reply<Done> ScanKeyspace(client::SnapshotReader& reader, const v1::KeyspaceId& keyspace,
                         const StoreScan& scan, const Store::Visitor& visit) {
  v1::ReadRequest request;
  request.set_allow_partial(true);
  request.set_omit_read_set(true);
  request.set_open_snapshot(v1::ReadRequest::OPEN_SNAPSHOT_IF_REST);
  SetStaleness(request, scan.staleness);
  v1::Query& query = *request.add_queries();
  *query.mutable_span() = WireSpanOf(keyspace, scan.keys);
  query.set_reverse(scan.reverse);
  query.set_content(scan.keys_only ? v1::Query::CONTENT_KEYS : v1::Query::CONTENT_VALUES);
  for (std::uint64_t visited = 0; query.has_span();) {
    if (scan.limit != 0) {
      query.set_limit(
          static_cast<std::uint32_t>(std::min<std::uint64_t>(scan.limit - visited, UINT32_MAX)));
    }
    FIRN_TRY_ASSIGN(const v1::ReadResponse page, reader.Read(request));
    if (page.results().empty()) {
      return client::Failure{client::FailureKind::kServer, "a read has returned no result"};
    }
    const v1::QueryResult& result = page.results(0);
    for (const v1::Entry& entry : result.entries()) {
      if (!visit({entry.key(), entry.value(), ExpiryAt(entry.expires_at_ms())}) ||
          ++visited == scan.limit) {
        return Done{};
      }
    }
    result.has_rest() ? query.mutable_span()->CopyFrom(result.rest()) : query.clear_span();
  }
  return Done{};
}

// With allow_partial, the first key is returned whatever its size.
v1::ReadRequest ClusterKeyspace::RequestFor(std::span<const std::string_view> keys) const {
  v1::ReadRequest request;
  for (const std::string_view key : keys) {
    *request.add_queries()->mutable_span() = WireSpanOfKey(id_, key);
  }
  request.set_allow_partial(true);
  return request;
}

Reply<std::optional<StoredValue>> ClusterKeyspace::Get(std::string_view key,
                                                       Staleness staleness) const {
  v1::ReadRequest request = RequestFor({&key, 1});
  SetStaleness(request, staleness);
  FIRN_TRY_ASSIGN(v1::ReadResponse response, client_.Call(request, options_));
  return TakeValueAt(response, 0);
}

Reply<StoredValues> ClusterKeyspace::GetEach(std::span<const std::string_view> keys) const {
  StoredValues values;
  for (std::size_t count = keys.size(); values.size() < keys.size();) {
    count = std::min(count, keys.size() - values.size());
    v1::ReadRequest request = RequestFor(keys.subspan(values.size(), count));
    request.set_omit_read_set(true);
    Reply<v1::ReadResponse> read = client_.Call(request, options_);
    if (!read && read.error().kind == client::FailureKind::kInvalid && count > 1) {
      count /= 2;  // The member may have a low batch-operations-max.
      continue;
    }
    FIRN_TRY_ASSIGN(v1::ReadResponse page, std::move(read));
    values.push_back(TakeValueAt(page, 0));
    for (int i = 1; i < page.results_size() && !page.results(i).has_rest(); ++i) {
      values.push_back(TakeValueAt(page, i));
    }
  }
  return values;
}

Reply<WriteOutcome> ClusterKeyspace::Commit(const v1::CommitRequest& request) const {
  FIRN_TRY_ASSIGN(const v1::CommitResponse response, client_.Call(request, options_));
  return WriteOutcome{.revision = response.revision()};
}

Reply<WriteOutcome> ClusterKeyspace::Write(std::span<const StoreEntry> entries,
                                           const KeyspaceIds& others) const {
  v1::CommitRequest request;
  for (const StoreEntry& entry : entries) {
    AddMutation(entry.keyspace.empty() ? id_ : others.at(std::string(entry.keyspace)), entry,
                request);
  }
  return Commit(request);
}

Reply<Incremented> ClusterKeyspace::Increment(std::string_view key, std::int64_t number,
                                              Ttl ttl) const {
  v1::CommitRequest request;
  v1::Mutation& mutation = *request.add_mutations();
  *mutation.mutable_keyspace() = id_;
  mutation.mutable_add()->set_key(std::string(key));
  mutation.mutable_add()->set_delta(number);
  mutation.mutable_add()->set_return_sum(true);
  SetLifetime(ttl, mutation);
  Reply<v1::CommitResponse> reply = client_.Call(request, options_);
  if (!reply && reply.error().cause == rpc::Cause::kInvalidAdd) {
    return InvalidRequest(reply.error().context);  // As in a directory.
  }
  if (!reply && reply.error().cause == rpc::Cause::kUnsupported) {  // As in a mixed cluster.
    return client::Failure{
        client::FailureKind::kRefused,
        reply.error().context +
            "; nothing was written: an increment needs every member to be upgraded"};
  }
  FIRN_TRY_ASSIGN(const v1::CommitResponse response, std::move(reply));
  if (response.sums().empty()) {
    return client::Failure{client::FailureKind::kServer,
                           "the increment was applied, but the response lacks its sum"};
  }
  return Incremented{.sum = response.sums(0), .revision = response.revision()};
}

// The condition may still hold after a conflict, because the other write may have the same value.
Reply<WriteOutcome> ClusterKeyspace::WriteIf(const KeyCondition& condition,
                                             const StoreEntry& entry) const {
  constexpr int kOptimisticAttempts = 2;
  constexpr int kAttemptsMax = 100;
  for (int attempt = 1;; ++attempt) {
    v1::ReadRequest lookup = RequestFor({&entry.key, 1});
    if (attempt > kOptimisticAttempts) {
      lookup.mutable_hold()->set_id(HoldIdFrom(EntropySeed()));
      *lookup.mutable_hold()->add_spans() = lookup.queries(0).span();
    }
    FIRN_TRY_ASSIGN(v1::ReadResponse read, client_.Call(lookup, options_));
    if (!Satisfies(TakeValueAt(read, 0), condition)) {
      if (lookup.has_hold()) {  // If the release fails, the hold times out.
        v1::ReadRequest release;
        release.set_release_hold_id(lookup.hold().id());
        static_cast<void>(client_.Call(release, options_).has_value());
      }
      return WriteOutcome{.revision = read.point().revision(), .applied = false};
    }
    v1::CommitRequest request;
    *request.add_read_sets() = read.read_set();
    request.set_hold_id(lookup.hold().id());
    AddMutation(id_, entry, request);
    Reply<WriteOutcome> written = Commit(request);
    if (!IsConflict(written) || attempt == kAttemptsMax) {
      return written;
    }
  }
}

// A read from another cluster makes the commit conflict, once it has passed all limits.
Reply<Done> ClusterKeyspace::CheckPut(const StoreEntry& entry) const {
  FIRN_TRY_ASSIGN(const v1::ReadResponse read, client_.Call(v1::ReadRequest(), options_));
  v1::CommitRequest request;
  v1::ReadPoint& point = *request.add_read_sets()->mutable_point() = read.point();
  point.set_cluster_id(~point.cluster_id());
  AddMutation(id_, entry, request);
  const Reply<WriteOutcome> tried = Commit(request);
  if (tried || IsConflict(tried) || tried.error().kind == client::FailureKind::kNoKeyspace) {
    return Done{};
  }
  return tried.error();
}

Reply<WriteOutcome> ClusterKeyspace::DeleteRange(const KeySpan& keys) const {
  v1::CommitRequest request;
  v1::Mutation& mutation = *request.add_mutations();
  *mutation.mutable_keyspace() = id_;
  *mutation.mutable_delete_range() = WireSpanOf(id_, keys).range();
  return Commit(request);
}

// A key still has its revision if it exists, and was not written after that revision.
Reply<WriteOutcome> ClusterKeyspace::CommitGuarded(std::span<const GuardedPut> puts,
                                                   const v1::ReadPoint& point) const {
  v1::CommitRequest request;
  for (const GuardedPut& put : puts) {
    v1::ReadSet& reads = *request.add_read_sets();
    reads.mutable_point()->set_cluster_id(point.cluster_id());
    reads.mutable_point()->set_revision(put.revision == 0 ? point.revision() : put.revision);
    v1::ReadSet::Check& check = *reads.add_checks();
    *check.mutable_span() = WireSpanOfKey(id_, put.key);
    check.set_count(put.revision == 0 ? 0 : 1);
    AddMutation(id_, {.key = put.key, .value = put.value, .expires = put.expires, .ttl = put.ttl},
                request);
  }
  return Commit(request);
}

// One commit takes all puts. If it conflicts or exceeds a limit, it is halved until it passes or
// one put is to blame.
Reply<std::vector<PutOutcome>> ClusterKeyspace::PutEach(std::span<const GuardedPut> puts) const {
  FIRN_TRY_ASSIGN(const v1::ReadResponse read, client_.Call(v1::ReadRequest(), options_));
  std::vector<PutOutcome> outcomes;
  for (std::size_t count = puts.size(); !puts.empty();) {
    const Reply<WriteOutcome> written = CommitGuarded(puts.first(count), read.point());
    if (written || (count == 1 && IsConflict(written))) {
      outcomes.insert(outcomes.end(), count,
                      written ? PutOutcome::kApplied : PutOutcome::kKeyChanged);
      puts = puts.subspan(count);
      count = std::min(puts.size(), 2 * count);
    } else if (count > 1 &&
               (IsConflict(written) || written.error().kind == client::FailureKind::kInvalid)) {
      count /= 2;
    } else {
      return written.error();
    }
  }
  return outcomes;
}

}  // namespace firn::cli
