// SPDX-License-Identifier: Apache-2.0
#include "server/firn/database_service.h"

#include <cstddef>
#include <string>

#include "replica/types/wide_commits.h"
#include "rpc/deferred_list.h"
#include "server/firn/changes_call.h"
#include "server/firn/commit_call.h"
#include "server/firn/database_validation.h"
#include "server/firn/exchange_call.h"
#include "server/firn/follow_call.h"
#include "server/firn/keyspace_call.h"
#include "server/firn/read_call.h"
#include "server/firn/span_access.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

Access::Denial MayReadSpan(const AccessQuery& query, const v1::Span& span) {
  PrefixEnds ends;
  return MayAccess(query.access(), etcd::Permission::Kind::kRead, span.keyspace().name(),
                   SpanOf(span, ends));
}

template <typename Items>
Access::Denial MayReadSpans(const AccessQuery& query, const Items& items) {
  Access::Denial denial = query.access().IsKnown();
  for (auto item = items.begin(); item != items.end() && denial == Access::Denial::kNone; ++item) {
    denial = MayReadSpan(query, item->span());
  }
  return denial;
}

Access::Denial AuthorizeChanges(const AccessQuery& query, const v1::ChangesRequest& request) {
  return request.has_span() ? MayReadSpan(query, request.span())
                            : MayReadAllKeyspaces(query.access());
}

Access::Denial AuthorizeRead(const AccessQuery& query, const v1::ReadRequest& request) {
  const Access::Denial denial = MayReadSpans(query, request.queries());
  return request.has_changes() ? FirstOf(denial, AuthorizeChanges(query, request.changes()))
                               : denial;
}

Access::Denial AuthorizeCommit(const AccessQuery& query, const v1::CommitRequest& request) {
  Access::Denial denial = query.access().IsKnown();
  for (const v1::ReadSet& reads : request.read_sets()) {
    denial = FirstOf(denial, MayReadSpans(query, reads.checks()));
  }
  const auto check = [&](const v1::Mutation& mutation) {
    const auto may = [&](etcd::Permission::Kind kind) {
      return MayAccess(query.access(), kind, mutation.keyspace().name(), SpanOf(mutation));
    };
    denial = FirstOf(denial, may(etcd::Permission::Kind::kWrite));
    if (mutation.add().return_sum()) {
      denial = FirstOf(denial, may(etcd::Permission::Kind::kRead));
    }
    return denial == Access::Denial::kNone;
  };
  // Validate refuses a list with a malformed mutation, so it does not matter what follows that.
  if (rpc::DeferredElements(request).empty() || query.MayTakeLong()) {
    rpc::VisitElements(request, request.mutations(), check);
  }
  return denial;
}

// Whether the other actions change anything depends on the store, so KeyspaceCall checks that.
Access::Denial AuthorizeKeyspace(const AccessQuery& query, const v1::KeyspaceRequest& request) {
  const Access& access = query.access();
  return request.has_drop()   ? MayChangeKeyspace(access, request)
         : request.has_open() ? access.MayUseKeyspace(request.open().name())
                              : access.IsKnown();
}

// The call only needs a known caller, also without a quorum. Each operation then has its own rule.
Access::Denial AuthorizeExchange(const AccessQuery& query, const v1::ExchangeRequest&) {
  return query.access().IsKnown();
}

bool MayAlwaysBeStale(const google::protobuf::Message&) { return true; }

bool ReadsPastState(const google::protobuf::Message& message) {
  const auto& request = static_cast<const v1::ReadRequest&>(message);
  return request.has_snapshot() || request.consistency().has_stale();
}

rpc::ListLimit ListLimitOf(std::size_t length_max, const char* items) {
  return {.length_max = length_max,
          .refusal = StatusOf(InvalidRequest("the request exceeds the limit of " +
                                                 std::to_string(length_max) + items + "; split it",
                                             CauseOf(Limit::kOperations)))};
}

rpc::ListLimit ReadListLimit(const Limits& limits) {
  return ListLimitOf(limits.batch_operations_max, " queries, held spans or snapshots");
}

rpc::ListLimit ParsedListLimit(const Limits&) {
  return ListLimitOf(kCheckedKeysMax, " items in a list");
}

rpc::ListLimit CommitListLimit(const Limits& limits) {
  rpc::ListLimit limit = ParsedListLimit(limits);
  limit.deferred = {.field_number = v1::CommitRequest::kMutationsFieldNumber,
                    .length_max = kWideOperationsMax,
                    .refusal = ListLimitOf(kWideOperationsMax, " mutations").refusal};
  return limit;
}

template <typename Call, typename Request, typename Response>
constexpr MethodHandler DatabaseHandler() {
  return Unary<StartCall<Call, DatabaseService, Request, Response>>();
}

}  // namespace

Access::Denial MayCommit(const Access& access, const v1::CommitRequest& request) {
  return AuthorizeCommit(AccessQuery(access, nullptr), request);
}

std::span<const Method> DatabaseService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = kReadPath,
       .rule = OrStale(ByRequest<AuthorizeRead>(
                           "read access to each span, and to the whole scope of its changes"),
                       ReadsPastState),
       .handler = DatabaseHandler<ReadCall, v1::ReadRequest, v1::ReadResponse>(),
       .group = RequestGroup::kGet,
       .list_limit = ReadListLimit},
      {.path = kCommitPath,
       .rule = ByRequest<AuthorizeCommit>(
           "read access to each check and each sum, and write access to each mutation",
           AuthFreshness::kLog),
       .handler = DatabaseHandler<CommitCall, v1::CommitRequest, v1::CommitResponse>(),
       .group = RequestGroup::kWrite,
       .list_limit = CommitListLimit},
      {.path = "/firn.v1.DatabaseService/Changes",
       .rule = ByRequest<AuthorizeChanges>(
           "read access to the whole scope (a keyspace or a prefix narrows it)"),
       .handler = DatabaseHandler<ChangesCall, v1::ChangesRequest, v1::ChangesResponse>()},
      {.path = "/firn.v1.DatabaseService/Keyspace",
       .rule = ByRequest<AuthorizeKeyspace>("access to the keyspace (to change it, write access to "
                                            "all of it; to configure the database, the root role)"),
       .handler = DatabaseHandler<KeyspaceCall, v1::KeyspaceRequest, v1::KeyspaceResponse>()},
      {.path = "/firn.v1.DatabaseService/Exchange",
       .rule = OrStale(
           ByRequest<AuthorizeExchange>("a login, and for each operation what Read or Commit needs",
                                        AuthFreshness::kLog),
           MayAlwaysBeStale),
       .handler = WithEarlyResponses<
           StartCall<ExchangeCall, DatabaseService, v1::ExchangeRequest, v1::ExchangeResponse>>(),
       .list_limit = ParsedListLimit},
      {.path = "/firn.v1.DatabaseService/Follow",
       .rule = ByRequest<AuthorizeChanges>(
           "read access to the whole scope (a keyspace or a prefix narrows it)"),
       .handler = ServerStream<FollowCall>()},
  };
  return kMethods;
}

}  // namespace firn::server
