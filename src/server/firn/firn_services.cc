// SPDX-License-Identifier: Apache-2.0
#include "server/firn/firn_services.h"

#include <string>
#include <string_view>
#include <utility>

#include "base/printable.h"
#include "server/firn/token_owners.h"
#include "server/member/replica_failure.h"
#include "server/member/rpc_error.h"
#include "server/service/relay_port.h"

namespace firn::server {
namespace {

RpcError DenialOf(const GuardedMethod& method, const std::string& user, Access::Denial denial) {
  if (denial == Access::Denial::kStranger) {
    return {.code = rpc::RpcCode::kPermissionDenied,
            .cause = rpc::Cause::kPermissionDenied,
            .effect = rpc::Effect::kNotApplied,
            .text = kStrangerDenied};
  }
  if (denial == Access::Denial::kNobody &&
      method.name == std::string_view(kAddMemberPath).substr(1)) {
    return {.code = rpc::RpcCode::kUnauthenticated,
            .cause = rpc::Cause::kNoIdentity,
            .effect = rpc::Effect::kNotApplied,
            .text =
                "users are enabled: join with a peer certificate (--peer-tls-certificate) or a "
                "root token (--join-token-file)"};
  }
  if (denial == Access::Denial::kNobody && !user.empty()) {
    return {
        .code = rpc::RpcCode::kUnauthenticated,
        .cause = rpc::Cause::kNoIdentity,
        .effect = rpc::Effect::kNotApplied,
        .text = "users are enabled, and the client certificate's common name \"" + Printable(user) +
                "\" is not a user: add it with `firn user add`, or pass a token as `--token`"
                "; never add the name of a load balancer, whose clients would all get its rights"};
  }
  if (denial == Access::Denial::kNobody) {
    return {.code = rpc::RpcCode::kUnauthenticated,
            .cause = rpc::Cause::kNoIdentity,
            .effect = rpc::Effect::kNotApplied,
            .text =
                "users are enabled: get a token with `firn etcd token` and pass it as `--token` or "
                "metadata `token`, or use a client certificate"};
  }
  if (denial == Access::Denial::kBadToken || denial == Access::Denial::kOldRevision) {
    return {.code = rpc::RpcCode::kUnauthenticated,
            .cause = rpc::Cause::kInvalidToken,
            .effect = rpc::Effect::kNotApplied,
            .text = "the token is not valid: get a new one with `firn etcd token`"};
  }
  return {.code = rpc::RpcCode::kPermissionDenied,
          .cause = rpc::Cause::kPermissionDenied,
          .effect = rpc::Effect::kNotApplied,
          .text = "permission denied: " + std::string(method.name) + " needs " +
                  std::string(method.rule.needs) + ", which user \"" + Printable(user) +
                  "\" does not have"};
}

rpc::RpcStatus StatusOfDenial(const GuardedMethod& method, const Access& access,
                              Access::Denial denial) {
  return StatusOf(DenialOf(method, access.user(), denial));
}

rpc::RpcStatus StatusOfFailedRead(CommandStatus status, const Replica& replica) {
  return StatusOfFailure(status, RequestKind::kRead, replica);
}

rpc::RpcStatus StatusOfStoreError(const Error& error) { return StatusOf(RpcErrorOf(error)); }

}  // namespace

FirnServices::FirnServices(ApiRuntime& runtime, cluster::MembershipRunner& membership,
                           const NodeFacts& facts)
    : guard_(runtime.GuardSetup(), {.status_of_denial = StatusOfDenial,
                                    .status_of_failed_read = StatusOfFailedRead,
                                    .status_of_store_error = StatusOfStoreError}),
      pins_(runtime.clock, runtime.snapshots,
            {.count_max = runtime.limits.scans_max, .idle_max = runtime.limits.scan_idle_max}),
      backups_(runtime.clock, {.limit = Limit::kBackups,
                               .count_max = runtime.limits.backups_max,
                               .idle_max = runtime.limits.backup_idle_max}),
      kv_{{.replica = runtime.replica,
           .limits = runtime.limits,
           .availability = runtime.availability,
           .workers = runtime.workers,
           .clock = runtime.clock,
           .relay = runtime.relay,
           .registry = runtime.snapshots},
          runtime.streams,
          pins_},
      database_(kv_),
      storage_{.replica = runtime.replica,
               .limits = runtime.limits,
               .availability = runtime.availability,
               .workers = runtime.workers,
               .maintenance = runtime.maintenance,
               .copying = runtime.copying,
               .measuring = runtime.measuring,
               .load = runtime.measured.counts.load(),
               .backups = backups_,
               .timings = runtime.measured.timings,
               .past = runtime.measured.latency_window,
               .key_mark = runtime.key_mark,
               .registry = runtime.snapshots,
               .relay = runtime.relay},
      cluster_{.replica = runtime.replica,
               .limits = runtime.limits,
               .availability = runtime.availability,
               .workers = runtime.workers,
               .status_watch = runtime.status_watch,
               .proofs = runtime.proofs,
               .membership = membership,
               .clock = runtime.clock,
               .access = runtime.access,
               .facts = facts,
               .key_mark = runtime.key_mark},
      table_({.guard = guard_, .counts = runtime.measured.counts, .limits = runtime.limits}) {
  table_.Add(Methods(), kv_, storage_, cluster_, database_);
  database_.read_method = &table_.At(kReadPath);
  database_.commit_method = &table_.At(kCommitPath);
  std::vector<const BoundMethod*> relayed;
  for (const BoundMethod& method : table_.methods()) {
    if (IsRelayedMethod(method.row.path)) {
      relayed.push_back(&method);
    }
  }
  runtime.relay.Serve(std::move(relayed));
}

FirnServices::~FirnServices() = default;

void FirnServices::Sweep() {
  pins_.Sweep();
  database_.snapshots.Sweep();
  backups_.Sweep();
  storage_.load.Tick();
}

}  // namespace firn::server
