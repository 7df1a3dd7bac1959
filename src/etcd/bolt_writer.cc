// SPDX-License-Identifier: Apache-2.0

#include "etcd/bolt_writer.h"

#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "etcd/bolt.h"

namespace firn::etcd {

using namespace bolt;

namespace {

// The page's head, and the fields of the meta that are the same in every file.
std::string StartOfMetaPage(std::uint64_t id) {
  std::string page;
  PutLittle(page, id);
  PutLittle(page, kMetaPage);
  PutLittle(page, std::uint16_t{0});
  PutLittle(page, std::uint32_t{0});
  PutLittle(page, kMagic);
  PutLittle(page, kVersion);
  PutLittle(page, static_cast<std::uint32_t>(kPageBytes));
  PutLittle(page, std::uint32_t{0});
  return page;
}

}  // namespace

std::string BoltWriter::Preamble() { return StartOfMetaPage(0); }

std::uint64_t BoltWriter::file_bytes() const { return next_page_ * kPageBytes; }

std::uint64_t BoltWriter::AllocatePages(std::size_t element_bytes) {
  const std::size_t pages = (kPageHeadBytes + element_bytes + kPageBytes - 1) / kPageBytes;
  return std::exchange(next_page_, next_page_ + pages);
}

Result<void> BoltWriter::BeginBucket(std::string_view name) {
  FIRN_TRY(EndBucket());
  bucket_ = name;
  has_bucket_ = true;
  return {};
}

Result<std::uint64_t> BoltWriter::WritePage(std::uint16_t flags, std::size_t count,
                                            std::string_view elements) {
  const std::uint64_t id = AllocatePages(elements.size());
  if (!append_) {
    return id;
  }
  const std::size_t pages = next_page_ - id;
  std::string page;
  PutLittle(page, id);
  PutLittle(page, flags);
  PutLittle(page, static_cast<std::uint16_t>(count));
  PutLittle(page, static_cast<std::uint32_t>(pages - 1));
  page += elements;
  page.resize(pages * kPageBytes, '\0');
  FIRN_TRY(append_(page));
  return id;
}

Result<void> BoltWriter::WriteLeaf() {
  std::uint64_t page = 0;
  if (append_) {
    std::string elements;
    elements.reserve(leaf_bytes_);
    std::size_t data_bytes = 0;
    for (std::size_t i = 0; i < leaf_.size(); ++i) {
      const Element& element = leaf_[i];
      PutLittle(elements, element.flags);
      PutLittle(elements,
                static_cast<std::uint32_t>((leaf_.size() - i) * kElementBytes + data_bytes));
      PutLittle(elements, static_cast<std::uint32_t>(element.key.size()));
      PutLittle(elements, static_cast<std::uint32_t>(element.value.size()));
      data_bytes += element.key.size() + element.value.size();
    }
    for (const Element& element : leaf_) {
      elements.append(element.key).append(element.value);
    }
    FIRN_TRY_ASSIGN(page, WritePage(kLeafPage, leaf_.size(), elements));
  } else {
    page = AllocatePages(leaf_bytes_);
  }
  children_.push_back({.first_key = leaf_.empty() ? "" : leaf_.front().key, .page = page});
  leaf_.clear();
  leaf_bytes_ = 0;
  return {};
}

Result<std::uint64_t> BoltWriter::WriteBranches() {
  while (children_.size() > 1) {
    std::vector<Child> level = std::exchange(children_, {});
    for (std::size_t begin = 0; begin < level.size();) {
      std::size_t end = begin;
      std::size_t bytes = kPageHeadBytes;
      while (end < level.size() && (end < begin + 2 || bytes < kPageBytes / 2)) {
        bytes += kElementBytes + level[end++].first_key.size();
      }
      if (end + 1 == level.size()) {
        ++end;  // Avoids a final page with only one child.
      }
      std::string heads;
      std::string keys;
      for (std::size_t i = begin; i < end; ++i) {
        PutLittle(heads, static_cast<std::uint32_t>((end - i) * kElementBytes + keys.size()));
        PutLittle(heads, static_cast<std::uint32_t>(level[i].first_key.size()));
        PutLittle(heads, level[i].page);
        keys += level[i].first_key;
      }
      FIRN_TRY_ASSIGN(const std::uint64_t page, WritePage(kBranchPage, end - begin, heads + keys));
      children_.push_back({.first_key = level[begin].first_key, .page = page});
      begin = end;
    }
  }
  const std::uint64_t root = children_.front().page;
  children_.clear();
  return root;
}

Result<void> BoltWriter::Add(std::string_view key, std::string_view value) {
  FIRN_TRY(AddSized(key, value.size()));
  leaf_.back().value = value;
  return {};
}

Result<void> BoltWriter::AddSized(std::string_view key, std::size_t value_bytes) {
  const std::size_t bytes = kElementBytes + key.size() + value_bytes;
  if (leaf_.size() > 1 && kPageHeadBytes + leaf_bytes_ + bytes > kPageBytes) {
    FIRN_TRY(WriteLeaf());
  }
  leaf_.push_back({.key = std::string(key), .value = {}});
  leaf_bytes_ += bytes;
  return {};
}

Result<void> BoltWriter::EndBucket() {
  if (!has_bucket_) {
    return {};
  }
  FIRN_TRY(WriteLeaf());
  FIRN_TRY_ASSIGN(const std::uint64_t root, WriteBranches());
  Element bucket{.flags = kBucketElement, .key = bucket_, .value = {}};
  PutLittle(bucket.value, root);
  PutLittle(bucket.value, std::uint64_t{0});
  buckets_.push_back(std::move(bucket));
  has_bucket_ = false;
  return {};
}

Result<std::string> BoltWriter::Finish() {
  FIRN_TRY(EndBucket());
  leaf_ = std::exchange(buckets_, {});
  for (const Element& bucket : leaf_) {
    leaf_bytes_ += kElementBytes + bucket.key.size() + bucket.value.size();
  }
  FIRN_TRY(WriteLeaf());
  const std::uint64_t root = children_.front().page;
  std::string head;
  for (std::uint64_t id = 0; id < 2; ++id) {
    std::string meta = StartOfMetaPage(id);
    PutLittle(meta, root);
    PutLittle(meta, std::uint64_t{0});
    PutLittle(meta, std::uint64_t{2});  // The freelist page.
    PutLittle(meta, next_page_);
    PutLittle(meta, id);
    PutLittle(meta, MetaSum(std::string_view(meta).substr(kPageHeadBytes)));
    head += meta;
    head.resize((id + 1) * kPageBytes, '\0');
  }
  PutLittle(head, std::uint64_t{2});
  PutLittle(head, kFreelistPage);
  head.resize(3 * kPageBytes, '\0');
  return head;
}

}  // namespace firn::etcd
