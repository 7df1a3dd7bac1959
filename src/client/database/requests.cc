// SPDX-License-Identifier: Apache-2.0
//
// protozero drops a nested message without fields, so each one whose presence matters gets a field,
// even if that has its default value.
#include "client/database/requests.h"

#include <cstddef>
#include <optional>
#include <protozero/pbf_writer.hpp>

#include "base/check.h"
#include "client/database/fields.h"

namespace firn::client {
namespace {

using Writer = protozero::pbf_writer;

// Most requests fit, and so allocate once.
constexpr std::size_t kUsualRequestBytes = 240;

void AddBytes(Writer& message, unsigned field, std::string_view bytes) {
  message.add_bytes(field, bytes.data(), bytes.size());
}

template <typename Number>
void AddUnlessZero(Writer& message, unsigned field, Number number) {
  if (number != Number{}) {
    message.add_uint64(field, static_cast<std::uint64_t>(number));
  }
}

void AddTokens(Writer& message, unsigned field, std::span<const std::string> tokens) {
  for (const std::string& token : tokens) {
    message.add_bytes(field, token);
  }
}

void AddKeyspace(Writer& parent, unsigned field, const remote::KeyspaceId& keyspace) {
  if (keyspace.name.empty() && keyspace.number == 0) {
    return AddBytes(parent, field, "");
  }
  Writer message(parent, field);
  AddBytes(message, fields::keyspace_id::kName, keyspace.name);
  message.add_uint32(fields::keyspace_id::kNumber, keyspace.number);
}

void AddRange(Writer& parent, unsigned field, std::string_view lower,
              std::optional<std::string_view> upper) {
  Writer message(parent, field);
  AddBytes(message, fields::key_range::kStart, lower);
  upper ? AddBytes(message, fields::key_range::kEnd, *upper)
        : message.add_bool(fields::key_range::kToLastKey, true);
}

void AddSpan(Writer& parent, unsigned field, const remote::Span& span) {
  Writer message(parent, field);
  AddKeyspace(message, fields::span::kKeyspace, span.keyspace);
  span.is_key ? AddBytes(message, fields::span::kKey, span.lower)
              : AddRange(message, fields::span::kRange, span.lower, span.upper);
}

void AddQuery(Writer& request, const remote::Query& query) {
  Writer message(request, fields::read_request::kQueries);
  AddSpan(message, fields::query::kSpan, query.span);
  AddUnlessZero(message, fields::query::kLimit, query.limit);
  AddUnlessZero(message, fields::query::kReverse, query.is_reverse);
  AddUnlessZero(message, fields::query::kContent, query.content);
}

void AddHold(Writer& request, std::span<const remote::Span> spans, const LeaseFields& leases) {
  Writer message(request, fields::read_request::kHold);
  message.add_fixed64(fields::hold::kId, leases.hold_id);
  for (const remote::Span& span : spans) {
    AddSpan(message, fields::hold::kSpans, span);
  }
  AddUnlessZero(message, fields::hold::kTimeout, leases.hold_timeout.count());
}

void AddReadSet(Writer& request, const remote::CommitRequest& commit) {
  Writer reads(request, fields::commit_request::kReadSets);
  {
    Writer point(reads, fields::read_set::kPoint);
    point.add_uint64(fields::read_point::kClusterId, commit.point.cluster_id);
    point.add_uint64(fields::read_point::kRevision, commit.point.revision);
    point.add_uint64(fields::read_point::kTime, commit.point.time_ms);
  }
  for (const remote::Check& check : commit.checks) {
    Writer message(reads, fields::read_set::kChecks);
    AddSpan(message, fields::check::kSpan, check.span);
    AddUnlessZero(message, fields::check::kCount, check.count);
  }
}

void AddKeyOperation(Writer& parent, unsigned field, const remote::Mutation& mutation) {
  Writer message(parent, field);
  AddBytes(message, fields::operation::kKey, mutation.key);
  if (field == fields::mutation::kAdd) {
    message.add_sint64(fields::operation::kDelta, mutation.delta);
    AddUnlessZero(message, fields::operation::kReturnSum, mutation.returns_sum);
  } else if (field != fields::mutation::kDelete) {
    AddBytes(message, fields::operation::kValue, mutation.value);
  }
}

void AddMutation(Writer& request, const remote::Mutation& mutation) {
  namespace field = fields::mutation;
  using Kind = BatchEntry::Kind;
  Writer message(request, fields::commit_request::kMutations);
  AddKeyspace(message, field::kKeyspace, mutation.keyspace);
  switch (mutation.kind) {
    case Kind::kPut: AddKeyOperation(message, field::kPut, mutation); break;
    case Kind::kDelete: AddKeyOperation(message, field::kDelete, mutation); break;
    case Kind::kAdd: AddKeyOperation(message, field::kAdd, mutation); break;
    case Kind::kAppend: AddKeyOperation(message, field::kAppend, mutation); break;
    case Kind::kDeleteRange:
      AddRange(message, field::kDeleteRange, mutation.key, mutation.upper);
      break;
    case Kind::kMerge: FIRN_CHECK(false, "a cluster has no merge operator");
  }
  AddUnlessZero(message, field::kExpireAfter, mutation.expire_after_ms);
  AddUnlessZero(message, field::kExpiresAt, mutation.expires_at_ms);
  AddUnlessZero(message, field::kNeverExpires, mutation.never_expires);
}

// Nested writers finish their messages when they are destroyed, before the bytes are returned.
template <typename Fill>
std::string BuildRequest(const Fill& fill) {
  std::string bytes;
  bytes.reserve(kUsualRequestBytes);
  Writer message(bytes);
  fill(message);
  return bytes;
}

}  // namespace

std::string EncodeRead(const remote::ReadRequest& request, const LeaseFields& leases) {
  namespace field = fields::read_request;
  return BuildRequest([&](Writer& message) {
    for (const remote::Query& query : request.queries) {
      AddQuery(message, query);
    }
    if (leases.is_stale) {
      Writer consistency(message, field::kConsistency);
      AddBytes(consistency, fields::consistency::kStale, "");
    }
    leases.snapshot.empty() ? AddUnlessZero(message, field::kOpenSnapshot, request.opens)
                            : AddBytes(message, field::kSnapshot, leases.snapshot);
    if (leases.hold_id != 0) {
      AddHold(message, request.hold, leases);
    }
    message.add_bool(field::kAllowPartial, true);
    AddUnlessZero(message, field::kPageBytes, request.page_bytes);
    message.add_bool(field::kOmitReadSet, true);
    AddTokens(message, field::kRenewSnapshots, leases.renewals);
    AddTokens(message, field::kReleaseSnapshots, leases.releases);
    if (leases.released_hold_id != 0) {
      message.add_fixed64(field::kReleaseHoldId, leases.released_hold_id);
    }
    if (const remote::ChangePosition* after = request.changes) {
      AddBytes(message, field::kChanges,
               EncodeChanges(after->revision, after->cluster_id, EncodeChangeScope(*after), {}));
    }
  });
}

std::string EncodeCommit(const remote::CommitRequest& request, const LeaseFields& leases) {
  return BuildRequest([&](Writer& message) {
    if (!request.checks.empty()) {
      AddReadSet(message, request);
    }
    for (const remote::Mutation& mutation : request.mutations) {
      AddMutation(message, mutation);
    }
    if (leases.hold_id != 0) {
      message.add_fixed64(fields::commit_request::kHoldId, leases.hold_id);
    }
    AddTokens(message, fields::commit_request::kReleaseSnapshots, leases.releases);
  });
}

void AppendToExchange(std::string& request, bool is_commit, std::string_view operation) {
  namespace field = fields::exchange_request;
  Writer message(request);
  AddBytes(message, is_commit ? field::kCommits : field::kReads, operation);
}

std::string EncodeChangeScope(const remote::ChangePosition& position) {
  namespace field = fields::changes_request;
  return BuildRequest([&](Writer& message) {
    position.scope ? AddSpan(message, field::kSpan, *position.scope)
                   : message.add_bool(field::kAllKeyspaces, true);
    AddUnlessZero(message, field::kAcceptRecent, position.accepts_recent);
  });
}

std::string EncodeChanges(std::uint64_t after_revision, std::uint64_t cluster_id,
                          std::string_view scope, std::chrono::milliseconds wait) {
  return BuildRequest([&](Writer& message) {
           message.add_uint64(fields::changes_request::kAfterRevision, after_revision);
           message.add_uint64(fields::changes_request::kClusterId, cluster_id);
           AddUnlessZero(message, fields::changes_request::kWait, wait.count());
         })
      .append(scope);
}

std::string EncodeOpenKeyspace(std::string_view name, bool may_create,
                               const KeyspaceOptions& options) {
  return BuildRequest([&](Writer& message) {
    Writer open(message, fields::keyspace_request::kOpen);
    AddBytes(open, fields::keyspace_open::kName, name);
    AddUnlessZero(open, fields::keyspace_open::kCreateIfMissing, may_create);
    Writer wanted(open, fields::keyspace_open::kOptions);
    if (options.expire_after) {
      wanted.add_int64(fields::keyspace_options::kExpireAfter, options.expire_after->count());
    }
    if (options.compression) {
      wanted.add_enum(fields::keyspace_options::kCompression,
                      static_cast<int>(*options.compression) + 1);
    }
  });
}

std::string EncodeListKeyspaces(std::string_view after_name) {
  return BuildRequest([&](Writer& message) {
    Writer list(message, fields::keyspace_request::kList);
    AddBytes(list, fields::keyspace_list::kAfterName, after_name);
  });
}

std::string EncodeDropKeyspace(const remote::KeyspaceId& keyspace) {
  return BuildRequest(
      [&](Writer& message) { AddKeyspace(message, fields::keyspace_request::kDrop, keyspace); });
}

std::string EncodeKeepChanges(std::chrono::milliseconds at_least) {
  return BuildRequest([&](Writer& message) {
    Writer options(message, fields::keyspace_request::kConfigure);
    options.add_int64(fields::database_options::kKeepChangesAtLeast, at_least.count());
  });
}

std::string WithRequestId(std::string request, RequestIdField field, const RequestTag& tag) {
  if (tag.session != 0) {
    Writer message(request);
    Writer id(message, static_cast<unsigned>(field));
    id.add_uint64(fields::request_id::kSession, tag.session);
    id.add_uint64(fields::request_id::kSequence, tag.sequence);
  }
  return request;
}

std::string EncodeAuthenticate(std::string_view user, std::string_view password) {
  return BuildRequest([&](Writer& message) {
    AddBytes(message, fields::authenticate_request::kName, user);
    AddBytes(message, fields::authenticate_request::kPassword, password);
  });
}

}  // namespace firn::client
