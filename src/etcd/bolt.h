// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes bbolt files, the format of etcd's snapshots. A file is a B+-tree of pages.
//
//   page     := id:u64 flags:u16 count:u16 overflow:u32 elements…   (overflow: further pages)
//   leaf     := flags:u32 pos:u32 key_size:u32 value_size:u32       (pos from the element's start)
//   branch   := pos:u32 key_size:u32 page:u64
//   bucket   := root:u64 sequence:u64                               (root 0: its page follows)
//   meta     := magic version page_size flags:u32 root:bucket freelist:u64 pages:u64 txid:u64
//   sum:u64
//
// Pages 0 and 1 are meta pages; the valid one with the higher txid wins. Integers use native byte
// order, assumed to be little-endian.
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

// --- File format.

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

namespace firn::etcd {

// --- Reader.
//
// Reads one bucket at a time. The file is untrusted: out-of-bounds references and cycles return
// kCorruption. Not thread-safe.

class BoltReader {
 public:
  // Returns kCorruption if the file is corrupt or not a bbolt file.
  static Result<BoltReader> Open(std::shared_ptr<const ReadableFile> file);

  using Visit = std::function<Result<void>(std::string_view key, std::string_view value)>;
  // Visits a bucket's keys in order; a missing bucket is empty. Views are valid during the visit.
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
  // `seen` marks the pages read so far. A valid tree references each page once.
  Result<std::string> ReadPage(std::uint64_t id, std::vector<bool>& seen) const;
  Result<void> VisitPage(std::string_view page, int depth, std::vector<bool>& seen,
                         const VisitElement& visit) const;

  std::shared_ptr<const ReadableFile> file_;
  Meta meta_;
};

// --- Writer.
//
// Writes sequentially, except for the header pages, which are known last. Buckets and keys must be
// added in sorted order. Not thread-safe.

class BoltWriter {
 public:
  // Receives the bytes that follow the header.
  using Append = std::function<Result<void>(std::string_view bytes)>;
  explicit BoltWriter(Append append) : append_(std::move(append)) {}

  Result<void> BeginBucket(std::string_view name);
  Result<void> Add(std::string_view key, std::string_view value);
  // Returns the header, which goes before the appended bytes.
  Result<std::string> Finish();

 private:
  struct Element {
    std::uint32_t flags = 0;
    std::string key;
    std::string value;
  };
  // A page's entry in its parent.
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
  std::uint64_t next_page_ = 3;  // After two meta pages and the freelist.
  std::string bucket_;
  bool has_bucket_ = false;
  std::vector<Element> leaf_;
  std::size_t leaf_bytes_ = 0;
  std::vector<Child> children_;
  std::vector<Element> buckets_;
};

}  // namespace firn::etcd
