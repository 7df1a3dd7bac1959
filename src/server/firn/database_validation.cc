// SPDX-License-Identifier: Apache-2.0
#include "server/firn/database_validation.h"

#include <algorithm>
#include <cstddef>
#include <forward_list>
#include <map>
#include <string>
#include <utility>

#include "base/no_wait_hold.h"
#include "limits/limit.h"
#include "replica/state/database_writer.h"
#include "replica/types/commit_list.h"
#include "rpc/deferred_list.h"

namespace firn::server {
namespace {

static_assert(static_cast<int>(Compression::kDense) + 1 == v1::KeyspaceOptions::COMPRESSION_DENSE);

void SetMutationExpiry(const v1::Mutation& message, RequestChecker& checker, Mutation& mutation) {
  if (message.has_expire_after_ms()) {
    checker.Require(message.expire_after_ms() != 0, "expire_after_ms is 0: use never_expires");
    mutation.expiry = Mutation::Expiry::kAfter;
    mutation.time = MillisecondsOf(message.expire_after_ms());
  } else if (message.has_expires_at_ms()) {
    checker.Require(message.expires_at_ms() != 0, "expires_at_ms is 0: use never_expires");
    checker.Require(message.has_put(), "only a put takes expires_at_ms: use expire_after_ms");
    mutation.expiry = Mutation::Expiry::kAt;
    mutation.time = MillisecondsOf(message.expires_at_ms());
  } else if (message.has_never_expires()) {
    checker.Require(message.never_expires(), "never_expires is false: leave it unset");
    mutation.expiry = Mutation::Expiry::kNever;
  }
}

Mutation CheckMutation(const v1::Mutation& message, std::size_t value_bytes_max,
                       RequestChecker& checker, std::forward_list<std::string>& owned) {
  Mutation mutation{.kind = Mutation::Kind::kDelete, .span = checker.CheckSpan(message, owned)};
  if (message.has_add()) {
    mutation.kind = Mutation::Kind::kAdd;
    mutation.add_mode =
        message.add().return_sum() ? Mutation::AddMode::kReturnsSum : Mutation::AddMode::kChecked;
    mutation.value = owned.emplace_front(std::to_string(message.add().delta()));
  } else if (message.has_put() || message.has_append()) {
    mutation.kind = message.has_put() ? Mutation::Kind::kPut : Mutation::Kind::kAppend;
    mutation.value = message.has_put() ? message.put().value() : message.append().value();
  } else {
    return mutation;
  }
  if (const auto refusal = CheckValue(mutation.value, {.value_bytes_max = value_bytes_max})) {
    checker.Refuse(refusal->text, refusal->cause);
  }
  SetMutationExpiry(message, checker, mutation);
  return mutation;
}

CommitWork WorkOf(const v1::Mutation& mutation) {
  return {.appends = mutation.has_append() ? 1U : 0U,
          .range_deletes = mutation.has_delete_range() ? 1U : 0U,
          .sums = mutation.add().return_sum() ? 1U : 0U};
}

RpcError TooManyInCommit(std::uint64_t count_max, const char* items) {
  return OverLimit(Limit::kOperations, "the commit exceeds the limit of " +
                                           std::to_string(count_max) + items + "; split it");
}

std::optional<RpcError> CheckWork(const CommitWork& work) {
  if (work.is_within_limits()) [[likely]] {
    return std::nullopt;
  }
  if (work.checked_keys > kCheckedKeysMax) {
    return OverLimit(Limit::kCheckedKeys,
                     "the commit checks more than " + std::to_string(kCheckedKeysMax) +
                         " keys; read fewer, or use a snapshot if the transaction writes nothing");
  }
  if (work.sums > kCommitSumsMax) {
    return TooManyInCommit(kCommitSumsMax, " adds with return_sum");
  }
  return work.appends > kCommitAppendsMax
             ? TooManyInCommit(kCommitAppendsMax, " appends")
             : TooManyInCommit(kCommitRangeDeletesMax, " range deletes");
}

std::optional<RpcError> CheckCommitCounts(const v1::CommitRequest& request, std::size_t mutations,
                                          const Limits& limits) {
  const auto refuse = [](std::size_t count_max, const std::string& advice) {
    return OverLimit(Limit::kOperations, "the commit exceeds the limit of " +
                                             std::to_string(count_max) +
                                             " mutations or released snapshots" + advice);
  };
  if (mutations > WriteOperationsMax(limits)) {
    return refuse(WriteOperationsMax(limits), AdviceForOperations(limits));
  }
  if (std::cmp_greater(request.release_snapshots_size(), limits.batch_operations_max)) {
    return refuse(limits.batch_operations_max, "; split it");
  }
  return CheckWork(CommitWork::Of(request));
}

// Like Put, a commit can write the largest value under the longest key.
std::size_t CommitBytesMax(std::size_t mutations, const Limits& limits) {
  const std::size_t single =
      limits.value_bytes_max + 2 * (limits.key_bytes_max + kKeyspaceNameBytesMax);
  return std::max(limits.batch_bytes_max, mutations == 1 ? single : 0);
}

// Checks and encodes the mutations of a deferred list, one at a time.
class DeferredMutations {
 public:
  // Stops at the checker's first error. The checker then points into this object.
  void AddAll(rpc::DeferredElements& list, std::size_t value_bytes_max, RequestChecker& checker) {
    for (v1::Mutation message; !checker.error() && list.Next(message); ++count_) {
      checker.SetPlace("mutation", count_);
      if (!list.are_fields_known()) {
        checker.CheckFieldsAreKnown(message);
      }
      KeepKeyspace(message.keyspace(), checker);
      std::forward_list<std::string> owned;
      PutMutation(bytes_, CheckMutation(message, value_bytes_max, checker, owned));
      work_ = work_.Plus(WorkOf(message));
      has_add_ = has_add_ || message.has_add();
      if (const std::optional<RpcError> excess =
              keyspaces_.size() > DatabaseWriter::kKeyspacesMax
                  ? TooManyInCommit(DatabaseWriter::kKeyspacesMax, " keyspaces")
                  : CheckWork(work_)) {
        checker.Refuse(excess->text, excess->cause);
      }
    }
  }
  EncodedMutations encoded() const { return {.count = count_, .bytes = bytes_}; }
  bool has_add() const { return has_add_; }

