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

EtcdServices::EtcdServices(ServiceContext& context, const Setup& setup)
    : replica_(context.replica),
      guard_(context.GuardSetup(), kEtcdDialect),
      node_({.replica = context.replica,
             .limits = context.limits,
             .availability = context.availability,
             .level = context.level,
             .workers = context.workers,
             .clock = context.clock,
             .measurements = context.measured.timings.replica.etcd}),
      ids_(setup.seed),
      open_streams_(context.clock),
      passwords_(context.scheduler, context.clock, setup.password_threads),
      kv_{.node = node_,
          .replica = context.replica,
          .limits = context.limits,
          .availability = context.availability,
          .workers = context.workers,
          .streams = context.streams},
      watch_{.node = node_, .replica = context.replica, .hub = setup.hub},
      lease_{.node = node_,
             .replica = context.replica,
             .availability = context.availability,
             .workers = context.workers,
             .status_watch = context.status_watch,
             .clock = context.clock,
             .ids = ids_},
      cluster_{.node = node_,
               .replica = context.replica,
               .workers = context.workers,
               .status_watch = context.status_watch,
               .level = context.level,
               .peers = context.peers,
               .change_at_leader = setup.change_at_leader},
      maintenance_{.node = node_,
                   .replica = context.replica,
                   .limits = context.limits,
                   .workers = context.workers,
                   .copying = context.copying,
                   .status_watch = context.status_watch,
                   .level = context.level,
                   .streams = context.streams},
      auth_{.node = node_,
            .replica = context.replica,
            .workers = context.workers,
            .level = context.level,
            .access = context.access,
            .access_log = context.measured.access_log,
            .passwords = passwords_,
            .throttle = LoginThrottle(context.clock)},
      lock_{.node = node_,
            .replica = context.replica,
            .availability = context.availability,
            .workers = context.workers,
            .status_watch = context.status_watch,
            .hub = setup.hub,
            .ids = ids_},
      import_{.node = node_},
      table_({.guard = guard_,
              .counts = context.measured.counts,
              .limits = context.limits,
              .stream_filter = std::bind_front(&EtcdServices::AdmitStream, this)}),
      metrics_{.node = node_,
               .replica = context.replica,
               .peers = context.peers,
               .limits = context.limits,
               .measurements = context.measured.timings.replica.etcd,
               .hub = setup.hub,
               .methods = table_,
               .directory = context.directory} {
  table_.Add(Methods(), kv_, watch_, lease_, cluster_, maintenance_, auth_, lock_, import_);
}

EtcdServices::~EtcdServices() = default;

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
