// SPDX-License-Identifier: Apache-2.0
//
// A hold may delay a write, but not until the key that the write would renew has expired
// (docs/internals/invariants.md I-E28 and I-R48). So whatever waits for a hold has its keys looked
// up at intervals, and stops waiting once one of them is about to expire. The holder loses little:
// if it has read that key, the expiry would make it conflict anyway.
//
// The stored expiry decides, and not the lifetime in the write. A write without a lifetime also
// keeps its key alive, and a busy key with a long lifetime must not starve transactions.
#pragma once

#include <chrono>

#include "db/read/read_trace.h"
#include "firn/result.h"
#include "format/expiry.h"

namespace firn {

inline constexpr std::chrono::milliseconds kExpiryCheckInterval{50};
// Leaves time for the next check, and for the write to get its place in the log.
inline constexpr std::chrono::milliseconds kExpiryMargin{500};

// A key that cannot be read counts too, because only a transaction's progress depends on a hold.
inline bool IsAboutToExpire(const Result<TracedRead>& read, UnixTime now) {
  return !read || (read->value && read->trace.expires != UnixTime{0} &&
                   read->trace.expires <= now + kExpiryMargin);
}

}  // namespace firn
