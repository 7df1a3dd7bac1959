// SPDX-License-Identifier: Apache-2.0
#include "server/process_limits.h"

#include <sys/resource.h>

#include <cstddef>

#include "base/check.h"

namespace firn::server {

std::size_t DescriptorLimit() {
  rlimit limit{};
  FIRN_CHECK(::getrlimit(RLIMIT_NOFILE, &limit) == 0);
  return static_cast<std::size_t>(limit.rlim_cur);
}

std::size_t RaiseDescriptorLimit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return 0;
  }
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return static_cast<std::size_t>(before);
  }
  return static_cast<std::size_t>(limit.rlim_cur);
}

}  // namespace firn::server
