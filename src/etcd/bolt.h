// SPDX-License-Identifier: Apache-2.0
//
// The file in which etcd keeps its store, as its snapshots have it: bbolt's, a B+-tree of pages.
//
//   page     := id:u64 flags:u16 count:u16 overflow:u32 elements…   (overflow: further pages)
//   leaf     := flags:u32 pos:u32 key_size:u32 value_size:u32       (pos from the element's start)
//   branch   := pos:u32 key_size:u32 page:u64
//   bucket   := root:u64 sequence:u64                               (root 0: its page follows)
//   meta     := magic version page_size flags:u32 root:bucket freelist:u64 pages:u64 txid:u64
//   sum:u64
//
// Pages 0 and 1 are metas, of which the valid one with the higher txid counts. Integers are those
// of the machine, little-endian here.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn::etcd::bolt {

// --- Bolt format.

inline constexpr std::size_t kPageBytes = 4096;  // That are written; others are read too.
inline constexpr std::size_t kPageHeadBytes = 16;
inline constexpr std::size_t kElementBytes = 16;
inline constexpr std::size_t kBucketBytes = 16;
inline constexpr std::size_t kMetaBytes = 64;

inline constexpr std::uint16_t kBranchPage = 0x01;
inline constexpr std::uint16_t kLeafPage = 0x02;
inline constexpr std::uint16_t kMetaPage = 0x04;
inline constexpr std::uint16_t kFreelistPage = 0x10;
inline constexpr std::uint32_t kBucketElement = 0x01;

inline constexpr std::uint32_t kMagic = 0xED0CDAED;
inline constexpr std::uint32_t kVersion = 2;

// FNV-1a, of what stands before it in a meta.
inline std::uint64_t MetaSum(std::string_view bytes) {
  std::uint64_t sum = 0xcbf29ce484222325;
  for (const char byte : bytes) {
    sum = (sum ^ static_cast<std::uint8_t>(byte)) * 0x100000001b3;
  }
  return sum;
}

// A key of the bucket "key": which change of which revision.
struct RevisionKey {
  std::uint64_t revision = 0;
  std::uint64_t change = 0;
  bool is_delete = false;
};
inline constexpr std::size_t kRevisionKeyBytes = 17;  // And a 't' after those of deletes.

}  // namespace firn::etcd::bolt

namespace firn::etcd {

// --- Bolt reader.
//
// Reads a file of bbolt (bolt.h), bucket by bucket. Nothing in it is trusted: what points
// outside, or in a circle, is kCorruption. One thread.

class BoltReader {
 public:
  // kCorruption: it is no such file, or damaged.
  static Result<BoltReader> Open(std::shared_ptr<const ReadableFile> file);

  using Visit = std::function<Result<void>(std::string_view key, std::string_view value)>;
  // All keys of a bucket in their order; none if there is no such bucket. Views hold while they are
  // visited.
  Result<void> VisitBucket(std::string_view name, const Visit& visit) const;

 private:
  struct Meta {
    std::uint64_t page_bytes = 0;
    std::uint64_t root = 0;
    std::uint64_t pages = 0;
    std::uint64_t txid = 0;
  };
  using VisitElement = std::function<Result<void>(std::uint32_t flags, std::string_view key,
                                                  std::string_view value)>;

  BoltReader(std::shared_ptr<const ReadableFile> file, const Meta& meta)
      : file_(std::move(file)), meta_(meta) {}

  static Result<Meta> ReadMeta(const ReadableFile& file, std::uint64_t offset);
  Result<std::string> ReadPage(std::uint64_t id) const;
  Result<void> VisitPages(std::uint64_t root, int depth, const VisitElement& visit) const;
  Result<void> VisitPage(std::string_view page, int depth, const VisitElement& visit) const;

  std::shared_ptr<const ReadableFile> file_;
  Meta meta_;
};

// --- Bolt writer.
//
// Writes a file of bbolt (bolt.h) from its start to its end, but for its first pages, which
// are known last. Buckets come in the order of their names, keys in theirs. One thread.

class BoltWriter {
 public:
  // Takes what stands after the head.
  using Append = std::function<Result<void>(std::string_view bytes)>;
  explicit BoltWriter(Append append) : append_(std::move(append)) {}

  Result<void> BeginBucket(std::string_view name);
  Result<void> Add(std::string_view key, std::string_view value);
  // Returns the head, which stands before all that was appended.
  Result<std::string> Finish();

 private:
  struct Element {
    std::uint32_t flags = 0;
    std::string key;
    std::string value;
  };
  // A page as the level above it knows it.
  struct Child {
    std::string first_key;
    std::uint64_t page = 0;
  };

  Result<void> EndBucket();
  Result<void> WriteLeaf();
  // Writes the levels above the leaves, and returns the root.
  Result<std::uint64_t> WriteBranches();
  Result<std::uint64_t> WritePage(std::uint16_t flags, std::size_t count,
                                  std::string_view elements);

  const Append append_;
  std::uint64_t next_page_ = 3;  // After two metas and the list of free pages.
  std::string bucket_;
  bool has_bucket_ = false;
  std::vector<Element> leaf_;
  std::size_t leaf_bytes_ = 0;
  std::vector<Child> children_;
  std::vector<Element> buckets_;
};

}  // namespace firn::etcd
