// SPDX-License-Identifier: Apache-2.0
//
// Runs the queries of one Read against a view, within bounds on the response and on the work. The
// caller has verified the keyspaces.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>

#include "base/clock.h"
#include "firn/v1/database.pb.h"
#include "replica/state/store_view.h"
#include "server/firn/snapshot_reads.h"

namespace firn::server {

// Counts add nothing to the response, and deleted keys not even to a count.
inline constexpr std::uint64_t kReadKeysMax = 1'000'000;
inline constexpr std::chrono::seconds kReadTimeMax{10};
inline constexpr std::chrono::seconds kPartialReadTimeMax{1};

struct QuerySetup {
  const StoreView& view;
  const v1::ReadRequest& request;
  std::span<const Span> spans;  // One for each query.
  ReadLimits limits;
  const Clock& clock;
  std::uint64_t cluster_id = 0;
  bool stays_in_memory = false;  // Fails instead of waiting for the disk. Needs AreFewKeys.
};

// Whether the queries are cheap enough for the call's loop.
bool AreFewKeys(const v1::ReadRequest& request, std::span<const Span> spans);

// Fills in the results, the point and the read set.
std::optional<RpcError> ReadQueries(const QuerySetup& setup, v1::ReadResponse& response);

}  // namespace firn::server
