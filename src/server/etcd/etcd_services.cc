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
    .status_of_store_error = [](const Error& error) { return EtcdStatusOf(error); }};

}  // namespace

EtcdServices::EtcdServices(ApiRuntime& runtime, const Setup& setup)
    : replica_(runtime.replica),
      guard_(runtime.GuardSetup(), kEtcdDialect),
      node_({.replica = runtime.replica,
             .limits = runtime.limits,
             .availability = runtime.availability,
             .workers = runtime.workers,
             .clock = runtime.clock,
             .measurements = runtime.measured.timings.replica.etcd}),
      ids_(setup.seed),
      open_streams_(runtime.clock),
      passwords_(runtime.scheduler, runtime.clock, setup.password_threads),
      kv_{.node = node_,
          .replica = runtime.replica,
          .limits = runtime.limits,
          .availability = runtime.availability,
          .workers = runtime.workers,
          .streams = runtime.streams},
      watch_{.node = node_, .replica = runtime.replica, .hub = setup.hub},
      lease_{.node = node_,
             .replica = runtime.replica,
             .availability = runtime.availability,
             .workers = runtime.workers,
             .status_watch = runtime.status_watch,
             .clock = runtime.clock,
             .ids = ids_},
      cluster_{.node = node_,
               .replica = runtime.replica,
               .workers = runtime.workers,
               .status_watch = runtime.status_watch,
               .peers = runtime.peers,
               .change_at_leader = setup.change_at_leader},
      maintenance_{.node = node_,
                   .replica = runtime.replica,
                   .limits = runtime.limits,
                   .workers = runtime.workers,
                   .copying = runtime.copying,
                   .status_watch = runtime.status_watch,
                   .streams = runtime.streams,
                   .registry = runtime.snapshots,
                   .key_mark = runtime.key_mark},
      auth_{.node = node_,
            .replica = runtime.replica,
            .workers = runtime.workers,
            .access = runtime.access,
            .access_log = runtime.measured.access_log,
            .passwords = passwords_,
            .throttle = LoginThrottle(runtime.clock)},
      lock_{.node = node_,
            .replica = runtime.replica,
            .availability = runtime.availability,
            .workers = runtime.workers,
            .status_watch = runtime.status_watch,
            .hub = setup.hub,
            .ids = ids_},
      import_{.node = node_, .replica = runtime.replica},
      table_({.guard = guard_,
              .counts = runtime.measured.counts,
              .limits = runtime.limits,
              .stream_filter = std::bind_front(&EtcdServices::AdmitStream, this)}),
      metrics_{.node = node_,
               .replica = runtime.replica,
               .peers = runtime.peers,
               .limits = runtime.limits,
               .measurements = runtime.measured.timings.replica.etcd,
               .hub = setup.hub,
               .methods = table_,
               .directory = runtime.directory} {
  table_.Add(Methods(), kv_, watch_, lease_, cluster_, maintenance_, auth_, lock_, import_);
}

EtcdServices::~EtcdServices() = default;

rpc::MethodMap EtcdServices::LoginMethods() const {
  rpc::MethodMap methods;
  table_.AddTo(methods);
  std::erase_if(methods, [](const auto& method) {
    return method.first != "/etcdserverpb.Auth/Authenticate";
  });
  return methods;
}

bool EtcdServices::AdmitStream(const IncomingCall& call, const std::shared_ptr<Outbox>& outbox) {
  const bool needs_leader = call.Metadata("hasleader") == "true";
  if (needs_leader && replica_.etcd().leader.value == 0 && open_streams_.has_had_leader()) {
    outbox->End(kErrNoLeader);
    return false;
  }
  const std::string_view path = call.method().row.path;
  const bool awaits_writes = path.starts_with("/etcdserverpb.Watch/") ||
                             path.starts_with("/v3lockpb.") || path.starts_with("/v3electionpb.");
  open_streams_.Add(outbox, needs_leader, awaits_writes);
  return true;
}

}  // namespace firn::server
