// SPDX-License-Identifier: Apache-2.0
//
// The methods that a Connection calls, and the parts of a CallSpec that its calls share.
#pragma once

#include <string>
#include <utility>

#include "client/calls/fence.h"
#include "client/calls/retry_loop.h"

namespace firn::client {

inline constexpr MethodInfo kReadMethod{.path = "/firn.v1.DatabaseService/Read"};
inline constexpr MethodInfo kChangesMethod{.path = "/firn.v1.DatabaseService/Changes",
                                           .is_paged = true};
inline constexpr MethodInfo kFollowMethod{
    .path = "/firn.v1.DatabaseService/Follow", .is_local = true, .is_paged = true};
inline constexpr MethodInfo kKeyspaceMethod{.path = "/firn.v1.DatabaseService/Keyspace"};
inline constexpr MethodInfo kStatusMethod{.path = kStatusPath, .is_public = true};
inline constexpr MethodInfo kLoginMethod{.path = "/etcdserverpb.Auth/Authenticate",
                                         .is_public = true};

constexpr MethodInfo AsWrite(MethodInfo method) {
  method.retry = RetryPolicy::kWithRequestId;
  return method;
}

// Describes a call without a request id.
inline CallSpec SpecOf(const MethodInfo& method, std::string request, CallOptions options = {}) {
  return {.method = method,
          .encode = [request = std::move(request)](const RequestTag&) { return request; },
          .options = std::move(options)};
}

// Describes a call that reads or writes current data at any member, except for its request.
inline CallSpec CurrentDataSpec(const MethodInfo& method) {
  return {.method = method,
          .encode = nullptr,
          .waits_for_holds = true,
          .ends_at_drain = true,
          .uses_current_data = true};
}

// A CallSpec::review that ends a call once enough attempts have found no working node. Elections
// and overload do not count. A timeout restarts the count, because that node may only be slow.
struct GiveUpAfter {
  void operator()(const Attempt& attempt, Diagnosis& diagnosis) {
    const Reason reason = attempt.detail.reason;
    if (IsTimeout(attempt)) {
      failures = 0;
    } else if (diagnosis.remedy == Remedy::kTryNextNode && reason != Reason::kNoLeader &&
               reason != Reason::kNotLeader && ++failures == limit) {
      diagnosis.remedy = Remedy::kGiveUp;
    }
  }

  int limit = 3;  // The first may only reveal that an idle connection was closed.
  int failures = 0;
};

}  // namespace firn::client
