// SPDX-License-Identifier: Apache-2.0
#include "server/firn/exchange_commits.h"

#include <algorithm>
#include <utility>

#include "replica/types/commit_list.h"
#include "server/firn/commit_call.h"
#include "server/firn/database_validation.h"
#include "server/firn/wire_fields.h"

namespace firn::server {
namespace {

bool IsApplied(const Outcome& outcome) { return outcome.code == Outcome::Code::kApplied; }

RpcError NoCommitApplied() {
  RpcError error = *RpcErrorOf(Outcome{.code = Outcome::Code::kNotRun});
  error.text = "no commit with this request ID was applied or will be; use a new one";
  return error;
}

}  // namespace

// A fence reads from no cluster, so it conflicts.
void ExchangeCommits::Start() {
  refusals_.clear();
  Submit(service_, call_,
         request_.has_fence()
             ? WithRequestId(request_.fence(),
                             {.kind = Command::Kind::kCommit,
                              .operations = Encode(CommitCommand{.read_time = UnixTime::max()})})
             : WithRequestId(request_.request_id(), PrepareAll()),
         request_.has_fence());
}

// The local roles may be outdated. Then the log rejects the whole command, and the call restarts.
std::optional<ValidatedWrite> ExchangeCommits::Prepare(std::size_t index) {
  const v1::CommitRequest& commit = request_.commits(static_cast<int>(index));
  if (const Access::Denial denial = MayCommit(call_.access(), commit);
      denial != Access::Denial::kNone) {
    refusals_.emplace(index, denial);
    return std::nullopt;
  }
  WriteOrError write = PrepareCommit(service_, call_, commit, CommitPlace::kInExchange);
  if (auto* error = std::get_if<RpcError>(&write)) {
    refusals_.emplace(index, std::move(*error));
    return std::nullopt;
  }
  return std::get<ValidatedWrite>(std::move(write));
}

// A list takes as long to apply as one commit of its size, so it has the same limits.
ValidatedWrite ExchangeCommits::PrepareAll() {
  ValidatedWrite list{.kind = Command::Kind::kCommitList};
  CommitWork work;
  for (std::size_t index = 0; const v1::CommitRequest& commit : request_.commits()) {
    std::optional<ValidatedWrite> write = Prepare(index++);
    if (write && request_.commits_size() == 1) {
      return *std::move(write);
    }
    const CommitWork with_it = work.Plus(CommitWork::Of(commit));
    const bool is_listed =
        write && with_it.is_within_limits() &&
        list.operations.size() + write->operations.size() <= service_.limits.batch_bytes_max;
    work = is_listed ? with_it : work;
    list.has_add = list.has_add || (is_listed && write->has_add);
    AppendListedCommit(list.operations, is_listed ? write->operations : std::string_view());
  }
  return list;
}

void ExchangeCommits::OnOutcome(CallContext& call, const Outcome& outcome) {
  if (outcome.code == Outcome::Code::kUnknownSession || outcome.code == Outcome::Code::kForgotten) {
    return Reject(*RpcErrorOf(outcome));
  }
  const Result<std::vector<Outcome>> outcomes = OutcomesOfCommits(outcome);
  if (!outcomes) {
    return Reject(RpcErrorOf(outcomes.error()));
  }
  // A fence has come first, this is one, or the client has used the ID for other commits.
  if (std::cmp_not_equal(outcomes->size(), request_.commits_size())) {
    if (std::ranges::none_of(*outcomes, IsApplied)) {
      return Reject(NoCommitApplied());
    }
    if (!request_.has_fence()) {
      return Reject(*RpcErrorOf(Outcome{.code = Outcome::Code::kListed}));
    }
  }
  using wire::Nested;
  using wire::Varint;
  for (std::size_t index = 0; index < outcomes->size(); ++index) {
    const Outcome& own = (*outcomes)[index];
    const rpc::RpcStatus status = StatusOfCommit(index, own);
    codes_.push_back(status.code);
    if (status.ok()) {
      AppendField(call.encoded_fields(),
                  Nested<2>(Varint<1>{index},
                            Nested<2>(Varint<1>{own.revision}, wire::Bytes<2>{own.details})));
    } else {
      v1::Failure failure = FailureOf(status);
      const bool has_id = request_.has_fence() || request_.request_id().session() != 0;
      failure.mutable_detail()->set_effect(has_id ? v1::EFFECT_NEVER_APPLIED
                                                  : v1::EFFECT_NOT_APPLIED);
      AppendField(call.encoded_fields(), Nested<2>(Varint<1>{index}, wire::Object<3>{failure}));
    }
  }
  call.End({});
}

// This attempt's refusal only explains an outcome, and never replaces one.
rpc::RpcStatus ExchangeCommits::StatusOfCommit(std::size_t index, const Outcome& outcome) {
  const auto refusal = refusals_.find(index);
  if (outcome.code != Outcome::Code::kNotRun || refusal == refusals_.end()) {
    const std::optional<RpcError> error = CountCommitOutcome(service_, outcome);
    return error ? StatusOf(*error) : rpc::RpcStatus{};
  }
  if (const auto* error = std::get_if<RpcError>(&refusal->second)) {
    return StatusOf(*error);
  }
  const BoundMethod& commit = *service_.commit_method;
  return commit.guard
      ->Refuse(commit.guarded, call_.GetCredentials(), call_.access(),
               std::get<Access::Denial>(refusal->second))
      .status;
}

}  // namespace firn::server
