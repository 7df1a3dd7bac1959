// SPDX-License-Identifier: Apache-2.0
//
// The layout of bbolt files, the format of etcd's snapshots. A file is a B+-tree of pages.
//
//   page     := id:u64 flags:u16 count:u16 overflow:u32 elements…   (overflow: further pages)
//   leaf     := flags:u32 pos:u32 key_size:u32 value_size:u32       (pos from the element's start)
//   branch   := pos:u32 key_size:u32 page:u64
//   bucket   := root:u64 sequence:u64                               (root 0: its page follows)
//   meta     := magic version page_size flags:u32 root:bucket freelist:u64 pages:u64 txid:u64
//   sum:u64
//
// The keys and values of a page follow its elements in order, without gaps. A branch has the first
// key of each child.
//
// Pages 0 and 1 are meta pages; the valid one with the higher txid wins. Integers use native byte
// order, assumed to be little-endian.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace firn::etcd::bolt {

inline constexpr std::size_t kPageBytes = 4096;  // The reader also accepts other sizes.
inline constexpr std::size_t kPageHeadBytes = 16;
inline constexpr std::size_t kElementBytes = 16;
inline constexpr std::size_t kBucketBytes = 16;
inline constexpr std::size_t kMetaBytes = 64;

inline constexpr std::uint16_t kBranchPage = 0x01;
inline constexpr std::uint16_t kLeafPage = 0x02;
inline constexpr std::uint16_t kMetaPage = 0x04;
inline constexpr std::uint16_t kFreelistPage = 0x10;
inline constexpr std::uint32_t kBucketElement = 0x01;
inline constexpr std::uint64_t kNoFreelist = UINT64_MAX;

inline constexpr std::uint32_t kMagic = 0xED0CDAED;
inline constexpr std::uint32_t kVersion = 2;

// FNV-1a over the meta fields that precede the checksum.
inline std::uint64_t MetaSum(std::string_view bytes) {
  std::uint64_t sum = 0xcbf29ce484222325;
  for (const char byte : bytes) {
    sum = (sum ^ static_cast<std::uint8_t>(byte)) * 0x100000001b3;
  }
  return sum;
}

}  // namespace firn::etcd::bolt
