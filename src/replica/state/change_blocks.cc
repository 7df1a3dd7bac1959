// SPDX-License-Identifier: Apache-2.0
//
// A change is a byte of flags, the distance from the previous revision in the block, the keyspace's
// name if that differs from the previous one, and the mutation.
#include "replica/state/change_blocks.h"

#include <utility>

namespace firn {
namespace {

// A block ends once it has this size, so that a small page decodes little that it does not return.
constexpr std::size_t kChangeBlockBytes = std::size_t{64} << 10;

constexpr char kBlockEndsCommit = 1;
constexpr char kBlockDropsKeyspace = 2;
constexpr char kBlockHasName = 4;

}  // namespace

void ChangeBlockWriter::BeginGroup(UnixTime time, std::size_t entry_bytes) {
  time_ = time;
  is_too_large_ = entry_bytes > kRecentChangeBytesMax;
}

void ChangeBlockWriter::AddChange(const Mutation& mutation, std::uint64_t revision,
                                  const KeyspaceNames& names, bool drops_keyspace) {
  if (bytes_.size() >= kChangeBlockBytes) {
    EndBlock();
  }
  const std::uint32_t keyspace = mutation.span.keyspace;
  // A drop also concerns the followers of later keyspaces with that name.
  keyspaces_ |= drops_keyspace ? kAllKeyspacesMask : MaskOfKeyspace(keyspace);
  if (is_too_large_) {
    return;
  }
  const bool has_name = std::exchange(keyspace_, keyspace) != keyspace;
  flags_offset_ = bytes_.size();
  bytes_.push_back(static_cast<char>((drops_keyspace ? kBlockDropsKeyspace : 0) |
                                     (has_name ? kBlockHasName : 0)));
  PutVarint(bytes_, revision - std::exchange(revision_, revision));
  if (has_name) {
    PutString(bytes_, keyspace == kDefaultKeyspace ? std::string_view() : names.at(keyspace));
  }
  PutMutation(bytes_, mutation);
}

// After a commit without changes, this marks the previous commit again.
void ChangeBlockWriter::EndCommit() {
  if (!bytes_.empty()) {
    bytes_[flags_offset_] = static_cast<char>(bytes_[flags_offset_] | kBlockEndsCommit);
  }
}

void ChangeBlockWriter::EndBlock() {
  if (bytes_.empty()) {
    return;
  }
  block_bytes_ += bytes_.size();
  if (block_bytes_ > kRecentChangeBytesMax) {
    is_too_large_ = true;
    blocks_.clear();
  } else {
    blocks_.push_back({.last_revision = revision_,
                       .time = time_,
                       .keyspaces = keyspaces_,
                       .bytes = std::make_shared<const std::string>(bytes_)});
  }
  bytes_.clear();
  if (bytes_.capacity() > 4 * kChangeBlockBytes) {
    bytes_.shrink_to_fit();
  }
  revision_ = 0;
  keyspace_ = kDefaultKeyspace;
}

void ChangeBlockWriter::Clear() {
  blocks_.clear();
  block_bytes_ = 0;
  keyspaces_ = 0;
  has_gap_ = false;
  is_too_large_ = false;
}

const FoundChange* ChangeBlockReader::Next() {
  const auto flags = in_.Little<char>();
  change_.ends_commit = (flags & kBlockEndsCommit) != 0;
  change_.drops_keyspace = (flags & kBlockDropsKeyspace) != 0;
  change_.revision += in_.Varint();
  if ((flags & kBlockHasName) != 0) {
    change_.keyspace_name = in_.String();
  }
  const std::optional<Mutation> mutation = TakeMutation(in_);
  if (!mutation) {
    return nullptr;
  }
  change_.mutation = *mutation;
  return &change_;
}

}  // namespace firn
