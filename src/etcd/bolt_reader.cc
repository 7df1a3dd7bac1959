// SPDX-License-Identifier: Apache-2.0
#include "etcd/bolt_reader.h"

#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "etcd/bolt.h"

namespace firn::etcd {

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

Result<void> BoltReader::VisitPage(std::string_view page, int depth,
                                   const Traversal& traversal) const {
  if (depth > kTreeDepthMax) {
    return Damaged("the page tree is too deep");
  }
  const auto flags = LoadLittle<std::uint16_t>(page.data() + 8);
  const auto count = LoadLittle<std::uint16_t>(page.data() + 10);
  if ((flags & (kLeafPage | kBranchPage)) == 0 ||
      kPageHeadBytes + count * kElementBytes > page.size()) {
    return Damaged("invalid page header");
  }
  for (std::size_t i = traversal.is_last_only && count > 0 ? count - 1U : 0U; i < count; ++i) {
    const std::size_t at = kPageHeadBytes + i * kElementBytes;
    const char* element = page.data() + at;
    if ((flags & kBranchPage) != 0) {
      FIRN_TRY_ASSIGN(const std::string child,
                      ReadPage(LoadLittle<std::uint64_t>(element + 8), traversal.seen));
      FIRN_TRY(VisitPage(child, depth + 1, traversal));
      continue;
    }
    const std::uint64_t key = at + LoadLittle<std::uint32_t>(element + 4);
    const std::uint64_t key_size = LoadLittle<std::uint32_t>(element + 8);
    const std::uint64_t value_size = LoadLittle<std::uint32_t>(element + 12);
    if (key + key_size + value_size > page.size()) {
      return Damaged("a key extends past the end of its page");
    }
    FIRN_TRY(traversal.visit(LoadLittle<std::uint32_t>(element), page.substr(key, key_size),
                             page.substr(key + key_size, value_size)));
  }
  return {};
}

// A small bucket is stored inline in its parent's value.
Result<void> BoltReader::Traverse(std::string_view name, const Visit& visit,
                                  bool is_last_only) const {
  std::vector<bool> seen(meta_.pages);
  const Traversal keys{seen,
                       [&visit](std::uint32_t, std::string_view key, std::string_view value) {
                         return visit(key, value);
                       },
                       is_last_only};
  const auto visit_bucket = [&](std::uint32_t flags, std::string_view key,
                                std::string_view value) -> Result<void> {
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
    return page.size() < kPageHeadBytes ? Damaged("truncated bucket") : VisitPage(page, 1, keys);
  };
  FIRN_TRY_ASSIGN(const std::string buckets, ReadPage(meta_.root, seen));
  return VisitPage(buckets, 0, {seen, visit_bucket});
}

Result<void> BoltReader::VisitBucket(std::string_view name, const Visit& visit) const {
  return Traverse(name, visit, false);
}

Result<void> BoltReader::VisitLast(std::string_view name, const Visit& visit) const {
  return Traverse(name, visit, true);
}

}  // namespace firn::etcd
