// SPDX-License-Identifier: Apache-2.0
//
// KVService (proto/firn/v1/kv.proto): writes, point reads, scans and estimates.
#pragma once

#include <span>

#include "server/firn/key_service.h"
#include "server/firn/page_token.h"
#include "server/firn/scan_pins.h"
#include "server/service/method.h"
#include "server/service/stream_watch.h"

namespace firn::server {

struct KvService : KeyService {
  static std::span<const Method> Methods();

  StreamWatch& streams;  // The streaming scans of both APIs.
  ScanPins& pins;
  const PageTokenSeal seal{};
};

}  // namespace firn::server
