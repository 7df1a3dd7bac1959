// SPDX-License-Identifier: Apache-2.0
//
// Entries that end by themselves: kPutWithExpiry. Their values begin with the moment, in
// milliseconds since 1970, eight bytes little-endian. From then on nobody sees them, snapshots
// included, and merges drop them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"

namespace firn {

inline constexpr std::size_t kExpiryBytes = 8;

// Milliseconds since 1970.
using UnixTime = std::chrono::milliseconds;

// The end of what is written now and lives so long. What ends after all time never does.
inline UnixTime EndAfter(UnixTime now, std::chrono::milliseconds lifetime) {
  return lifetime > UnixTime::max() - now ? UnixTime::max() : now + lifetime;
}

inline std::string WithExpiry(UnixTime expires, std::string_view value) {
  std::string stored;
  stored.reserve(kExpiryBytes + value.size());
  PutLittle(stored, static_cast<std::uint64_t>(expires.count()));
  stored.append(value);
  return stored;
}

// All of the value of a kPutWithExpiry.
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

// When half of what a table holds is over: then it is worth writing again. What is over already
// when it is written has to stay, and does not count.
class ExpiryCensus {
 public:
  explicit ExpiryCensus(UnixTime now) : now_(now) {}

  void Add(UnixTime expires) {
    if (expires > now_ || now_.count() == 0) {
      ++count_;
      latest_ = std::max(latest_, expires);
    }
  }
  // Of so many entries, or never: 0.
  UnixTime HalfIsOver(std::uint64_t entries) const {
    return count_ > 0 && 2 * count_ >= entries ? latest_ : UnixTime{0};
  }

 private:
  const UnixTime now_;
  std::uint64_t count_ = 0;
  UnixTime latest_{0};
};

}  // namespace firn
