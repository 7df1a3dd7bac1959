// SPDX-License-Identifier: Apache-2.0
//
// MultiGet and Estimate, which each read the store once. CheckRead is a pure function over
// untrusted input. ReadAt requires a request that has passed it, and may block on disk I/O.
// Thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "db/read/cached_reads.h"
#include "firn/v1/kv.pb.h"
#include "replica/state/store_view.h"
#include "server/config/limits.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// The refusal of a MultiGet with more keys than a batch has operations.
RpcError TooManyKeys(const Limits& limits);

std::optional<RpcError> CheckRead(const v1::MultiGetRequest& request, const Limits& limits);
std::optional<RpcError> CheckRead(const v1::EstimateRequest& request, const Limits& limits);

struct ReadLimits {
  const Limits& configured;
  // See CallContext::Reserve. If it fails, ReadAt returns with an incomplete response.
  std::function<bool(std::size_t response_bytes)> reserve;
};

// Encodes the response. Stops reading once the values exceed the size of a batch. A single key
// always fits.
std::optional<RpcError> ReadAt(const StoreView& view, const v1::MultiGetRequest& request,
                               const ReadLimits& limits, std::string& response);
std::optional<RpcError> ReadAt(const StoreView& view, const v1::EstimateRequest& request,
                               const ReadLimits& limits, std::string& response);

// Like ReadAt, for keys that have been read. Returns false if ReadAt must decide about the limit.
bool EncodeMultiGet(const CachedReads& reads, const ReadLimits& limits, std::string& response);

}  // namespace firn::server
