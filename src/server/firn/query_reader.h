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
#include "server/firn/read_encoder.h"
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
};

std::optional<RpcError> ReadQueries(const QuerySetup& setup, ReadEncoder& response);

// Whether the queries are cheap enough for the call's loop. The functions below require that.
bool AreFewKeys(const v1::ReadRequest& request, std::span<const Span> spans);
void AddQueryKeys(const v1::ReadRequest& request, std::span<const Span> spans, CachedReads& reads);
// Like ReadQueries, for keys that have been read. They come first in `reads`. Returns false if
// ReadQueries must decide about a limit.
bool EncodeQueries(const v1::ReadRequest& request, const CachedReads& reads,
                   const ReadLimits& limits, ReadEncoder& response);

}  // namespace firn::server
