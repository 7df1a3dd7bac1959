// SPDX-License-Identifier: Apache-2.0
//
// The parts of the node that KVService and DatabaseService both use.
#pragma once

#include <optional>

#include "base/clock.h"
#include "env/owned_lane.h"
#include "replica/replica.h"
#include "server/config/limits.h"
#include "server/member/availability.h"
#include "server/member/snapshot_registry.h"
#include "server/service/call_context.h"

namespace firn::server {

class RelayPort;

struct KeyService {
  Replica& replica;
  const Limits& limits;
  const Availability& availability;
  OwnedLane& workers;
  const Clock& clock;
  RelayPort& relay;
  SnapshotRegistry& registry;
};

// The handler of a method whose state is a class. A restart calls Start on the same object.
template <typename Call, typename Service, typename Request, typename Response>
void StartCall(Service& service, CallContext& call, const Request& request, Response& response,
               std::optional<Call>& state) {
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  (state ? *state : state.emplace(service, call, request, response)).Start();
}

}  // namespace firn::server
