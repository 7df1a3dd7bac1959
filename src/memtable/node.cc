// SPDX-License-Identifier: Apache-2.0
#include "memtable/node.h"

#include <bit>
#include <chrono>
#include <cstring>
#include <new>

#include "base/event_count.h"
#include "format/entry.h"
#include "memtable/record.h"

namespace firn {
namespace {

std::uint32_t DepthOf(const Arena& arena, ArenaRef version) {
  return version == kNoRef ? 0 : arena.At<const VersionRecord>(version)->depth;
}

ArenaRef JumpOf(const Arena& arena, ArenaRef version) {
  return version == kNoRef ? kNoRef : arena.At<const VersionRecord>(version)->jump;
}

// A jump spans the smallest term of the depth as a skew-binary number. Computing that term saves
// reading old versions, each of which is a cache miss.
ArenaRef JumpAfter(const Arena& arena, ArenaRef predecessor) {
  std::uint32_t span = DepthOf(arena, predecessor) + 1;
  while ((span & (span + 1)) != 0) {
    span -= std::bit_floor(span) - 1;
  }
  return span == 1 ? predecessor : JumpOf(arena, JumpOf(arena, predecessor));
}

void CopyBytes(char* out, std::string_view bytes) {
  if (!bytes.empty()) {  // The data pointer of an empty view may be null.
    std::memcpy(out, bytes.data(), bytes.size());
  }
}

}  // namespace

ArenaRef NewKeyRecord(Arena& arena, const Entry& entry) {
  const auto [ref, bytes] =
      arena.Allocate(KeyRecord::kHeaderBytes + entry.key.size() + entry.value.size());
  auto* record = new (bytes) KeyRecord;
  record->tag = MakeTag(entry.sequence, entry.kind);
  record->newest.store(kNoRef, std::memory_order_relaxed);
  record->value_bytes_and_key_bit =
      static_cast<std::uint32_t>(entry.value.size() | entry.key.size() >> 16 << 31);
  record->low_key_bytes = static_cast<std::uint16_t>(entry.key.size());
  CopyBytes(bytes + KeyRecord::kHeaderBytes, entry.key);
  CopyBytes(bytes + KeyRecord::kHeaderBytes + entry.key.size(), entry.value);
  return ref;
}

void PushVersion(Arena& arena, KeyRecord& record, const Entry& entry) {
  const ArenaRef predecessor = record.newest.load(std::memory_order_relaxed);
  const auto [ref, bytes] = arena.Allocate(VersionRecord::kHeaderBytes + entry.value.size());
  auto* version = new (bytes) VersionRecord;
  version->tag = MakeTag(entry.sequence, entry.kind);
  version->older = predecessor;
  version->value_bytes = static_cast<std::uint32_t>(entry.value.size());
  version->jump = JumpAfter(arena, predecessor);
  version->depth = DepthOf(arena, predecessor) + 1;
  CopyBytes(bytes + VersionRecord::kHeaderBytes, entry.value);
  record.newest.store(ref, std::memory_order_release);
}

namespace {

// Returns the newest overwrite at or below `as_of`, starting at `ref`, or kNoRef.
ArenaRef SeekVersion(const Arena& arena, const KeyRecord& record, SequenceNumber as_of,
                     ArenaRef ref) {
  while (ref != kNoRef) {
    const auto* version = arena.At<const VersionRecord>(ref);
    if (TagSequence(version->tag) <= as_of) {
      break;
    }
    const ArenaRef jump = version->jump;
    const std::uint64_t jump_tag =
        jump == kNoRef ? record.tag : arena.At<const VersionRecord>(jump)->tag;
    ref = TagSequence(jump_tag) > as_of ? jump : version->older;
  }
  return ref;
}

}  // namespace

Found FindVersion(const Arena& arena, const KeyRecord& record, SequenceNumber as_of,
                  ArenaRef newest) {
  if (const ArenaRef ref = SeekVersion(arena, record, as_of, newest); ref != kNoRef) {
    return arena.At<const VersionRecord>(ref)->state();
  }
  if (TagSequence(record.tag) > as_of) {
    return std::nullopt;
  }
  return record.first();
}

void WalkVersions(const Arena& arena, const KeyRecord& record, SequenceNumber as_of,
                  const VersionVisitor& visit) {
  ArenaRef ref = SeekVersion(arena, record, as_of, record.newest.load(std::memory_order_acquire));
  while (ref != kNoRef) {
    const auto* version = arena.At<const VersionRecord>(ref);
    const SequenceNumber below = visit(version->state());
    if (below.value == 0) {
      return;
    }
    as_of = {below.value - 1};
    ref = SeekVersion(arena, record, as_of, version->older);
  }
  if (TagSequence(record.tag) <= as_of) {
    visit(record.first());
  }
}

void SleepForWriter() {
  EventCount pause;
  pause.Wait(pause.Read(), std::chrono::microseconds(1));
}

}  // namespace firn