 private:
  // The checker keeps a view of the first name that it sees for a number.
  void KeepKeyspace(const v1::KeyspaceId& id, RequestChecker& checker) {
    if (id.number() != kDefaultKeyspace && !keyspaces_.contains(id.number())) {
      checker.CheckKeyspace(keyspaces_.emplace(id.number(), id).first->second);
    }
  }

  std::string bytes_;
  std::uint64_t count_ = 0;
  CommitWork work_;
  bool has_add_ = false;
  std::map<std::uint32_t, v1::KeyspaceId> keyspaces_;
};

void PlanHold(const v1::ReadRequest& request, RequestChecker& checker, ReadPlan& plan) {
  constexpr std::uint32_t kDefaultTimeoutMs = 1'000;
  constexpr std::uint32_t kTimeoutMsMax = 5'000;
  const v1::Hold& hold = request.hold();
  checker.Require(hold.id() != 0, "the hold's id is 0: choose a random one");
  checker.Require(hold.id() != kNoWaitHoldId,
                  "the hold's id has all bits set: choose a random one");
  checker.Require(hold.timeout_ms() <= kTimeoutMsMax,
                  "the hold's timeout exceeds 5000 ms: renew the hold instead");
  checker.Require(
      hold.spans().empty() || (!request.has_snapshot() && !request.consistency().has_stale()),
      "a hold with spans needs a linearizable read of the current state");
  plan.hold.id = hold.id();
  plan.hold.timeout =
      MillisecondsOf(hold.timeout_ms() == 0 ? kDefaultTimeoutMs : hold.timeout_ms());
  for (const v1::Span& span : hold.spans()) {
    checker.SetPlace("held span", plan.hold.spans.size());
    plan.hold.spans.push_back(checker.CheckSpan(span, plan.ends));
  }
  plan.hold_keyspaces = checker.TakeKeyspaces();
}

void CheckChanges(const v1::ChangesRequest& request, const Limits& limits, RequestChecker& checker,
                  ChangesPlan& plan) {
  checker.Require(request.has_span() || request.all_keyspaces(),
                  "no scope: set span or all_keyspaces");
  plan.query = {.after = request.after_revision(),
                .keyspace_name = request.span().keyspace().name(),
                .count_max = request.limit() == 0 ? SIZE_MAX : request.limit(),
                .bytes_max = limits.page_bytes_max,
                .accepts_recent = request.accept_recent()};
  if (request.has_span()) {
    plan.query.span = checker.CheckSpan(request.span(), plan.ends);
  }
  plan.keyspaces = checker.TakeKeyspaces();
}

void PlanChangesOfRead(const v1::ReadRequest& request, const Limits& limits,
                       RequestChecker& checker, ReadPlan& plan) {
  checker.Require(!request.has_snapshot() && !request.consistency().has_stale(),
                  "changes need a linearizable read of the current state");
  checker.Require(request.changes().limit() == 0 && request.changes().wait_ms() == 0,
                  "the changes of a read accept neither limit nor wait_ms: use Changes");
  plan.changes = std::make_unique<ChangesPlan>();
  CheckChanges(request.changes(), limits, checker, *plan.changes);
}

}  // namespace

CommitWork CommitWork::Of(const v1::CommitRequest& request) {
  CommitWork work;
  for (const v1::ReadSet& reads : request.read_sets()) {
    for (const v1::ReadSet::Check& check : reads.checks()) {
      work.checked_keys += std::clamp<std::uint64_t>(check.count(), 1, kCheckedKeysMax + 1);
    }
  }
  for (const v1::Mutation& mutation : request.mutations()) {
    work = work.Plus(WorkOf(mutation));
  }
  return work;
}

WriteOrError Validate(const v1::CommitRequest& request, const Limits& limits,
                      std::uint64_t cluster_id, bool may_have_unknown_fields, CommitPlace place) {
  rpc::DeferredElements list(request);
  const std::size_t count = static_cast<std::size_t>(request.mutations_size()) + list.Count();
  if (auto error = CheckCommitCounts(request, count, limits)) {
    return *std::move(error);
  }
  RequestChecker checker(request, limits, may_have_unknown_fields);
  const bool omits_retries = request.retries_case() == v1::CommitRequest::RETRIES_NOT_SET;
  if (place == CommitPlace::kInExchange) {
    checker.Require(omits_retries,
                    "the commit sets request_id or may_apply_twice: set the Exchange's request_id");
  } else {
    checker.Require(
        request.request_id().session() != 0 || request.may_apply_twice() ||
            (omits_retries && count == 0),
        "the commit needs a request_id with a session from OpenSession, or may_apply_twice");
  }
  std::forward_list<std::string> owned;
  CommitCommand commit{
      .hold = request.hold_id(),
      .value_bytes_max = std::min(limits.value_bytes_max, kValueBytesMax - kExpiryBytes)};
  for (std::size_t index = 0; const v1::ReadSet& reads : request.read_sets()) {
    const v1::ReadPoint& point = reads.point();
    checker.SetPlace("read set", index++);
    checker.Require(reads.has_point(), "no point: pass the one that Read returned");
    commit.read_time = std::max(commit.read_time, point.cluster_id() == cluster_id
                                                      ? MillisecondsOf(point.time_ms())
                                                      : UnixTime::max());
    for (const v1::ReadSet::Check& check : reads.checks()) {
      commit.checks.push_back(
          {checker.CheckSpan(check.span(), owned), check.count(), point.revision()});
    }
  }
  commit.mutations.reserve(static_cast<std::size_t>(request.mutations_size()));
  for (const v1::Mutation& mutation : request.mutations()) {
    checker.SetPlace("mutation", commit.mutations.size());
    commit.mutations.push_back(CheckMutation(mutation, commit.value_bytes_max, checker, owned));
  }
  DeferredMutations deferred;
  if (!list.empty()) {
    deferred.AddAll(list, commit.value_bytes_max, checker);
  }
  if (list.is_malformed()) {
    return MalformedElement(request);
  }
  if (checker.error()) {
    return *checker.error();
  }
  commit.keyspaces = checker.TakeKeyspaces();
  ValidatedWrite write{
      .kind = Command::Kind::kCommit,
      .operations = deferred.encoded().count == 0 ? Encode(commit)
                                                  : Encode(SplitCommit{commit, deferred.encoded()}),
      .has_add = deferred.has_add() ||
                 std::ranges::count(commit.mutations, Mutation::Kind::kAdd, &Mutation::kind) > 0};
  if (const std::size_t bytes_max = CommitBytesMax(count, limits);
      write.operations.size() > bytes_max) {
    return OverLimit(Limit::kWriteSize, "commit of " + std::to_string(write.operations.size()) +
                                            " bytes exceeds the limit of " +
                                            std::to_string(bytes_max) + kAdviceForBytes);
  }
  return WithRequestId(request.request_id(), std::move(write));
}

std::optional<RpcError> CheckExpiryTimes(const v1::CommitRequest& request, UnixTime now,
                                         const std::function<UnixTime()>& time_ahead) {
  constexpr std::chrono::seconds kFarAhead{2};
  UnixTime latest_past{0};
  rpc::VisitElements(request, request.mutations(), [&](const v1::Mutation& mutation) {
    if (const UnixTime time = MillisecondsOf(mutation.expires_at_ms());
        mutation.has_put() && time <= now) {
      latest_past = std::max(latest_past, time);
    }
    return true;
  });
  const UnixTime ahead = latest_past == UnixTime{0} ? UnixTime{0} : time_ahead();
  if (ahead < kFarAhead || latest_past <= now - ahead) {
    return std::nullopt;
  }
  return RefusedInThisState(rpc::Cause::kInvalidRequest,
                            "expires_at_ms " + std::to_string(latest_past.count()) +
                                " has passed by the cluster's clock, which may be " +
                                std::to_string(ahead.count()) +
                                " ms ahead; use expire_after_ms, or synchronize the clocks");
}

WriteOrError Validate(const v1::KeyspaceRequest& request, const Limits& limits) {
  using enum KeyspaceCommand::Kind;
  RequestChecker checker(request, limits);
  std::optional<KeyspaceCommand> command;
  if (request.has_open()) {
    const v1::KeyspaceRequest::Open& open = request.open();
    checker.Require(!open.name().empty(), "the keyspace's name is empty: use at least one byte");
    checker.CheckName(open.name());
    command = {.kind = open.create_if_missing() ? kCreate : kSetOptions,
               .name = open.name(),
               .options = OptionsOf(open.options())};
  } else if (request.has_drop()) {
    checker.CheckKeyspace(request.drop());
    checker.Require(!request.drop().name().empty(),
                    "the default keyspace cannot be dropped: delete its range");
    command = {.kind = kDrop, .name = request.drop().name(), .number = request.drop().number()};
  } else if (request.has_configure()) {
    const v1::DatabaseOptions& options = request.configure();
    command = {.kind = options.has_keep_changes_for_ms() ? kKeepChanges : kKeepChangesAtLeast,
               .keep_changes_for = MillisecondsOf(
                   std::max(options.keep_changes_for_ms(), options.keep_changes_at_least_ms()))};
  } else {
    checker.Require(request.has_list(), "no action: set open, list, drop or configure");
    checker.CheckName(request.list().after_name());
  }
  if (checker.error()) {
    return *checker.error();
  }
  return WithRequestId(request.request_id(), {.kind = Command::Kind::kKeyspace,
                                              .operations = command ? Encode(*command) : ""});
}

std::optional<RpcError> CheckExchange(const v1::ExchangeRequest& request,
                                      bool may_have_unknown_fields) {
  if (std::cmp_greater(std::max(request.reads_size(), request.commits_size()), kListedCommitsMax)) {
    return OverLimit(Limit::kOperations, "the call exceeds the limit of " +
                                             std::to_string(kListedCommitsMax) +
                                             " reads or commits; split it");
  }
  const v1::RequestId& id = request.has_fence() ? request.fence() : request.request_id();
  const Limits no_limits;
  RequestChecker checker(id, no_limits, may_have_unknown_fields);
  if (may_have_unknown_fields) {
    checker.CheckOwnFieldsAreKnown(request);
  }
  const auto writes = [](const v1::CommitRequest& commit) { return !commit.mutations().empty(); };
  checker.Require(
      id.session() != 0 ||
          (!request.has_fence() && std::ranges::none_of(request.commits(), writes)),
      "mutations need a request_id, and it or a fence needs a session from OpenSession");
  checker.Require(!request.has_fence() || request.commits().empty(),
                  "a call with a fence has commits: send those with a request_id");
  return checker.error();
}

std::optional<RpcError> PlanRead(const v1::ReadRequest& request, const Limits& limits,
                                 ReadPlan& plan, bool may_have_unknown_fields) {
  plan = {};
  RequestChecker checker(request, limits, may_have_unknown_fields);
  if (request.has_changes()) {
    PlanChangesOfRead(request, limits, checker, plan);
  }
  if (request.has_hold()) {
    PlanHold(request, checker, plan);
  }
  plan.spans.reserve(static_cast<std::size_t>(request.queries_size()));
  for (const v1::Query& query : request.queries()) {
    checker.SetPlace("query", plan.spans.size());
    plan.spans.push_back(checker.CheckSpan(query.span(), plan.ends));
  }
  plan.keyspaces = checker.TakeKeyspaces();
  return checker.error();
}

std::optional<RpcError> PlanChanges(const v1::ChangesRequest& request, const Limits& limits,
                                    ChangesPlan& plan) {
  RequestChecker checker(request, limits);
  CheckChanges(request, limits, checker, plan);
  return checker.error();
}

KeyspaceOptions OptionsOf(const v1::KeyspaceOptions& message) {
  KeyspaceOptions options;
  if (message.compression() > v1::KeyspaceOptions::COMPRESSION_UNSPECIFIED) {
    options.compression = static_cast<Compression>(message.compression() - 1);
  }
  if (message.has_expire_after_ms()) {
    options.expire_after = MillisecondsOf(message.expire_after_ms());
  }
  return options;
}

void SetKeyspaceInfo(std::string_view name, const KeyspaceRow& row, v1::KeyspaceInfo& message) {
  SetKeyspaceId(name, row.number, *message.mutable_id());
  v1::KeyspaceOptions& options = *message.mutable_options();
  options.set_expire_after_ms(static_cast<std::uint64_t>(row.expire_after_ms));
  if (row.compression) {
    options.set_compression(
        static_cast<v1::KeyspaceOptions::Compression>(static_cast<int>(*row.compression) + 1));
  }
}

}  // namespace firn::server
