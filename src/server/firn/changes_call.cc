// SPDX-License-Identifier: Apache-2.0
#include "server/firn/changes_call.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace firn::server {
namespace {

// Bounds the time for which a member that lags can keep a follower waiting.
constexpr std::chrono::milliseconds kChangeWaitMax{30'000};

RpcError ChangesLost(const std::string& why) {
  return {.code = rpc::RpcCode::kNotFound,
          .cause = rpc::Cause::kChangesLost,
          .effect = rpc::Effect::kNotApplied,
          .reason = v1::ErrorDetail::CHANGES_LOST,
          .text = why + "; copy the keys from a snapshot, and continue at its revision"};
}

std::string DescribeLoss(ChangePage::Loss loss, std::uint64_t after) {
  const std::string revision = "revision " + std::to_string(after);
  return loss == ChangePage::Loss::kNotKept  ? "the database keeps no changes: set keep_changes_for"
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

}  // namespace

void ChangesCall::Start() {
  if (has_waited_) {
    return ReadCurrent({}, is_woken_by_change_);
  }
  if (const std::optional<RpcError> error = PlanChanges(request_, service_.limits, plan_)) {
    return call().End(StatusOf(*error));
  }
  if (request_.cluster_id() != 0 && request_.cluster_id() != service_.replica.identity().cluster) {
    return call().End(StatusOf(ChangesLost("the revision is from another cluster")));
  }
  ReadCurrent({}, call().is_fresh());
}

std::optional<RpcError> ChangesCall::Read(const StoreView& view) {
  const Result<ChangePage> page = ReadChanges(view, plan_.query, [this](const FoundChange& found) {
    SetChange(found, *response_.add_changes());
  });
  if (!page) {
    return RpcErrorOf(page.error());
  }
  if (page->loss != ChangePage::Loss::kNone) {
    return ChangesLost(DescribeLoss(page->loss, plan_.query.after));
  }
  response_.set_revision(page->revision);
  response_.set_cluster_id(service_.replica.identity().cluster);
  response_.set_has_more(page->has_more);
  call().Reserve(response_.ByteSizeLong());
  return response_.changes().empty() && !page->has_more
             ? service_.keyspaces.Verify(view, plan_.keyspaces)
             : std::nullopt;
}

void ChangesCall::Finish(const PinnedState&) {
  if (!response_.changes().empty() || response_.has_more() || request_.wait_ms() == 0 ||
      std::exchange(has_waited_, true)) {
    return call().End({});
  }
  const auto wake = [this](std::uint64_t revision, bool has_change) {
    plan_.query.after = revision;
    is_woken_by_change_ = has_change;
    call().Post([this] {
      service_.availability.is_open() ? Start()
                                      : call().End(StatusOf(service_.availability.WhyClosed()));
    });
  };
  const std::chrono::milliseconds wait =
      std::min(MillisecondsOf(request_.wait_ms()), kChangeWaitMax);
  if (const auto refusal = service_.polls.Park({.call = &call(),
                                                .span = plan_.query.span,
                                                .after = response_.revision(),
                                                .deadline = service_.clock.Now() + wait,
                                                .wake = wake})) {
    call().End(StatusOf(*refusal));
  }
}

}  // namespace firn::server
