// SPDX-License-Identifier: Apache-2.0
#include "server/firn/firn_services.h"

#include <string>
#include <string_view>

#include "base/printable.h"
#include "server/member/rpc_error.h"
#include "server/member/status_queries.h"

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

FirnServices::FirnServices(const Setup& setup)
    : guard_(setup.guard, {.status_of_denial = StatusOfDenial,
                           .status_of_failed_read = StatusOfFailedRead,
                           .is_checked_by_every_release = false}),
      pins_(setup.clock,
            {.count_max = setup.limits.scans_max, .idle_max = setup.limits.scan_idle_max}),
      backups_(setup.clock,
               {.count_max = setup.limits.backups_max, .idle_max = setup.limits.backup_idle_max}),
      kv_{.replica = setup.replica,
          .limits = setup.limits,
          .availability = setup.availability,
          .level = setup.level,
          .workers = setup.workers,
          .streams = setup.streams,
          .pins = pins_},
      storage_{.replica = setup.replica,
               .limits = setup.limits,
               .availability = setup.availability,
               .workers = setup.workers,
               .maintenance = setup.maintenance,
               .copying = setup.copying,
               .measuring = setup.measuring,
               .load = setup.counts.load(),
               .backups = backups_,
               .timings = setup.timings,
               .past = setup.past},
      cluster_{.replica = setup.replica,
               .limits = setup.limits,
               .availability = setup.availability,
               .workers = setup.workers,
               .status_watch = setup.status_watch,
               .level = setup.level,
               .proofs = setup.guard.proofs,
               .peers = setup.peers,
               .clock = setup.clock,
               .facts = setup.facts},
      table_({.guard = guard_, .counts = setup.counts, .limits = setup.limits}) {
  table_.Add(Methods(), kv_, storage_, cluster_);
}

void FirnServices::Sweep() {
  pins_.Sweep();
  backups_.Sweep();
  storage_.load.Tick();
}

}  // namespace firn::server
