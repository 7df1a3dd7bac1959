// SPDX-License-Identifier: Apache-2.0
#include "server/firn/snapshot_reads.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "limits/limit.h"
#include "server/firn/request_range.h"
#include "server/firn/wire_fields.h"
#include "server/firn/write_validation.h"

namespace firn::server {
namespace {

constexpr std::size_t kResultBytes = 48;  // Reserved besides the value.

void AppendKeyResult(std::optional<std::string_view> value, std::string& response) {
  using KeyResult = v1::MultiGetResponse::Result;
  AppendField(response, wire::Nested<v1::MultiGetResponse::kResultsFieldNumber>(
                            wire::Varint<KeyResult::kFoundFieldNumber>{value ? 1U : 0U},
                            wire::Bytes<KeyResult::kValueFieldNumber>{value.value_or("")}));
}

}  // namespace

RpcError TooManyKeys(const Limits& limits) {
  return InvalidRequest("the request exceeds the limit of " +
                            std::to_string(limits.batch_operations_max) + " keys; split it",
                        CauseOf(Limit::kOperations));
}

std::optional<RpcError> CheckRead(const v1::MultiGetRequest& request, const Limits& limits) {
  if (static_cast<std::size_t>(request.keys_size()) > limits.batch_operations_max) {
    NoteLimitReached(Limit::kOperations);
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

std::optional<RpcError> ReadAt(const StoreView& view, const v1::MultiGetRequest& request,
                               const ReadLimits& limits, std::string& response) {
  constexpr std::size_t kUnreservedBytes = std::size_t{1} << 20;
  const std::size_t bytes_max = limits.configured.batch_bytes_max;
  std::vector<Span> keys;
  keys.reserve(static_cast<std::size_t>(request.keys_size()));
  for (const std::string& key : request.keys()) {
    keys.push_back(Span::Key(kDefaultKeyspace, key));
  }
  std::size_t bytes = 0;
  std::size_t step = std::min(kUnreservedBytes, bytes_max);
  for (std::size_t done = 0; done < keys.size();) {
    auto values = view.MultiGet(std::span(keys).subspan(done), step);
    if (!values) {
      return RpcErrorOf(values.error());
    }
    for (const TracedRead& read : *values) {
      bytes += read.value ? read.value->size() : 0;
      if (bytes > bytes_max && done > 0) {
        return OverLimit(Limit::kResponseSize,
                         "the values exceed the limit of " + std::to_string(bytes_max) +
                             " bytes, and only the first " + std::to_string(done) + " of " +
                             std::to_string(keys.size()) + " fit; split the request");
      }
      ++done;
    }
    // The values so far predict the rest.
    const std::size_t rest =
        std::min(bytes * (keys.size() - done) / done, bytes_max - std::min(bytes, bytes_max));
    const std::size_t expected = bytes + rest + keys.size() * kResultBytes;
    if (!limits.reserve(expected)) {
      break;
    }
    response.reserve(expected);
    for (TracedRead& read : *values) {
      AppendKeyResult(std::exchange(read.value, std::nullopt), response);
    }
    step = rest + kUnreservedBytes;
  }
  return std::nullopt;
}

std::optional<RpcError> ReadAt(const StoreView& view, const v1::EstimateRequest& request,
                               const ReadLimits&, std::string& response) {
  const RequestRange range(request.start(), request.end());
  const Result<RangeEstimate> estimate =
      view.Estimate(Span::Range(kDefaultKeyspace, range.lower, range.upper));
  if (!estimate) {
    return RpcErrorOf(estimate.error());
  }
  AppendField(response, wire::Varint<v1::EstimateResponse::kBytesFieldNumber>{estimate->bytes});
  AppendField(response, wire::Varint<v1::EstimateResponse::kKeysFieldNumber>{estimate->entries});
  return std::nullopt;
}

bool EncodeMultiGet(const CachedReads& reads, const ReadLimits& limits, std::string& response) {
  if (reads.value_bytes() > limits.configured.batch_bytes_max) {
    return false;
  }
  if (const std::size_t bytes = reads.value_bytes() + reads.size() * kResultBytes;
      limits.reserve(bytes)) {
    response.reserve(bytes);
    for (std::size_t i = 0; i < reads.size(); ++i) {
      AppendKeyResult(reads[i].value, response);
    }
  }
  return true;
}

}  // namespace firn::server
