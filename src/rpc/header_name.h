// SPDX-License-Identifier: Apache-2.0
//
// The request headers that the transport acts on. It looks each name up once.
#pragma once

#include <cstdint>
#include <string_view>

namespace firn::rpc {

enum class HeaderName : std::uint8_t {
  kMethod,
  kScheme,
  kPath,
  kAuthority,
  kTe,
  kContentType,
  kContentLength,
  kUserAgent,
  kGrpcEncoding,
  kGrpcAcceptEncoding,
  kGrpcTimeout,
  kConnectionSpecific,  // HTTP/2 forbids these.
  kOther,
};

HeaderName FindHeaderName(std::string_view name);

}  // namespace firn::rpc
