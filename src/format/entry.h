// SPDX-License-Identifier: Apache-2.0
//
// Entries, and how readers look them up. The engine stores versions of keys: every write creates
// one, with a sequence number. A reader sees the newest version at or below its sequence; a
// tombstone means that the key is absent. Entries are always ordered by key ascending, then
// sequence descending, so the first entry found for a key is its newest.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "base/hash.h"
#include "base/strong_id.h"
#include "firn/limits.h"

namespace firn {

// Stored in the log, tables and memtables. Never renumber.
enum class Kind : std::uint8_t {
  kDelete = 0,
  kPut = 1,
  kRangeDelete = 2,     // Log only. Deletes [key, value); see format/range_tombstone.h.
  kMerge = 3,           // Its value is an operand: format/operand.h.
  kPutWithExpiry = 4,   // See "Expiry" below.
  kBlobReference = 5,   // Tables only. A kPut whose value is in a blob file: blob_reference.h.
  kMergeWithTimes = 6,  // Log only. A kMerge with timestamps; older releases reject this kind.
  kBlobReferenceWithExpiry = 7,  // Tables only. The same for a kPutWithExpiry.
};

constexpr bool IsBlobReference(Kind kind) {
  return kind == Kind::kBlobReference || kind == Kind::kBlobReferenceWithExpiry;
}
// Whether the entry's value starts with an expiry time (expiry.h).
constexpr bool HasExpiry(Kind kind) {
  return kind == Kind::kPutWithExpiry || kind == Kind::kBlobReferenceWithExpiry;
}
// Whether a memtable can hold such an entry.
constexpr bool IsMemtableKind(Kind kind) {
  return kind <= Kind::kPutWithExpiry && kind != Kind::kRangeDelete;
}
constexpr bool IsTableKind(Kind kind) { return IsMemtableKind(kind) || IsBlobReference(kind); }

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
  // Lets a source omit the value, except for its expiry time. Operands stay whole.
  bool skips_value = false;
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

}  // namespace firn
