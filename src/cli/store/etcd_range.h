// SPDX-License-Identifier: Apache-2.0
//
// Writes a span of keys as the range of a request to etcd's API.
#pragma once

#include <string>

#include "cli/store/store.h"

namespace firn::cli {

// One zero byte is etcd's first key, and also its open end. Requires !keys.is_empty().
template <typename Request>
void SetEtcdRange(Request& request, const KeySpan& keys) {
  request.set_key(keys.start.empty() ? std::string(1, '\0') : keys.start);
  if (keys.end != std::string(1, '\0')) {
    request.set_range_end(keys.end.empty() ? std::string(1, '\0') : keys.end);
  } else {  // The span holds only the empty key, which etcd does not have.
    request.set_key("\1");
    request.set_range_end("\1");
  }
}

}  // namespace firn::cli
