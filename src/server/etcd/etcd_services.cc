// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/etcd_services.h"

#include <memory>

#include "server/etcd/etcd_error.h"
#include "server/service/incoming_call.h"

namespace firn::server {
namespace {

// etcd's clients match on these exact errors.
constexpr AccessGuard::Dialect kEtcdDialect{
    .status_of_denial = [](const GuardedMethod&, const Access&,
                           Access::Denial denial) { return StatusOf(denial); },
    .status_of_failed_read = [](CommandStatus status,
                                const Replica&) { return EtcdStatusOf(status); },
    .is_checked_by_every_release = true};

}  // namespace

EtcdServices::EtcdServices(const Setup& setup)
    : replica_(setup.replica),
      guard_(setup.guard, kEtcdDialect),
      node_({.replica = setup.replica,
             .limits = setup.limits,
             .availability = setup.availability,
             .level = setup.level,
             .workers = setup.workers,
             .clock = setup.clock,
             .measurements = setup.measurements}),
      ids_(setup.seed),
      open_streams_(setup.clock),
      kv_{.node = node_,
          .replica = setup.replica,
          .limits = setup.limits,
          .availability = setup.availability,
          .workers = setup.workers,
          .streams = setup.streams},
      watch_{.node = node_, .replica = setup.replica, .hub = setup.hub},
      lease_{.node = node_,
             .replica = setup.replica,
             .availability = setup.availability,
             .workers = setup.workers,
             .status_watch = setup.status_watch,
             .clock = setup.clock,
             .ids = ids_},
      cluster_{.node = node_,
               .replica = setup.replica,
               .workers = setup.workers,
               .status_watch = setup.status_watch,
               .level = setup.level,
               .peers = setup.peers,
               .change_at_leader = setup.change_at_leader},
      maintenance_{.node = node_,
                   .replica = setup.replica,
                   .limits = setup.limits,
                   .workers = setup.workers,
                   .copying = setup.copying,
                   .status_watch = setup.status_watch,
                   .level = setup.level,
                   .streams = setup.streams},
      auth_{.node = node_,
            .replica = setup.replica,
            .workers = setup.workers,
            .level = setup.level,
            .access = setup.guard.control,
            .access_log = setup.guard.log,
            .passwords = setup.passwords,
            .throttle = LoginThrottle(setup.clock)},
      lock_{.node = node_,
            .replica = setup.replica,
            .availability = setup.availability,
            .workers = setup.workers,
            .status_watch = setup.status_watch,
            .hub = setup.hub,
            .ids = ids_},
      import_{.node = node_},
      table_({.guard = guard_,
              .counts = setup.counts,
              .limits = setup.limits,
              .stream_filter = std::bind_front(&EtcdServices::AdmitStream, this)}),
      metrics_{.node = node_,
               .replica = setup.replica,
               .peers = setup.peers,
               .limits = setup.limits,
               .measurements = setup.measurements,
               .hub = setup.hub,
               .methods = table_,
               .directory = setup.directory} {
  table_.Add(Methods(), kv_, watch_, lease_, cluster_, maintenance_, auth_, lock_, import_);
}

bool EtcdServices::AdmitStream(const IncomingCall& call, const std::shared_ptr<Outbox>& outbox) {
  const bool needs_leader = call.Metadata("hasleader") == "true";
  if (needs_leader && replica_.etcd().leader.value == 0 && open_streams_.has_had_leader()) {
    outbox->End(kErrNoLeader);
    return false;
  }
  open_streams_.Add(outbox, needs_leader);
  return true;
}

}  // namespace firn::server
