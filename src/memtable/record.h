// SPDX-License-Identifier: Apache-2.0
//
// The arena holds one KeyRecord per key, with the key's first version, and one keyless
// VersionRecord per overwrite. Published records are immutable except for KeyRecord::newest, which
// the writer advances with release stores. An overwrite therefore never changes a tree slot, and
// older versions are reached through newer ones.
//
//   KeyRecord      tag:8 newest:4 value_bytes_and_key_bit:4 low_key_bytes:2 key… value…
//   VersionRecord  tag:8 older:4  value_bytes:4 jump:4 depth:4              value…
//
// Versions form a skew-binary list (Myers 1983). With `jump`, a reader at an old snapshot finds its
// version of a key overwritten n times in O(log n) steps.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/strong_id.h"
#include "format/entry.h"
#include "memtable/arena.h"

namespace firn {

// A sequence and a kind in one word.
constexpr std::uint64_t MakeTag(SequenceNumber sequence, Kind kind) {
  return sequence.value << 8 | static_cast<std::uint8_t>(kind);
}
constexpr SequenceNumber TagSequence(std::uint64_t tag) { return {tag >> 8}; }
constexpr Kind TagKind(std::uint64_t tag) { return static_cast<Kind>(tag & 0xFF); }

struct KeyRecord {
  static constexpr std::size_t kHeaderBytes = 18;

  std::uint64_t tag;
  std::atomic<ArenaRef> newest;  // A VersionRecord, or kNoRef if never overwritten.
  // The value length. The top bit is the 17th bit of the key length, needed for 64 KiB keys.
  std::uint32_t value_bytes_and_key_bit;
  std::uint16_t low_key_bytes;

  std::size_t key_bytes() const { return low_key_bytes | value_bytes_and_key_bit >> 31 << 16; }
  std::string_view key() const {
    return {reinterpret_cast<const char*>(this) + kHeaderBytes, key_bytes()};
  }
  KeyState first() const {
    const char* value = reinterpret_cast<const char*>(this) + kHeaderBytes + key_bytes();
    return {TagSequence(tag), TagKind(tag), {value, value_bytes_and_key_bit & ~(1u << 31)}};
  }
};

struct VersionRecord {
  static constexpr std::size_t kHeaderBytes = 24;

  std::uint64_t tag;
  ArenaRef older;  // kNoRef means the version in the key record.
  std::uint32_t value_bytes;
  ArenaRef jump;        // A version further back; kNoRef as above.
  std::uint32_t depth;  // Number of older versions.

  KeyState state() const {
    const char* value = reinterpret_cast<const char*>(this) + kHeaderBytes;
    return {TagSequence(tag), TagKind(tag), {value, value_bytes}};
  }
};
static_assert(sizeof(VersionRecord) == VersionRecord::kHeaderBytes);

// Copies an entry into the arena as the first version of its key. Not yet reachable by readers.
ArenaRef NewKeyRecord(Arena& arena, const Entry& entry);

// Makes `entry` the newest version of `record`, immediately visible to readers.
void PushVersion(Arena& arena, KeyRecord& record, const Entry& entry);

// Returns the newest version at or below `as_of` of a key that has been overwritten.
Found FindVersion(const Arena& arena, const KeyRecord& record, SequenceNumber as_of,
                  ArenaRef newest);

// Visits the versions at or below `as_of`, newest first.
void WalkVersions(const Arena& arena, const KeyRecord& record, SequenceNumber as_of,
                  const VersionVisitor& visit);

// The newest version with a sequence at or below `as_of`.
inline Found VisibleVersion(const Arena& arena, const KeyRecord& record, SequenceNumber as_of) {
  const ArenaRef newest = record.newest.load(std::memory_order_acquire);
  if (newest != kNoRef) [[unlikely]] {
    return FindVersion(arena, record, as_of, newest);
  }
  if (TagSequence(record.tag) > as_of) {
    return std::nullopt;
  }
  return record.first();
}

}  // namespace firn
