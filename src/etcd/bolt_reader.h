// SPDX-License-Identifier: Apache-2.0
//
// Reads a bbolt file (bolt.h) without nested buckets, one bucket at a time. The file is untrusted,
// and its pages have no checksums, so any page that bbolt would not have written returns
// kCorruption. The caller adds the file's name and the advice. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn::etcd {

class BoltReader {
 public:
  // Returns kCorruption if the file is corrupt or not a bbolt file.
  static Result<BoltReader> Open(std::shared_ptr<const ReadableFile> file);

  using Visit = std::function<Result<void>(std::string_view key, std::string_view value)>;
  // Visits a bucket's keys in order; a missing bucket is empty. Views are valid during the visit.
  Result<void> VisitBucket(std::string_view name, const Visit& visit) const;
  // Visits only its last key, and reads only the pages that lead to it.
  Result<void> VisitLast(std::string_view name, const Visit& visit) const;
  // Returns their names in order.
  Result<std::vector<std::string>> ListBuckets() const;
  // Grows with every commit.
  std::uint64_t transaction() const { return meta_.txid; }

 private:
  struct Meta {
    std::uint64_t page_bytes = 0;
    std::uint64_t root = 0;
    std::uint64_t freelist = 0;
    std::uint64_t pages = 0;
    std::uint64_t txid = 0;
  };
  struct Page;
  struct Traversal;

  BoltReader(std::shared_ptr<const ReadableFile> file, const Meta& meta)
      : file_(std::move(file)), meta_(meta) {}

  static Result<Meta> ReadMeta(const ReadableFile& file, std::uint64_t offset);
  // `seen` marks the pages read so far. A valid tree references each page once.
  Result<Page> ReadPage(std::uint64_t id, std::vector<bool>& seen) const;
  // `first_key` is what the parent has for the page, and empty for a root.
  Result<void> VisitPage(const Page& page, std::string_view first_key, int depth,
                         Traversal& traversal) const;
  Result<void> VisitBuckets(const Visit& visit, std::vector<bool>& seen) const;
  Result<void> Traverse(std::string_view name, const Visit& visit, bool is_last_only) const;

  std::shared_ptr<const ReadableFile> file_;
  Meta meta_;
};

}  // namespace firn::etcd
