// SPDX-License-Identifier: Apache-2.0
//
// A prefix is part of a key, so only those who may read all of its keys may see it.
#pragma once

#include <string_view>

#include "db/read/scan_bounds.h"
#include "server/access/access.h"

namespace firn::server {

inline bool MayReadPrefix(const Access& access, std::string_view prefix) {
  const ScanBounds bounds = BoundsOf({.prefix = std::string(prefix)}).value();
  const etcd::KeyInterval keys{.key = prefix.empty() ? etcd::kOpenEnd : prefix,
                               .end = bounds.upper ? *bounds.upper : etcd::kOpenEnd};
  return access.May(etcd::Permission::Kind::kRead, keys) == Access::Denial::kNone;
}

}  // namespace firn::server
