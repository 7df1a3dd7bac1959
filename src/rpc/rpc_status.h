// SPDX-License-Identifier: Apache-2.0
//
// The outcome of a call, as gRPC defines it.
#pragma once

#include <string>

#include "base/rpc_code.h"

namespace firn::rpc {

struct RpcStatus {
  RpcCode code = RpcCode::kOk;
  std::string message{};
  MetadataList trailers{};

  bool ok() const { return code == RpcCode::kOk; }
};

}  // namespace firn::rpc
