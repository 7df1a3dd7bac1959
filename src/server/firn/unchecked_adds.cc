// SPDX-License-Identifier: Apache-2.0
#include "server/firn/unchecked_adds.h"

#include <algorithm>
#include <forward_list>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/printable.h"
#include "db/version/local_read_scope.h"
#include "replica/state/checked_adds.h"
#include "replica/state/read_checks.h"
#include "replica/types/commit_list.h"

namespace firn::server {
namespace {

RpcError RefusalOfSum(std::uint64_t level) {
  constexpr std::uint64_t kRiseRetryMs = 100;
  return level < kBaseLevel
             ? Overloaded(rpc::Cause::kBusy, "the cluster level is about to rise", kRiseRetryMs)
             : RefusedInThisState(
                   rpc::Cause::kClusterLevelTooLow,
                   "an increment needs cluster level " + std::to_string(kClusterLevel) +
                       ", but the level is " + std::to_string(level) +
                       "; nothing was written: upgrade, start or remove the members in the way");
}

std::optional<RpcError> RefusalOf(const AddVerdict& verdict) {
  std::optional<RpcError> error =
      RpcErrorOf(Outcome{.code = verdict.code, .details = EncodeRefusedKey(verdict.key)});
  if (!error && std::ranges::any_of(verdict.adds, &CheckedAdd::was_padded)) {
    error =
        RefusedInThisState(rpc::Cause::kInvalidAdd,
                           "cannot add to key \"" + Printable(verdict.key, kRefusedKeyBytesMax) +
                               "\": its value has a + or white space, which needs cluster level " +
                               std::to_string(kClusterLevel) +
                               ": put the bare integer first, or upgrade every member");
  }
  return error;
}

bool HasStaleRead(std::vector<ReadCheck> checks, const Engine& engine) {
  std::forward_list<std::string> ends;
  for (ReadCheck& check : checks) {
    if (const Span key = check.span; !key.is_range) {
      const std::string& end = ends.emplace_front(std::string(key.start) + '\0');
      check.span = Span::Range(key.keyspace, key.start, end);
    }
  }
  return !HoldInStore(std::move(checks), engine, std::nullopt).value_or(true);
}

std::variant<std::string, RpcError> WithUncheckedAdds(std::string_view encoded,
                                                      const Replica& replica) {
  SplitCommit commit = SplitCheckedCommit(encoded);
  std::string mutations;
  bool asks_for_sum = false;
  commit.mutations.ForEach([&](Mutation mutation) {
    asks_for_sum |= std::exchange(mutation.add_mode, Mutation::AddMode::kUnchecked) ==
                    Mutation::AddMode::kReturnsSum;
    PutMutation(mutations, mutation);
  });
  if (asks_for_sum) {
    return RefusalOfSum(replica.cluster_level());
  }
  const auto engine = replica.engine();
  const auto read = [&engine](std::string_view key) { return engine->Get(key, {}); };
  const Result<AddVerdict> verdict =
      CheckAdds(commit.mutations, {.now = replica.ClusterNow(), .read = read});
  if (std::optional<RpcError> error = verdict ? RefusalOf(*verdict) : RpcErrorOf(verdict.error())) {
    if (!HasStaleRead(commit.head.checks, *engine)) {
      error->effect = rpc::Effect::kNotApplied;  // Only the log knows of earlier attempts.
      return *std::move(error);
    }
    commit.head.read_time = UnixTime::max();  // It must conflict, because a retry may not add.
  }
  commit.mutations.bytes = mutations;
  return Encode(commit);
}

}  // namespace

std::optional<RpcError> MakeAddsUnchecked(ValidatedWrite& write, const Replica& replica) {
  if (write.kind == Command::Kind::kCommit) {
    std::variant<std::string, RpcError> commit = WithUncheckedAdds(write.operations, replica);
    if (auto* error = std::get_if<RpcError>(&commit)) {
      return std::move(*error);
    }
    write.operations = std::get<std::string>(std::move(commit));
    return std::nullopt;
  }
  const LocalReadScope local;
  const std::vector<std::string_view> commits = DecodeCommitList(write.operations).value();
  std::string list;
  for (const std::string_view encoded : commits) {
    const auto commit = encoded.empty() ? std::string() : WithUncheckedAdds(encoded, replica);
    const auto* unchecked = std::get_if<std::string>(&commit);
    AppendListedCommit(list, unchecked != nullptr ? *unchecked : std::string_view());
  }
  write.operations = std::move(list);
  return std::nullopt;
}

}  // namespace firn::server
