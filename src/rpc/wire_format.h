// SPDX-License-Identifier: Apache-2.0
//
// How gRPC encodes messages, timeouts and metadata in HTTP/2.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/rpc_encoding.h"
#include "rpc/rpc_status.h"

namespace firn::rpc {

enum class MessageEncoding : std::uint8_t { kIdentity, kGzip, kDeflate, kUnsupported };
MessageEncoding ParseMessageEncoding(std::string_view name);

std::string Gzip(std::string_view message);
// Decodes gzip or deflate. Stops with kResourceExhausted once the output exceeds `bytes_max`.
RpcStatus Inflate(std::string_view compressed, std::size_t bytes_max, std::string& out);

// Parses a grpc-timeout such as "250m". Returns nothing if it is malformed or longer than a year.
std::optional<std::chrono::nanoseconds> ParseTimeout(std::string_view text);

// Returns the headers that end a call.
MetadataList EncodeTrailers(const RpcStatus& status);

}  // namespace firn::rpc
