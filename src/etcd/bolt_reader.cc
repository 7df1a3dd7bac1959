// SPDX-License-Identifier: Apache-2.0
#include "etcd/bolt_reader.h"

#include <span>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "etcd/bolt_format.h"

namespace firn::etcd {

using namespace bolt;

namespace {

constexpr int kTreeDepthMax = 32;
constexpr std::uint64_t kPageBytesMax = std::uint64_t{64} << 10;

Error Damaged(const std::string& what) {
  return {ErrorCode::kCorruption, "snapshot of etcd: " + what + "; take another snapshot"};
}

}  // namespace

Result<BoltReader::Meta> BoltReader::ReadMeta(const ReadableFile& file, std::uint64_t offset) {
  std::string bytes(kPageHeadBytes + kMetaBytes, '\0');
  FIRN_TRY_ASSIGN(const std::size_t size, file.Read(offset, bytes));
  if (size < bytes.size()) {
    return Damaged("it is too short");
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
    return Damaged("its head is none, or damaged");
  }
  return meta;
}

// The second meta stands a page after the first, whose size the first knows, if it is whole.
Result<BoltReader> BoltReader::Open(std::shared_ptr<const ReadableFile> file) {
  const Result<Meta> first = ReadMeta(*file, 0);
  const Result<Meta> second = ReadMeta(*file, first ? first->page_bytes : kPageBytes);
  if (!first && !second) {
    return first.error();
  }
  const bool takes_second = second && (!first || second->txid > first->txid);
  return BoltReader(std::move(file), takes_second ? *second : *first);
}

Result<std::string> BoltReader::ReadPage(std::uint64_t id) const {
  if (id >= meta_.pages) {
    return Damaged("page " + std::to_string(id) + " of " + std::to_string(meta_.pages));
  }
  std::string page(meta_.page_bytes, '\0');
  FIRN_TRY_ASSIGN(std::size_t size, file_->Read(id * meta_.page_bytes, page));
  const auto overflow = LoadLittle<std::uint32_t>(page.data() + 12);
  if (size < page.size() || overflow >= meta_.pages - id) {
    return Damaged("page " + std::to_string(id) + " goes beyond the end");
  }
  if (overflow > 0) {
    page.resize(meta_.page_bytes * (std::uint64_t{1} + overflow));
    FIRN_TRY_ASSIGN(size, file_->Read(id * meta_.page_bytes, page));
  }
  return size == page.size() ? Result<std::string>(std::move(page))
                             : Damaged("page " + std::to_string(id) + " is cut");
}

Result<void> BoltReader::VisitPages(std::uint64_t root, int depth,
                                    const VisitElement& visit) const {
  if (depth > kTreeDepthMax) {
    return Damaged("its pages lead in a circle");
  }
  FIRN_TRY_ASSIGN(const std::string page, ReadPage(root));
  return VisitPage(page, depth, visit);
}

Result<void> BoltReader::VisitPage(std::string_view page, int depth,
                                   const VisitElement& visit) const {
  const auto flags = LoadLittle<std::uint16_t>(page.data() + 8);
  const auto count = LoadLittle<std::uint16_t>(page.data() + 10);
  if ((flags & (kLeafPage | kBranchPage)) == 0 ||
      kPageHeadBytes + count * kElementBytes > page.size()) {
    return Damaged("a page is of no known kind");
  }
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t at = kPageHeadBytes + i * kElementBytes;
    const char* element = page.data() + at;
    if ((flags & kBranchPage) != 0) {
      FIRN_TRY(VisitPages(LoadLittle<std::uint64_t>(element + 8), depth + 1, visit));
      continue;
    }
    const std::uint64_t key = at + LoadLittle<std::uint32_t>(element + 4);
    const std::uint64_t key_size = LoadLittle<std::uint32_t>(element + 8);
    const std::uint64_t value_size = LoadLittle<std::uint32_t>(element + 12);
    if (key + key_size + value_size > page.size()) {
      return Damaged("a key goes beyond its page");
    }
    FIRN_TRY(visit(LoadLittle<std::uint32_t>(element), page.substr(key, key_size),
                   page.substr(key + key_size, value_size)));
  }
  return {};
}

// A small bucket stands in the value that names it.
Result<void> BoltReader::VisitBucket(std::string_view name, const Visit& visit) const {
  const VisitElement visit_key = [&visit](std::uint32_t, std::string_view key,
                                          std::string_view value) { return visit(key, value); };
  return VisitPages(
      meta_.root, 0,
      [&](std::uint32_t flags, std::string_view key, std::string_view value) -> Result<void> {
        if ((flags & kBucketElement) == 0 || key != name) {
          return {};
        }
        if (value.size() < kBucketBytes) {
          return Damaged("a bucket is cut");
        }
        const auto root = LoadLittle<std::uint64_t>(value.data());
        if (root != 0) {
          return VisitPages(root, 1, visit_key);
        }
        const std::string page(value.substr(kBucketBytes));
        return page.size() < kPageHeadBytes ? Damaged("a bucket is cut")
                                            : VisitPage(page, 1, visit_key);
      });
}

}  // namespace firn::etcd
