// SPDX-License-Identifier: Apache-2.0
//
// Reads a file of bbolt (bolt_format.h), bucket by bucket. Nothing in it is trusted: what points
// outside, or in a circle, is kCorruption. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn::etcd {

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

}  // namespace firn::etcd
