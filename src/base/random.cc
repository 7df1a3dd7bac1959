// SPDX-License-Identifier: Apache-2.0
#include "base/random.h"

#include <sys/random.h>

#include <cerrno>

#include "base/check.h"

namespace firn {

std::uint64_t EntropySeed() {
  std::uint64_t seed = 0;
  ssize_t got = -1;
  do {  // A signal may interrupt the wait for entropy just after boot.
    got = getrandom(&seed, sizeof seed, 0);
  } while (got < 0 && errno == EINTR);
  FIRN_CHECK(got == static_cast<ssize_t>(sizeof seed), got);
  return seed;
}

}  // namespace firn
