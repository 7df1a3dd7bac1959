// SPDX-License-Identifier: Apache-2.0
#include "server/firn/change_pages.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace firn::server {
namespace {

RpcError ChangesLost(const std::string& why) {
  return {.code = rpc::RpcCode::kNotFound,
          .cause = rpc::Cause::kChangesLost,
          .effect = rpc::Effect::kNotApplied,
          .reason = v1::ErrorDetail::CHANGES_LOST,
          .text = why + "; copy the keys from a snapshot, and continue at its revision"};
}

std::string DescribeLoss(ChangePage::Loss loss, std::uint64_t after) {
  const std::string revision = "revision " + std::to_string(after);
  return loss == ChangePage::Loss::kNotKept
             ? "the database keeps no changes: set keep_changes_for, for which root can run 'firn "
               "flush --keep-changes 1h'"
         : loss == ChangePage::Loss::kFuture ? revision + " is not from this cluster's history"
                                             : "the changes after " + revision + " are not kept";
}

void SetOperation(const Mutation& mutation, v1::Mutation& message) {
  const std::string_view key = mutation.span.start;
  const std::string_view value = mutation.value;
  if (mutation.span.is_range) {
    SetRange(mutation.span, *message.mutable_delete_range());
  } else if (mutation.kind == Mutation::Kind::kDelete) {
    message.mutable_delete_()->set_key(std::string(key));
  } else if (mutation.kind == Mutation::Kind::kPut) {
    message.mutable_put()->set_key(std::string(key));
    message.mutable_put()->set_value(std::string(value));
  } else if (mutation.kind == Mutation::Kind::kAppend) {
    message.mutable_append()->set_key(std::string(key));
    message.mutable_append()->set_value(std::string(value));
  } else {
    std::int64_t delta = 0;
    std::from_chars(value.data(), value.data() + value.size(), delta);
    message.mutable_add()->set_key(std::string(key));
    message.mutable_add()->set_delta(delta);
  }
}

bool IsFromThisCluster(const KeyService& service, const v1::ChangesRequest& request) {
  return request.cluster_id() == 0 || request.cluster_id() == service.replica.identity().cluster;
}

void SetPageEnd(const KeyService& service, const ChangePage& page, v1::ChangesResponse& response) {
  response.set_revision(page.revision);
  response.set_cluster_id(service.replica.identity().cluster);
  response.set_has_more(page.has_more);
}

void SetClockBounds(const Replica& replica, const StoreView& view, v1::ReadResponse& response) {
  const UnixTime now = std::max(replica.ClusterNow(), UnixTime{0});
  const UnixTime latest = std::max({now, replica.ClusterNowMax(), view.due()});
  response.set_clock_min_ms(
      static_cast<std::uint64_t>(WallTimeOf(now, view.wall_offset()).count()));
  response.set_clock_max_ms(
      static_cast<std::uint64_t>(WallTimeOf(latest, view.wall_offset()).count()));
}

}  // namespace

void SetChange(const FoundChange& found, v1::Change& change) {
  change.set_revision(found.revision);
  change.set_time_ms(static_cast<std::uint64_t>(found.time.count()));
  change.set_ends_commit(found.ends_commit);
  change.set_drops_keyspace(found.drops_keyspace);
  const Mutation& mutation = found.mutation;
  v1::Mutation& message = *change.mutable_mutation();
  SetKeyspaceId(found.keyspace_name, mutation.span.keyspace, *message.mutable_keyspace());
  SetOperation(mutation, message);
  const auto time = static_cast<std::uint64_t>(mutation.time.count());
  if (mutation.expiry == Mutation::Expiry::kAt) {
    message.set_expires_at_ms(time);
  } else if (mutation.expiry == Mutation::Expiry::kAfter) {
    message.set_expire_after_ms(time);
  } else if (mutation.kind != Mutation::Kind::kDelete) {
    message.set_never_expires(true);
  }
}

std::optional<RpcError> PlanChangesHere(const KeyService& service,
                                        const v1::ChangesRequest& request, ChangesPlan& plan) {
  if (std::optional<RpcError> error = PlanChanges(request, service.limits, plan)) {
    return error;
  }
  if (!IsFromThisCluster(service, request)) {
    return ChangesLost("the revision is from another cluster");
  }
  return std::nullopt;
}

std::optional<RpcError> ReadChangePage(const KeyService& service, const StoreView& view,
                                       const ChangeQuery& query, v1::ChangesResponse& response) {
  const Result<ChangePage> page = ReadChanges(view, query, [&response](const FoundChange& found) {
    SetChange(found, *response.add_changes());
  });
  if (!page) {
    return RpcErrorOf(page.error());
  }
  if (page->loss != ChangePage::Loss::kNone) {
    return ChangesLost(DescribeLoss(page->loss, query.after));
  }
  SetPageEnd(service, *page, response);
  return std::nullopt;
}

// The page does not count towards the limit of the results. It fits into the room that the limit of
// a message leaves for framing.
void AddChangesToRead(DatabaseService& service, const StoreView& view,
                      const v1::ChangesRequest& request, const ChangesPlan& plan,
                      v1::ReadResponse& response) {
  constexpr std::size_t kPageBytesMax = std::size_t{64} << 10;
  if (IsFromThisCluster(service, request) && !service.keyspaces.Verify(view, plan.keyspaces)) {
    ChangeQuery query = plan.query;
    query.bytes_max = kPageBytesMax;
    v1::ChangesResponse& changes = *response.mutable_changes();
    bool fits = true;
    const Result<ChangePage> page = ReadChanges(view, query, [&](const FoundChange& found) {
      const Span& span = found.mutation.span;
      fits =
          fits && span.start.size() + span.end.value_or("").size() + found.mutation.value.size() <=
                      kPageBytesMax;
      if (fits) {
        SetChange(found, *changes.add_changes());
      }
    });
    if (fits && page && page->loss == ChangePage::Loss::kNone) {
      SetPageEnd(service, *page, changes);
    } else {
      response.clear_changes();
    }
  }
  SetClockBounds(service.replica, view, response);
}

bool AddNoChangesToRead(DatabaseService& service, const StoreView& view,
                        const v1::ChangesRequest& request, const ChangesPlan& plan,
                        v1::ReadResponse& response) {
  if (!IsFromThisCluster(service, request) || !HasNoNewChanges(view, plan.query) ||
      !service.keyspaces.VerifyInMemory(view, plan.keyspaces)) {
    return false;
  }
  SetPageEnd(service, {.revision = view.revision()}, *response.mutable_changes());
  SetClockBounds(service.replica, view, response);
  return true;
}

}  // namespace firn::server
