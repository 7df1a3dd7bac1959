// SPDX-License-Identifier: Apache-2.0
#include "server/firn/snapshot_reads.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/engine.h"
#include "server/firn/request_range.h"
#include "server/firn/write_validation.h"

namespace firn::server {

RpcError TooManyKeys(const Limits& limits) {
  return InvalidRequest("the request exceeds the limit of " +
                        std::to_string(limits.batch_operations_max) + " keys; split it");
}

std::optional<RpcError> CheckRead(const v1::MultiGetRequest& request, const Limits& limits) {
  if (static_cast<std::size_t>(request.keys_size()) > limits.batch_operations_max) {
    return TooManyKeys(limits);
  }
  for (int i = 0; i < request.keys_size(); ++i) {
    if (auto error = CheckKey(request.keys(i), limits)) {
      error->text = "key " + std::to_string(i) + ": " + error->text;
      return error;
    }
  }
  return std::nullopt;
}

std::optional<RpcError> CheckRead(const v1::EstimateRequest& request, const Limits& limits) {
  return CheckBoundSizes(request, limits.key_bytes_max + 1, "range");
}

std::optional<RpcError> ReadAt(const PinnedState& state, const v1::MultiGetRequest& request,
                               const Limits& limits, v1::MultiGetResponse& response) {
  const std::vector<std::string_view> keys(request.keys().begin(), request.keys().end());
  const std::vector sequences(keys.size(), SequenceNumber{state.snapshot.sequence()});
  auto values = state.engine->MultiGetAt(keys, sequences, limits.batch_bytes_max);
  if (!values) {
    return RpcErrorOf(values.error());
  }
  if (values->size() < keys.size()) {
    return InvalidRequest("the values exceed the limit of " +
                          std::to_string(limits.batch_bytes_max) + " bytes, and only the first " +
                          std::to_string(values->size()) + " of " + std::to_string(keys.size()) +
                          " fit; split the request");
  }
  for (std::optional<std::string>& value : *values) {
    v1::MultiGetResponse::Result& result = *response.add_results();
    if (value) {
      result.set_found(true);
      result.set_value(*std::move(value));
    }
  }
  return std::nullopt;
}

std::optional<RpcError> ReadAt(const PinnedState& state, const v1::EstimateRequest& request,
                               const Limits&, v1::EstimateResponse& response) {
  const RequestRange range(request.start(), request.end());
  if (range.is_empty()) {
    return std::nullopt;
  }
  ScanOptions bounds;
  bounds.lower = range.lower;
  bounds.upper = range.upper;
  const Result<RangeEstimate> estimate = state.engine->Estimate(bounds);
  if (!estimate) {
    return RpcErrorOf(estimate.error());
  }
  response.set_bytes(estimate->bytes);
  response.set_keys(estimate->entries);
  return std::nullopt;
}

}  // namespace firn::server
