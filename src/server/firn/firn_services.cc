// SPDX-License-Identifier: Apache-2.0
#include "server/firn/firn_services.h"

#include <string>
#include <string_view>

#include "base/printable.h"
#include "server/member/replica_failure.h"
#include "server/member/rpc_error.h"

namespace firn::server {
namespace {

RpcError DenialOf(const GuardedMethod& method, const std::string& user, Access::Denial denial) {
  if (denial == Access::Denial::kNobody &&
      method.name == std::string_view(kAddMemberPath).substr(1)) {
    return {.code = RpcCode::kUnauthenticated,
            .text =
                "users are enabled: join with a peer certificate (--peer-tls-certificate) or a "
                "root token (--join-token-file)"};
  }
  if (denial == Access::Denial::kNobody && !user.empty()) {
    return {.code = RpcCode::kUnauthenticated,
            .text = "users are enabled, and the client certificate's common name \"" +
                    Printable(user) +
                    "\" is not a user: add it with `firn user add`, or pass a token as `--token`"};
  }
  if (denial == Access::Denial::kNobody) {
    return {.code = RpcCode::kUnauthenticated,
            .text =
                "users are enabled: get a token with `firn etcd token` and pass it as `--token` or "
                "metadata `token`, or use a client certificate"};
  }
  if (denial == Access::Denial::kBadToken || denial == Access::Denial::kOldRevision) {
    return {.code = RpcCode::kUnauthenticated,
            .text = "the token is not valid: get a new one with `firn etcd token`"};
  }
  return {.code = RpcCode::kPermissionDenied,
          .text = "permission denied: " + std::string(method.name) + " needs " +
                  std::string(method.rule.needs) + ", which user \"" + user + "\" does not have"};
}

RpcStatus StatusOfDenial(const GuardedMethod& method, const Access& access, Access::Denial denial) {
  return StatusOf(DenialOf(method, access.user(), denial));
}

RpcStatus StatusOfFailedRead(CommandStatus status, const Replica& replica) {
  return StatusOfFailure(status, RequestKind::kRead, replica);
}

}  // namespace

FirnServices::FirnServices(ServiceContext& context, const NodeFacts& facts)
    : guard_(context.GuardSetup(), {.status_of_denial = StatusOfDenial,
                                    .status_of_failed_read = StatusOfFailedRead,
                                    .is_checked_by_every_release = false}),
      pins_(context.clock,
            {.count_max = context.limits.scans_max, .idle_max = context.limits.scan_idle_max}),
      backups_(context.clock, {.count_max = context.limits.backups_max,
                               .idle_max = context.limits.backup_idle_max}),
      kv_{.replica = context.replica,
          .limits = context.limits,
          .availability = context.availability,
          .level = context.level,
          .workers = context.workers,
          .streams = context.streams,
          .pins = pins_},
      storage_{.replica = context.replica,
               .limits = context.limits,
               .availability = context.availability,
               .workers = context.workers,
               .maintenance = context.maintenance,
               .copying = context.copying,
               .measuring = context.measuring,
               .load = context.measured.counts.load(),
               .backups = backups_,
               .timings = context.measured.timings,
               .past = context.measured.latency_window},
      cluster_{.replica = context.replica,
               .limits = context.limits,
               .availability = context.availability,
               .workers = context.workers,
               .status_watch = context.status_watch,
               .level = context.level,
               .proofs = context.proofs,
               .peers = context.peers,
               .clock = context.clock,
               .facts = facts},
      table_({.guard = guard_, .counts = context.measured.counts, .limits = context.limits}) {
  table_.Add(Methods(), kv_, storage_, cluster_);
}

FirnServices::~FirnServices() = default;

void FirnServices::Sweep() {
  pins_.Sweep();
  backups_.Sweep();
  storage_.load.Tick();
}

}  // namespace firn::server
