// SPDX-License-Identifier: Apache-2.0
//
// Entries, lookups and streamed values. The engine stores versions of keys: every write creates
// one, with a sequence number. A reader sees the newest version at or below its sequence; a
// tombstone means that the key is absent. Entries are always ordered by key ascending, then
// sequence descending, so the first entry found for a key is its newest.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/hash.h"
#include "base/strong_id.h"
#include "firn/limits.h"
#include "firn/result.h"

namespace firn {

// Stored in the log, tables and memtables. Never renumber. Reserved kinds are rejected by name
// until a release defines them.
enum class Kind : std::uint8_t {
  kDelete = 0,
  kPut = 1,
  kRangeDelete = 2,    // Log only. Deletes [key, value); see format/range_tombstone.h.
  kMerge = 3,          // Its value is an operand: format/operand.h.
  kPutWithExpiry = 4,  // See "Expiry" below.
  kReservedBlobReference = 5,
  kMergeWithTimes = 6,  // Log only. A kMerge with timestamps; older releases reject this kind.
};

// Whether a memtable or table can hold such an entry.
constexpr bool IsStorableKind(Kind kind) {
  return kind <= Kind::kPutWithExpiry && kind != Kind::kRangeDelete;
}

// Includes the prefix that the engine may add: an expiry time or an operation header.
inline constexpr std::size_t kStoredValueBytesMax = kValueBytesMax + kKeyBytesMax + 64;

// One version of a key. Does not own the key or value.
struct Entry {
  std::string_view key;
  SequenceNumber sequence;
  Kind kind = Kind::kPut;
  std::string_view value;  // Empty for a tombstone.
};

// A point read: one key as of one sequence. The hash is computed once and serves every filter.
struct Lookup {
  Lookup(std::string_view user_key, SequenceNumber as_of)
      : key(user_key), sequence(as_of), reader(as_of), hash(Hash64(user_key)) {}
  // The same lookup, restricted to versions older than `version`.
  Lookup Before(SequenceNumber version) const {
    Lookup older = *this;
    older.sequence = {version.value - 1};
    return older;
  }

  // The same lookup, restricted to versions up to `newest`.
  Lookup Within(SequenceNumber newest) const {
    Lookup within = *this;
    within.sequence = sequence < newest ? sequence : newest;
    return within;
  }

  std::string_view key;
  SequenceNumber sequence;
  SequenceNumber reader;  // Determines which range tombstones are visible.
  std::uint64_t hash;
};

// The newest version that one source holds for a lookup.
struct KeyState {
  SequenceNumber sequence;
  Kind kind = Kind::kPut;
  std::string_view value;
};
using Found = std::optional<KeyState>;

// Receives one version of a key. Returns the sequence below which to continue, or 0 to stop.
using VersionVisitor = std::function<SequenceNumber(const KeyState& version)>;

// Walks one sorted source in both directions as one reader sees it: each key once, with its newest
// version at or below the reader's sequence (given when the cursor is made), tombstones included;
// keys that have no such version are skipped. A cursor over a table may read from disk when it
// moves; a failure leaves it not valid and shows in its status(). Keys and values hold until the
// next move. Not thread-safe.
template <typename C>
concept VisibleCursor = requires(C cursor, const C& constant, std::string_view key) {
  cursor.SeekToFirst();
  cursor.SeekToLast();
  cursor.Seek(key);         // First key >= `key`.
  cursor.SeekForPrev(key);  // Last key <= `key`.
  cursor.Next();
  cursor.Prev();
  { constant.valid() } -> std::convertible_to<bool>;
  { constant.key() } -> std::convertible_to<std::string_view>;
  { constant.state() } -> std::convertible_to<KeyState>;
};

// --- Value source.
//
// Streams a large value into a table, so that a flush or compaction need not hold it in memory.

// Values from this size on are large. More than half of any block, so that each has a block of its
// own.
inline constexpr std::size_t kLargeValueBytes = std::size_t{1} << 20;

// Not thread-safe.
class ValueSource {
 public:
  virtual ~ValueSource() = default;
  // Fills `out` with the next bytes; must not read past the end. The data is only verified once the
  // last read succeeds.
  virtual Result<void> Read(std::span<char> out) = 0;
};

// A value in memory that outlives the source.
class ViewedValue final : public ValueSource {
 public:
  explicit ViewedValue(std::string_view value) : rest_(value) {}

  Result<void> Read(std::span<char> out) override {
    rest_.copy(out.data(), out.size());
    rest_.remove_prefix(out.size());
    return {};
  }

 private:
  std::string_view rest_;
};

// A copy of a value.
class CopiedValue final : public ValueSource {
 public:
  explicit CopiedValue(std::string_view value) : copy_(value), view_(copy_) {}

  Result<void> Read(std::span<char> out) override { return view_.Read(out); }

 private:
  const std::string copy_;
  ViewedValue view_;
};

// --- Expiry.
//
// Expiring entries (kPutWithExpiry). The value starts with the expiry time in milliseconds since
// 1970, as eight little-endian bytes. From then on no reader sees the entry, even through a
// snapshot, and compactions drop it once the clock is confirmed (db/version/confirmed_clock.h).

inline constexpr std::size_t kExpiryBytes = 8;

// Milliseconds since 1970.
using UnixTime = std::chrono::milliseconds;

// Returns now + lifetime. Saturates at the maximum, which never expires.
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
