// SPDX-License-Identifier: Apache-2.0
//
// gRPC's status codes and metadata, shared by the server and the client library.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace firn::rpc {

// The numbers go on the wire.
enum class RpcCode : std::uint8_t {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};

// Names are in lower case. If a name ends in "-bin", the transport encodes its value in base64.
using MetadataList = std::vector<std::pair<std::string, std::string>>;

}  // namespace firn::rpc
