// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <google/protobuf/message_lite.h>

#include "rpc/wire_format.h"

namespace firn::server {

inline Rope Encode(const google::protobuf::MessageLite& message) {
  return Rope(message.SerializeAsString());
}

}  // namespace firn::server
