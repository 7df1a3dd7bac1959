// SPDX-License-Identifier: Apache-2.0
#include "simulation/view_responses.h"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "replica/state/change_reader.h"
#include "simulation/database_context.h"

namespace firn::simulation {
namespace {

// Owns the bytes that a response refers to.
class ResponseBytes {
 public:
  std::string_view Keep(std::string_view bytes) { return texts_->emplace_back(bytes); }
  remote::ResponseBuffer buffer() const { return {texts_, &texts_->front()}; }

 private:
  const std::shared_ptr<std::deque<std::string>> texts_ =
      std::make_shared<std::deque<std::string>>(1);
};

Span ReplicaSpanOf(const remote::Span& span) {
  return {.is_range = !span.is_key, .start = span.lower, .end = span.upper};
}

std::uint64_t WireTime(UnixTime time) { return static_cast<std::uint64_t>(time.count()); }

Result<remote::QueryResult> AnswerQuery(const StoreView& view, const remote::Query& query,
                                        std::size_t rows_max, ResponseBytes& bytes) {
  FIRN_TRY_ASSIGN(const SeenSpan seen, ReadSpan(view, ReplicaSpanOf(query.span)));
  std::vector<std::pair<RowKey, SeenRow>> rows(seen.rows.begin(), seen.rows.end());
  if (query.is_reverse) {
    std::ranges::reverse(rows);
  }
  remote::QueryResult result;
  for (const auto& [key, row] : rows) {
    if (result.count == rows_max) {
      remote::Span& rest = result.rest.emplace();
      rest.lower = bytes.Keep(query.is_reverse ? query.span.lower : key.second);
      if (query.is_reverse || query.span.upper) {
        rest.upper = bytes.Keep(query.is_reverse ? key.second + '\0' : *query.span.upper);
      }
      break;
    }
    ++result.count;
    if (query.content != remote::Query::Content::kCount) {
      result.entries.push_back({bytes.Keep(key.second), bytes.Keep(row.value),
                                row.expires == kNoExpiry ? 0 : WireTime(row.expires)});
    }
  }
  return result;
}

remote::Mutation RemoteMutationOf(const Mutation& mutation, ResponseBytes& bytes) {
  using enum BatchEntry::Kind;
  remote::Mutation out{.key = bytes.Keep(mutation.span.start)};
  switch (mutation.kind) {
    case Mutation::Kind::kPut: out.kind = kPut; break;
    case Mutation::Kind::kDelete: out.kind = mutation.span.is_range ? kDeleteRange : kDelete; break;
    case Mutation::Kind::kAdd: out.kind = kAdd; break;
    case Mutation::Kind::kAppend: out.kind = kAppend; break;
  }
  if (out.kind == kAdd) {
    out.delta = std::stoll(std::string(mutation.value));
  } else {
    out.value = bytes.Keep(mutation.value);
  }
  if (mutation.span.end) {
    out.upper = bytes.Keep(*mutation.span.end);
  }
  out.expires_at_ms = mutation.expiry == Mutation::Expiry::kAt ? WireTime(mutation.time) : 0;
  out.expire_after_ms = mutation.expiry == Mutation::Expiry::kAfter ? WireTime(mutation.time) : 0;
  return out;
}

Mutation ReplicaMutationOf(const remote::Mutation& mutation, TransactionHistory& history) {
  using enum BatchEntry::Kind;
  Mutation out{
      .kind = mutation.kind == kPut      ? Mutation::Kind::kPut
              : mutation.kind == kAdd    ? Mutation::Kind::kAdd
              : mutation.kind == kAppend ? Mutation::Kind::kAppend
                                         : Mutation::Kind::kDelete,
      .span = {
          .is_range = mutation.kind == kDeleteRange, .start = mutation.key, .end = mutation.upper}};
  if (out.kind != Mutation::Kind::kDelete) {
    out.value =
        mutation.kind == kAdd ? history.Intern(std::to_string(mutation.delta)) : mutation.value;
  }
  out.add_mode = mutation.kind == kAdd ? Mutation::AddMode::kChecked : out.add_mode;
  out.time = UnixTime(std::max(mutation.expires_at_ms, mutation.expire_after_ms));
  if (out.time != UnixTime{0}) {
    out.expiry = mutation.expires_at_ms != 0 ? Mutation::Expiry::kAt : Mutation::Expiry::kAfter;
  }
  return out;
}

}  // namespace

Result<remote::ReadResponse> AnswerQueries(const StoreView& view,
                                           const remote::ReadRequest& request, Random& random) {
  ResponseBytes bytes;
  remote::ReadResponse response{.buffer = bytes.buffer()};
  for (const remote::Query& query : request.queries) {
    const std::size_t rows_max = random.OneIn(2)    ? 1 + random.Below(3)
                                 : query.limit != 0 ? query.limit
                                                    : SIZE_MAX;
    FIRN_TRY_ASSIGN(response.results.emplace_back(), AnswerQuery(view, query, rows_max, bytes));
  }
  return response;
}

Result<std::optional<remote::ChangePage>> ReadChangePage(const StoreView& view,
                                                         std::uint64_t cluster_id,
                                                         const remote::ChangePosition& after,
                                                         Random& random) {
  if (after.cluster_id != cluster_id) {
    return Error{ErrorCode::kNotFound, "the revision is from another cluster"};
  }
  const ChangeQuery query{.after = after.revision,
                          .span = ReplicaSpanOf(after.scope.value()),
                          .count_max = random.OneIn(3) ? 1 + random.Below(3) : SIZE_MAX,
                          .accepts_recent = after.accepts_recent};
  ResponseBytes bytes;
  remote::ChangePage page{.cluster_id = cluster_id, .buffer = bytes.buffer()};
  const auto add = [&](const FoundChange& found) {
    page.changes.push_back({found.revision, RemoteMutationOf(found.mutation, bytes),
                            WireTime(found.time), found.ends_commit, found.drops_keyspace});
  };
  FIRN_TRY_ASSIGN(const ChangePage end, ReadChanges(view, query, add));
  if (end.loss == ChangePage::Loss::kFuture) {
    return std::optional<remote::ChangePage>();
  }
  if (end.loss != ChangePage::Loss::kNone) {
    return Error{ErrorCode::kNotFound, "the changes are not kept"};
  }
  page.revision = end.revision;
  page.has_more = end.has_more;
  return std::optional(std::move(page));
}

CommitCommand CommandFor(const remote::CommitRequest& request, std::uint64_t cluster_id,
                         TransactionHistory& history) {
  CommitCommand commit;
  for (const remote::Check& check : request.checks) {
    commit.read_time =
        request.point.cluster_id == cluster_id ? UnixTime(request.point.time_ms) : UnixTime::max();
    commit.checks.push_back({ReplicaSpanOf(check.span), check.count, request.point.revision});
  }
  for (const remote::Mutation& mutation : request.mutations) {
    commit.mutations.push_back(ReplicaMutationOf(mutation, history));
  }
  return commit;
}

}  // namespace firn::simulation
