// SPDX-License-Identifier: Apache-2.0
#include "etcd/bolt.h"

#include <span>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn::etcd {

// --- Reader.

using namespace bolt;

namespace {

constexpr int kTreeDepthMax = 32;
constexpr std::uint64_t kPageBytesMax = std::uint64_t{64} << 10;

Error Damaged(const std::string& what) {
  return {ErrorCode::kCorruption, "corrupt etcd snapshot: " + what + "; take another snapshot"};
}

}  // namespace

Result<BoltReader::Meta> BoltReader::ReadMeta(const ReadableFile& file, std::uint64_t offset) {
  std::string bytes(kPageHeadBytes + kMetaBytes, '\0');
  FIRN_TRY_ASSIGN(const std::size_t size, file.Read(offset, bytes));
  if (size < bytes.size()) {
    return Damaged("the file is too short");
  }
  const std::string_view fields = std::string_view(bytes).substr(kPageHeadBytes);
  Decoder in(fields);
  const auto magic = in.Little<std::uint32_t>();
  const auto version = in.Little<std::uint32_t>();
  Meta meta{.page_bytes = in.Little<std::uint32_t>()};
  in.Little<std::uint32_t>();
  meta.root = in.Little<std::uint64_t>();
  in.Little<std::uint64_t>();
  in.Little<std::uint64_t>();
  meta.pages = in.Little<std::uint64_t>();
  meta.txid = in.Little<std::uint64_t>();
  const auto sum = in.Little<std::uint64_t>();
  if (magic != kMagic || version != kVersion ||
      sum != MetaSum(fields.substr(0, kMetaBytes - sizeof sum)) ||
      meta.page_bytes < kPageHeadBytes + kMetaBytes || meta.page_bytes > kPageBytesMax) {
    return Damaged("no valid bbolt meta page");
  }
  return meta;
}

// The second meta is one page in. The page size comes from the first meta, if that is intact.
Result<BoltReader> BoltReader::Open(std::shared_ptr<const ReadableFile> file) {
  const Result<Meta> first = ReadMeta(*file, 0);
  const Result<Meta> second = ReadMeta(*file, first ? first->page_bytes : kPageBytes);
  if (!first && !second) {
    return first.error();
  }
  const bool takes_second = second && (!first || second->txid > first->txid);
  const Meta& meta = takes_second ? *second : *first;
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  if (meta.pages > size / meta.page_bytes) {  // The page count bounds every allocation below.
    return Damaged("the file is too short for its " + std::to_string(meta.pages) + " pages");
  }
  return BoltReader(std::move(file), meta);
}

Result<std::string> BoltReader::ReadPage(std::uint64_t id, std::vector<bool>& seen) const {
  const auto damaged = [id](const char* how) {
    return Damaged("page " + std::to_string(id) + how);
  };
  if (id >= meta_.pages) {
    return damaged(" is out of range");
  }
  std::string page(meta_.page_bytes, '\0');
  FIRN_TRY_ASSIGN(std::size_t size, file_->Read(id * meta_.page_bytes, page));
  const auto overflow = LoadLittle<std::uint32_t>(page.data() + 12);
  if (overflow >= meta_.pages - id) {
    return damaged(" extends past the end of the file");
  }
  for (std::uint64_t part = id; part <= id + overflow; ++part) {
    if (seen[part]) {
      return damaged(" is referenced twice");
    }
    seen[part] = true;
  }
  if (overflow > 0) {
    page.resize(meta_.page_bytes * (std::uint64_t{1} + overflow));
    FIRN_TRY_ASSIGN(size, file_->Read(id * meta_.page_bytes, page));
  }
  return size == page.size() ? Result<std::string>(std::move(page)) : damaged(" is truncated");
}

Result<void> BoltReader::VisitPage(std::string_view page, int depth, std::vector<bool>& seen,
                                   const VisitElement& visit) const {
  if (depth > kTreeDepthMax) {
    return Damaged("the page tree is too deep");
  }
  const auto flags = LoadLittle<std::uint16_t>(page.data() + 8);
  const auto count = LoadLittle<std::uint16_t>(page.data() + 10);
  if ((flags & (kLeafPage | kBranchPage)) == 0 ||
      kPageHeadBytes + count * kElementBytes > page.size()) {
    return Damaged("invalid page header");
  }
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t at = kPageHeadBytes + i * kElementBytes;
    const char* element = page.data() + at;
    if ((flags & kBranchPage) != 0) {
      FIRN_TRY_ASSIGN(const std::string child,
                      ReadPage(LoadLittle<std::uint64_t>(element + 8), seen));
      FIRN_TRY(VisitPage(child, depth + 1, seen, visit));
      continue;
    }
    const std::uint64_t key = at + LoadLittle<std::uint32_t>(element + 4);
    const std::uint64_t key_size = LoadLittle<std::uint32_t>(element + 8);
    const std::uint64_t value_size = LoadLittle<std::uint32_t>(element + 12);
    if (key + key_size + value_size > page.size()) {
      return Damaged("a key extends past the end of its page");
    }
    FIRN_TRY(visit(LoadLittle<std::uint32_t>(element), page.substr(key, key_size),
                   page.substr(key + key_size, value_size)));
  }
  return {};
}

