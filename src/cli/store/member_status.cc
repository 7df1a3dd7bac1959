// SPDX-License-Identifier: Apache-2.0
#include "cli/store/member_status.h"

namespace firn::cli {

namespace {

bool AwaitsCluster(const v1::GetStatusResponse& status) {
  return status.node_id() == 0 && !status.failure().empty();
}

}  // namespace

client::Reply<v1::GetStatusResponse> AskMemberStatus(const ClientContext& context,
                                                     const client::CallOptions& options,
                                                     std::string* answered_by) {
  std::string asked;
  auto first = context.client->Call(v1::GetStatusRequest(), options, &asked);
  if (answered_by != nullptr) {
    *answered_by = asked;
  }
  if (!first || !AwaitsCluster(*first)) {
    return first;
  }
  for (const std::string& endpoint : context.client_options.endpoints) {
    if (!options.endpoint.empty() || endpoint == asked) {
      continue;
    }
    auto other = context.client->Call(
        v1::GetStatusRequest(), {.timeout = kStatusTimeout, .endpoint = endpoint}, answered_by);
    if (other && !AwaitsCluster(*other)) {
      return other;
    }
  }
  return client::Failure{client::FailureKind::kUnavailable, asked + ": " + first->failure()};
}

client::Reply<Done> LogInForStatus(const ClientContext& context,
                                   std::chrono::milliseconds timeout) {
  if (!context.client_options.log_in) {
    return Done{};
  }
  const auto reply = context.client->Call(v1::GetStorageStatsRequest(), {.timeout = timeout});
  if (!reply && reply.error().kind != client::FailureKind::kUnavailable) {
    return reply.error();
  }
  return Done{};
}

}  // namespace firn::cli
