// SPDX-License-Identifier: Apache-2.0
//
// Expiring entries (kPutWithExpiry). The value starts with the expiry time in milliseconds since
// 1970, as eight little-endian bytes. That is a time of the database (base/elapsed_time.h), or of
// its cluster. From then on only earlier snapshots see the entry, and compactions may drop it.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "firn/limits.h"

namespace firn {

inline constexpr std::size_t kExpiryBytes = 8;

// Milliseconds since 1970.
using UnixTime = std::chrono::milliseconds;

// A time before 1970 has passed too, but would be stored as the far future.
inline UnixTime UnixTimeOf(std::chrono::system_clock::time_point time) {
  return std::max(UnixTime{0}, std::chrono::duration_cast<UnixTime>(time.time_since_epoch()));
}

// Saturates at the clock's maximum.
inline std::chrono::system_clock::time_point TimePointOf(UnixTime time) {
  using System = std::chrono::system_clock;
  const auto last = std::chrono::duration_cast<UnixTime>(System::duration::max());
  return System::time_point(std::min(time, last));
}

// Returns now + lifetime. Saturates at 1970, and at the maximum, which never expires.
inline UnixTime EndAfter(UnixTime now, std::chrono::milliseconds lifetime) {
  return lifetime > UnixTime::max() - now ? UnixTime::max() : now + std::max(lifetime, -now);
}

// Converts between a database's time and the wall clock. The far future, which includes a stored
// time that reads as negative, stays what it is. No time becomes 0, which often stands for none.
inline UnixTime Shifted(UnixTime time, std::chrono::milliseconds offset) {
  return offset == UnixTime{0} || time < UnixTime{0} || time == UnixTime::max()
             ? time
             : std::max(EndAfter(time, offset), UnixTime{1});
}

inline std::string WithExpiry(UnixTime expires, std::string_view value) {
  std::string stored;
  stored.reserve(kExpiryBytes + value.size());
  PutLittle(stored, static_cast<std::uint64_t>(expires.count()));
  stored.append(value);
  return stored;
}

// These take the stored value of a kPutWithExpiry.
inline UnixTime ExpiryOf(std::string_view stored) {
  return UnixTime(LoadLittle<std::uint64_t>(stored.data()));
}
inline bool IsExpired(std::string_view stored, UnixTime now) {
  return stored.size() < kExpiryBytes ||
         LoadLittle<std::uint64_t>(stored.data()) <= static_cast<std::uint64_t>(now.count());
}
inline std::string_view WithoutExpiry(std::string_view stored) {
  return stored.substr(kExpiryBytes);
}

// Finds the time at which half of a table's bytes have expired, which makes it worth compacting.
// Remaining lifetimes are rounded up by at most a quarter, so that entries that expire at about the
// same time are dropped by one compaction.
class ExpiryCensus {
 public:
  explicit ExpiryCensus(UnixTime now) : now_(now) {}

  void Add(UnixTime expires, std::uint64_t bytes) {
    const auto remaining = static_cast<std::uint64_t>((std::max(expires, now_) - now_).count());
    const auto shift = static_cast<unsigned>(std::bit_width(remaining >> 3));
    Bucket& bucket = buckets_[4 * shift + (remaining >> shift)];
    bucket.bytes += bytes;
    bucket.latest = std::max({bucket.latest, expires, UnixTime(1)});
  }

  // Returns 0 if less than half ever expires.
  UnixTime HalfExpiredAt(std::uint64_t table_bytes) const {
    std::uint64_t expired = 0;
    for (const Bucket& bucket : buckets_) {
      expired += bucket.bytes;
      if (expired * 2 >= table_bytes) {
        return bucket.latest;
      }
    }
    return UnixTime{0};
  }

 private:
  struct Bucket {
    std::uint64_t bytes = 0;
    UnixTime latest{0};
  };

  const UnixTime now_;
  std::array<Bucket, 256> buckets_{};
};

}  // namespace firn
