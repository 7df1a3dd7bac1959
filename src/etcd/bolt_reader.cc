// SPDX-License-Identifier: Apache-2.0
#include "etcd/bolt_reader.h"

#include <span>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "etcd/bolt.h"

namespace firn::etcd {

using namespace bolt;

namespace {

constexpr int kTreeDepthMax = 32;
constexpr std::uint64_t kPageBytesMin = std::uint64_t{1} << 10;
constexpr std::uint64_t kPageBytesMax = std::uint64_t{64} << 10;

Error Damaged(const std::string& what) { return {ErrorCode::kCorruption, what}; }

}  // namespace

struct BoltReader::Page {
  struct Element {
    std::uint32_t flags = 0;
    std::string_view key{};
    std::string_view value{};
    std::uint64_t child = 0;
  };

  std::string name;   // For errors.
  std::string bytes;  // At least a header.
  bool is_inline = false;
  std::uint64_t unused_bytes_max = 0;

  std::uint16_t flags() const { return LoadLittle<std::uint16_t>(bytes.data() + 8); }
  Error Damage(const char* how) const { return Damaged(name + " " + how); }

  Result<std::vector<Element>> Elements() const {
    const std::size_t count = LoadLittle<std::uint16_t>(bytes.data() + 10);
    const bool is_branch = flags() == kBranchPage && count > 0 && !is_inline;
    std::uint64_t end = kPageHeadBytes + count * kElementBytes;
    if ((!is_branch && flags() != kLeafPage) || end > bytes.size()) {
      return Damage("has an invalid header");
    }
    const std::string_view all = bytes;
    std::vector<Element> elements(count);
    for (std::size_t i = 0; i < count; ++i) {
      const std::size_t at = kPageHeadBytes + i * kElementBytes;
      Decoder in(all.substr(at, kElementBytes));
      Element& element = elements[i];
      element.flags = is_branch ? 0 : in.Little<std::uint32_t>();
      const std::uint64_t key = at + in.Little<std::uint32_t>();
      const std::uint64_t key_size = in.Little<std::uint32_t>();
      const std::uint64_t value_size = is_branch ? 0 : in.Little<std::uint32_t>();
      element.child = is_branch ? in.Little<std::uint64_t>() : 0;
      if (key != end || key_size == 0 || key + key_size + value_size > all.size()) {
        return Damage("has an invalid element");
      }
      element.key = all.substr(key, key_size);
      element.value = all.substr(key + key_size, value_size);
      end += key_size + value_size;
    }
    if (all.size() - end > unused_bytes_max) {
      return Damage("is longer than its elements");
    }
    return elements;
  }
};

struct BoltReader::Traversal {
  std::vector<bool>& seen;
  const Visit& visit;
  std::uint32_t element_flags = 0;
  bool is_last_only = false;
  std::string previous_key{};
};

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
  meta.freelist = in.Little<std::uint64_t>();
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

// The second meta is one page in. Without the first, each page size is tried.
Result<BoltReader> BoltReader::Open(std::shared_ptr<const ReadableFile> file) {
  const Result<Meta> first = ReadMeta(*file, 0);
  Result<Meta> second = first ? ReadMeta(*file, first->page_bytes) : first;
  for (std::uint64_t at = kPageBytesMin; !first && !second && at <= kPageBytesMax; at *= 2) {
    second = ReadMeta(*file, at);
  }
  if (!first && !second) {
    return first.error();
  }
  const bool takes_second = second && (!first || second->txid > first->txid);
  const Meta& meta = takes_second ? *second : *first;
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  if (meta.pages > size / meta.page_bytes) {  // The page count bounds every allocation below.
    return Damaged("the file is too short for its " + std::to_string(meta.pages) + " pages");
  }
  BoltReader reader(std::move(file), meta);
  if (meta.freelist != kNoFreelist) {
    std::vector<bool> seen(meta.pages);
    FIRN_TRY_ASSIGN(const Page page, reader.ReadPage(meta.freelist, seen));
    if (page.flags() != kFreelistPage) {
      return page.Damage("is not the list of free pages");
    }
  }
  return reader;
}

Result<BoltReader::Page> BoltReader::ReadPage(std::uint64_t id, std::vector<bool>& seen) const {
  Page page{"page " + std::to_string(id), std::string(meta_.page_bytes, '\0')};
  page.unused_bytes_max = meta_.page_bytes;
  if (id >= meta_.pages) {
    return page.Damage("is out of range");
  }
  FIRN_TRY_ASSIGN(std::size_t size, file_->Read(id * meta_.page_bytes, page.bytes));
  if (LoadLittle<std::uint64_t>(page.bytes.data()) != id) {
    return page.Damage("has the ID of another page");
  }
  const auto overflow = LoadLittle<std::uint32_t>(page.bytes.data() + 12);
  if (overflow >= meta_.pages - id) {
    return page.Damage("extends past the end of the file");
  }
  for (std::uint64_t part = id; part <= id + overflow; ++part) {
    if (seen[part]) {
      return page.Damage("is referenced twice");
    }
    seen[part] = true;
  }
  if (overflow > 0) {
    page.bytes.resize(meta_.page_bytes * (std::uint64_t{1} + overflow));
    const std::span<char> rest = std::span(page.bytes).subspan(meta_.page_bytes);
    FIRN_TRY_ASSIGN(const std::size_t more, file_->Read((id + 1) * meta_.page_bytes, rest));
    size += more;
  }
  if (size != page.bytes.size()) {
    return page.Damage("is truncated");
  }
  return page;
}

Result<void> BoltReader::VisitPage(const Page& page, std::string_view first_key, int depth,
                                   Traversal& traversal) const {
  if (depth > kTreeDepthMax) {
    return Damaged("the page tree is too deep");
  }
  FIRN_TRY_ASSIGN(const std::vector<Page::Element> elements, page.Elements());
  if (!first_key.empty() && (elements.empty() || elements.front().key != first_key)) {
    return page.Damage("does not begin with the key that its parent has for it");
  }
  const std::size_t skipped = traversal.is_last_only && !elements.empty() ? elements.size() - 1 : 0;
  for (const Page::Element& element : std::span(elements).subspan(skipped)) {
    if (page.flags() == kBranchPage) {
      FIRN_TRY_ASSIGN(const Page child, ReadPage(element.child, traversal.seen));
      FIRN_TRY(VisitPage(child, element.key, depth + 1, traversal));
    } else if (element.flags != traversal.element_flags) {
      return page.Damage("has an element of the wrong kind");
    } else if (element.key <= traversal.previous_key) {
      return page.Damage("has a key that is out of order");
    } else {
      traversal.previous_key = element.key;
      FIRN_TRY(traversal.visit(element.key, element.value));
    }
  }
  return {};
}

Result<void> BoltReader::VisitBuckets(const Visit& visit, std::vector<bool>& seen) const {
  FIRN_TRY_ASSIGN(const Page root, ReadPage(meta_.root, seen));
  Traversal buckets{.seen = seen, .visit = visit, .element_flags = kBucketElement};
  return VisitPage(root, {}, 0, buckets);
}

// A small bucket is stored inline in its parent's value.
Result<void> BoltReader::Traverse(std::string_view name, const Visit& visit,
                                  bool is_last_only) const {
  std::vector<bool> seen(meta_.pages);
  const auto visit_bucket = [&](std::string_view key, std::string_view value) -> Result<void> {
    if (key != name) {
      return {};
    }
    const auto root = Decoder(value).Little<std::uint64_t>();
    if (root == 0 ? value.size() < kBucketBytes + kPageHeadBytes : value.size() != kBucketBytes) {
      return Damaged("a bucket has an invalid header");
    }
    Page page{"a small bucket", std::string(value.substr(kBucketBytes)), true};
    if (root != 0) {
      FIRN_TRY_ASSIGN(page, ReadPage(root, seen));
    }
    Traversal keys{.seen = seen, .visit = visit, .is_last_only = is_last_only};
    return VisitPage(page, {}, 1, keys);
  };
  return VisitBuckets(visit_bucket, seen);
}

Result<std::vector<std::string>> BoltReader::ListBuckets() const {
  std::vector<bool> seen(meta_.pages);
  std::vector<std::string> names;
  const auto note = [&names](std::string_view name, std::string_view) {
    names.emplace_back(name);
    return Result<void>();
  };
  FIRN_TRY(VisitBuckets(note, seen));
  return names;
}

Result<void> BoltReader::VisitBucket(std::string_view name, const Visit& visit) const {
  return Traverse(name, visit, false);
}

Result<void> BoltReader::VisitLast(std::string_view name, const Visit& visit) const {
  return Traverse(name, visit, true);
}

}  // namespace firn::etcd
