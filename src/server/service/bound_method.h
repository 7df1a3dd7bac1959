// SPDX-License-Identifier: Apache-2.0
//
// A row of the method table, bound to the objects that serve it on this node. It is constant and
// outlives its calls. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "rpc/field_count.h"
#include "rpc/server_call.h"
#include "server/access/access_guard.h"
#include "server/service/call_counts.h"
#include "server/service/method.h"
#include "server/service/outbox.h"

namespace firn::server {

class IncomingCall;

// Sees each stream before its handler exists. Returns false if it has ended the outbox.
using StreamFilter = std::function<bool(const IncomingCall&, const std::shared_ptr<Outbox>&)>;

struct BoundMethod {
  Method row;
  void* service;  // Of the type that the row's handler names.
  GuardedMethod guarded{row.name(), row.rule};
  const AccessGuard* guard = nullptr;   // Null if the method is open to everybody.
  CallCounts* counts = nullptr;         // Null for health checks and reflection, as is `metrics`.
  rpc::CallMetrics* metrics = nullptr;  // Shared by gRPC and JSON calls.
  rpc::ListLimit list_limit{};
  StreamFilter stream_filter{};  // Optional.

  // See Credentials::is_trusted.
  bool needs_check(bool is_trusted) const {
    return guard != nullptr && (guard->is_on() || !is_trusted);
  }
  // See AccessGuard::revision.
  std::uint64_t auth_revision() const { return guard == nullptr ? 0 : guard->revision(); }

  // See AccessGuard::AdmitLargeMessage. A method that needs no login takes no large message.
  void AdmitLargeMessage(const Credentials& credentials, bool is_admitted,
                         const std::function<void(const rpc::RpcStatus&)>& then) const {
    if (guard == nullptr) {
      return then(rpc::AnonymousMessageTooLarge());
    }
    guard->AdmitLargeMessage(
        {.method = guarded, .credentials = credentials, .is_admitted = is_admitted}, then);
  }
};

}  // namespace firn::server
