// SPDX-License-Identifier: Apache-2.0
//
// Writes a bbolt file (bolt.h) sequentially, except for the header pages, which are known last.
// To send those first, add the same keys twice: to a writer that only measures, and to a real one.
// Buckets and keys must be added in sorted order. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/result.h"

namespace firn::etcd {

class BoltWriter {
 public:
  // Receives the bytes that follow the header.
  using Append = std::function<Result<void>(std::string_view bytes)>;
  // Without `append`, it only measures.
  explicit BoltWriter(Append append) : append_(std::move(append)) {}

  // The first bytes of every header.
  static std::string Preamble();

  Result<void> BeginBucket(std::string_view name);
  Result<void> Add(std::string_view key, std::string_view value);
  // Like Add, for a writer that only measures.
  Result<void> AddSized(std::string_view key, std::size_t value_bytes);
  // Returns the header, which goes before the appended bytes.
  Result<std::string> Finish();
  // Includes the header.
  std::uint64_t file_bytes() const;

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
  std::uint64_t AllocatePages(std::size_t element_bytes);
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