// A small bucket is stored inline in its parent's value.
Result<void> BoltReader::VisitBucket(std::string_view name, const Visit& visit) const {
  const VisitElement visit_key = [&visit](std::uint32_t, std::string_view key,
                                          std::string_view value) { return visit(key, value); };
  std::vector<bool> seen(meta_.pages);
  FIRN_TRY_ASSIGN(const std::string buckets, ReadPage(meta_.root, seen));
  return VisitPage(
      buckets, 0, seen,
      [&](std::uint32_t flags, std::string_view key, std::string_view value) -> Result<void> {
        if ((flags & kBucketElement) == 0 || key != name) {
          return {};
        }
        if (value.size() < kBucketBytes) {
          return Damaged("truncated bucket");
        }
        std::string page(value.substr(kBucketBytes));
        if (const auto root = LoadLittle<std::uint64_t>(value.data()); root != 0) {
          FIRN_TRY_ASSIGN(page, ReadPage(root, seen));
        }
        return page.size() < kPageHeadBytes ? Damaged("truncated bucket")
                                            : VisitPage(page, 1, seen, visit_key);
      });
}

// --- Writer.

Result<void> BoltWriter::BeginBucket(std::string_view name) {
  FIRN_TRY(EndBucket());
  bucket_ = name;
  has_bucket_ = true;
  return {};
}

Result<std::uint64_t> BoltWriter::WritePage(std::uint16_t flags, std::size_t count,
                                            std::string_view elements) {
  const std::size_t pages = (kPageHeadBytes + elements.size() + kPageBytes - 1) / kPageBytes;
  const std::uint64_t id = next_page_;
  std::string page;
  PutLittle(page, id);
  PutLittle(page, flags);
  PutLittle(page, static_cast<std::uint16_t>(count));
  PutLittle(page, static_cast<std::uint32_t>(pages - 1));
  page += elements;
  page.resize(pages * kPageBytes, '\0');
  next_page_ += pages;
  FIRN_TRY(append_(page));
  return id;
}

Result<void> BoltWriter::WriteLeaf() {
  std::string heads;
  std::string data;
  for (std::size_t i = 0; i < leaf_.size(); ++i) {
    const Element& element = leaf_[i];
    PutLittle(heads, element.flags);
    PutLittle(heads, static_cast<std::uint32_t>((leaf_.size() - i) * kElementBytes + data.size()));
    PutLittle(heads, static_cast<std::uint32_t>(element.key.size()));
    PutLittle(heads, static_cast<std::uint32_t>(element.value.size()));
    data.append(element.key).append(element.value);
  }
  FIRN_TRY_ASSIGN(const std::uint64_t page, WritePage(kLeafPage, leaf_.size(), heads + data));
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
  const std::size_t bytes = kElementBytes + key.size() + value.size();
  if (leaf_.size() > 1 && kPageHeadBytes + leaf_bytes_ + bytes > kPageBytes) {
    FIRN_TRY(WriteLeaf());
  }
  leaf_.push_back({.key = std::string(key), .value = std::string(value)});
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
  FIRN_TRY(WriteLeaf());
  const std::uint64_t root = children_.front().page;
  std::string head;
  for (std::uint64_t id = 0; id < 2; ++id) {
    PutLittle(head, id);
    PutLittle(head, kMetaPage);
    PutLittle(head, std::uint16_t{0});
    PutLittle(head, std::uint32_t{0});
    std::string meta;
    PutLittle(meta, kMagic);
    PutLittle(meta, kVersion);
    PutLittle(meta, static_cast<std::uint32_t>(kPageBytes));
    PutLittle(meta, std::uint32_t{0});
    PutLittle(meta, root);
    PutLittle(meta, std::uint64_t{0});
    PutLittle(meta, std::uint64_t{2});  // The freelist page.
    PutLittle(meta, next_page_);
    PutLittle(meta, id);
    PutLittle(meta, MetaSum(meta));
    head += meta;
    head.resize((id + 1) * kPageBytes, '\0');
  }
  PutLittle(head, std::uint64_t{2});
  PutLittle(head, kFreelistPage);
  head.resize(3 * kPageBytes, '\0');
  return head;
}

}  // namespace firn::etcd
