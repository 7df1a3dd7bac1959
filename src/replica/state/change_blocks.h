// SPDX-License-Identifier: Apache-2.0
//
// How RecentChanges holds the changes of a group. The encoding never leaves the process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "replica/types/database_commands.h"

namespace firn {

inline constexpr std::size_t kRecentChangeBytesMax = std::size_t{16} << 20;

// A set of keyspaces, of which several may share a bit.
using KeyspaceMask = std::uint64_t;
inline constexpr std::size_t kKeyspaceMaskBits = 64;
inline constexpr KeyspaceMask kAllKeyspacesMask = UINT64_MAX;
inline KeyspaceMask MaskOfKeyspace(std::uint32_t keyspace) {
  return KeyspaceMask{1} << (keyspace == kDefaultKeyspace ? 0 : 1 + keyspace % 63);
}

struct FoundChange {
  std::uint64_t revision = 0;
  UnixTime time{0};
  std::string_view keyspace_name{};
  Mutation mutation{};  // Cut to the span. A put expires kAt, and an operand kAfter, or kNever.
  bool ends_commit = false;
  bool drops_keyspace = false;
};

// The changes of a group, or a part of them.
struct ChangeBlock {
  std::size_t memory_bytes() const {
    constexpr std::size_t kHeapBytes = 80;  // The string, its counts, and the allocator's rounding.
    return sizeof(ChangeBlock) + kHeapBytes + bytes->size();
  }

  std::uint64_t last_revision = 0;
  UnixTime time{0};
  // Includes those of the group's earlier blocks, so that no reader skips the end of a commit.
  KeyspaceMask keyspaces = 0;
  std::shared_ptr<const std::string> bytes{};
};

// Collects the changes of one group after another, and reuses its buffers. Not thread-safe.
class ChangeBlockWriter {
 public:
  using KeyspaceNames = std::map<std::uint32_t, std::string_view>;

  // A group that is too large to keep costs no memory.
  void BeginGroup(UnixTime time, std::size_t entry_bytes);
  // The mutation's expiry is resolved.
  void AddChange(const Mutation& mutation, std::uint64_t revision, const KeyspaceNames& names,
                 bool drops_keyspace);
  void EndCommit();
  // Makes all followers start again after this group.
  void NoteGap() { has_gap_ = true; }

  // Call before the next two.
  void EndBlock();
  std::span<ChangeBlock> blocks() { return blocks_; }
  KeyspaceMask lost_keyspaces() const {
    return has_gap_ ? kAllKeyspacesMask : is_too_large_ ? keyspaces_ : 0;
  }
  void Clear();

 private:
  std::vector<ChangeBlock> blocks_;
  std::size_t block_bytes_ = 0;  // Of `blocks_`.
  UnixTime time_{0};
  KeyspaceMask keyspaces_ = 0;
  bool has_gap_ = false;
  bool is_too_large_ = false;
  // The open block, and its last change.
  std::string bytes_;
  std::size_t flags_offset_ = 0;
  std::uint64_t revision_ = 0;
  std::uint32_t keyspace_ = kDefaultKeyspace;
};

// The block must outlive the reader and its changes.
class ChangeBlockReader {
 public:
  explicit ChangeBlockReader(const ChangeBlock& block)
      : in_(*block.bytes), change_{.time = block.time} {}

  bool done() const { return in_.done(); }
  // Returns null for a mutation that the feed cannot express. The next call overwrites the change.
  const FoundChange* Next();

 private:
  Decoder in_;
  FoundChange change_;
};

}  // namespace firn
