// SPDX-License-Identifier: Apache-2.0
#include "base/random.h"

#include <sys/random.h>
#include <unistd.h>

#include <cerrno>

#include "base/check.h"

namespace firn {

std::uint64_t EntropySeed() {
  std::uint64_t seed = 0;
  const int result = ::getentropy(&seed, sizeof seed);
  FIRN_CHECK(result == 0, errno);
  return seed;
}

}  // namespace firn
