// SPDX-License-Identifier: Apache-2.0
#include "rpc/header_name.h"

#include <array>
#include <cstring>
#include <utility>

namespace firn::rpc {

HeaderName FindHeaderName(std::string_view name) {
  using enum HeaderName;
  static constexpr auto kNames = std::to_array<std::pair<std::string_view, HeaderName>>({
      {":method", kMethod},
      {":scheme", kScheme},
      {":path", kPath},
      {":authority", kAuthority},
      {"te", kTe},
      {"content-type", kContentType},
      {"grpc-timeout", kGrpcTimeout},
      {"user-agent", kUserAgent},
      {"grpc-accept-encoding", kGrpcAcceptEncoding},
      {"grpc-encoding", kGrpcEncoding},
      {"content-length", kContentLength},
      {"connection", kConnectionSpecific},
      {"keep-alive", kConnectionSpecific},
      {"proxy-connection", kConnectionSpecific},
      {"transfer-encoding", kConnectionSpecific},
      {"upgrade", kConnectionSpecific},
  });
  // Unrolled, this compares the size and a word or two with constants.
#pragma GCC unroll 16
  for (const auto& [text, known] : kNames) {
    if (name.size() == text.size() && std::memcmp(name.data(), text.data(), text.size()) == 0) {
      return known;
    }
  }
  return kOther;
}

}  // namespace firn::rpc
