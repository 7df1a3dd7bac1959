// SPDX-License-Identifier: Apache-2.0
#include "sstable/free_extents.h"

#include <algorithm>
#include <bit>
#include <new>

#include "base/check.h"
#include "base/coding.h"
#include "base/page.h"
#include "sstable/page_runs.h"

namespace firn {

struct FreeExtents::Extent {
  std::size_t bytes;
  Extent* previous;
  Extent* next;
};

namespace {

constexpr std::size_t kClassesPerDoubling = 16;
static_assert(PageRuns::kRegionBytes / FreeExtents::kLineBytes == 8 * PageRuns::kHeaderBytes);

// The spacing of size classes from `bytes` on, a power of two.
std::size_t ClassStep(std::size_t bytes) {
  return std::max(FreeExtents::kLineBytes, std::bit_floor(bytes) / kClassesPerDoubling);
}

// The largest class that fits in `bytes`.
std::size_t ClassWithin(std::size_t bytes) {
  const int shift = std::countr_zero(ClassStep(bytes));
  const int doublings = shift - std::countr_zero(FreeExtents::kLineBytes);
  return kClassesPerDoubling * static_cast<std::size_t>(doublings) + (bytes >> shift);
}

// The bit that marks a line as the first or last of a free extent.
class EdgeMark {
 public:
  explicit EdgeMark(char* line) {
    const std::size_t offset = reinterpret_cast<std::uintptr_t>(line) % PageRuns::kRegionBytes;
    const std::size_t index = offset / FreeExtents::kLineBytes;
    word_ = reinterpret_cast<std::uint64_t*>(line - offset) + index / 64;
    bit_ = std::uint64_t{1} << (index % 64);
  }
  bool is_set() const { return (*word_ & bit_) != 0; }
  void Set(bool is_edge) { *word_ = is_edge ? *word_ | bit_ : *word_ & ~bit_; }

 private:
  std::uint64_t* word_;
  std::uint64_t bit_;
};

void MarkEdges(std::span<char> memory, bool is_free) {
  EdgeMark(&memory.front()).Set(is_free);
  EdgeMark(&memory.back()).Set(is_free);
}

std::span<char> PagesWithin(std::span<char> memory) {
  const auto address = reinterpret_cast<std::uintptr_t>(memory.data());
  const std::uintptr_t begin = SystemPageUp(address);
  const std::uintptr_t end = SystemPageDown(address + memory.size());
  return begin < end ? memory.subspan(begin - address, end - begin) : std::span<char>();
}

}  // namespace

std::size_t FreeExtents::ClassBytes(std::size_t bytes) {
  const std::size_t step = ClassStep(bytes);
  return std::max(kLineBytes, (bytes + step - 1) & ~(step - 1));
}

FreeExtents::Extent* FreeExtents::Lists::SmallestFrom(std::size_t size_class) const {
  for (; size_class < kClasses; size_class = (size_class | 63) + 1) {
    if (const std::uint64_t used = is_used[size_class / 64] >> (size_class % 64); used != 0) {
      return first[size_class + static_cast<std::size_t>(std::countr_zero(used))];
    }
  }
  return nullptr;
}

FreeExtents::Extent* FreeExtents::Lists::Largest() const {
  for (std::size_t word = is_used.size(); word-- > 0;) {
    if (is_used[word] != 0) {
      return first[64 * word + 63 - static_cast<std::size_t>(std::countl_zero(is_used[word]))];
    }
  }
  return nullptr;
}

FreeExtents::Lists& FreeExtents::ListsOf(std::span<char> memory) {
  return PagesWithin(memory).empty() ? without_pages_ : with_pages_;
}

void FreeExtents::Link(std::span<char> memory) {
  if (memory.empty()) {
    return;
  }
  Lists& lists = ListsOf(memory);
  const std::size_t size_class = ClassWithin(memory.size());
  auto* const extent = new (memory.data()) Extent{memory.size(), nullptr, lists.first[size_class]};
  if (extent->next != nullptr) {
    extent->next->previous = extent;
  }
  lists.first[size_class] = extent;
  lists.is_used[size_class / 64] |= std::uint64_t{1} << (size_class % 64);
  StoreLittle<std::uint64_t>(memory.last(sizeof(std::uint64_t)).data(), memory.size());
  MarkEdges(memory, true);
}

std::span<char> FreeExtents::Unlink(Extent* extent) {
  const std::span<char> memory(reinterpret_cast<char*>(extent), extent->bytes);
  Lists& lists = ListsOf(memory);
  const std::size_t size_class = ClassWithin(memory.size());
  (extent->previous != nullptr ? extent->previous->next : lists.first[size_class]) = extent->next;
  if (extent->next != nullptr) {
    extent->next->previous = extent->previous;
  } else if (extent->previous == nullptr) {
    lists.is_used[size_class / 64] &= ~(std::uint64_t{1} << (size_class % 64));
  }
  MarkEdges(memory, false);
  return memory;
}

void FreeExtents::Add(std::span<char> memory) {
  char* begin = memory.data();
  char* end = begin + memory.size();
  FIRN_CHECK(!EdgeMark(begin).is_set() && !EdgeMark(end - 1).is_set(), "double free");
  if (EdgeMark(begin - 1).is_set()) {  // The header precedes the first extent, and is not marked.
    begin -= LoadLittle<std::uint64_t>(begin - sizeof(std::uint64_t));
    Unlink(reinterpret_cast<Extent*>(begin));
  }
  if (reinterpret_cast<std::uintptr_t>(end) % PageRuns::kRegionBytes != 0 &&
      EdgeMark(end).is_set()) {
    end += Unlink(reinterpret_cast<Extent*>(end)).size();
  }
  Link({begin, end});
}

FreeExtents::Extent* FreeExtents::BestFit(std::size_t bytes) const {
  Extent* const extent = without_pages_.SmallestFrom(ClassWithin(bytes));
  return extent != nullptr ? extent : with_pages_.SmallestFrom(ClassWithin(bytes));
}

bool FreeExtents::Fits(std::size_t bytes) const { return BestFit(bytes) != nullptr; }

char* FreeExtents::Take(std::size_t bytes) {
  Extent* const extent = BestFit(bytes);
  if (extent == nullptr) {
    return nullptr;
  }
  const std::span<char> memory = Unlink(extent);
  Link(memory.subspan(bytes));
  return memory.data();
}

std::span<char> FreeExtents::TakePages(std::size_t bytes, From from) {
  Extent* const extent =
      from == From::kLargest ? with_pages_.Largest() : with_pages_.SmallestFrom(0);
  if (extent == nullptr) {
    return {};
  }
  const std::span<char> memory = Unlink(extent);
  std::span<char> pages = PagesWithin(memory);
  pages = pages.last(std::min<std::size_t>(pages.size(), SystemPageUp(bytes)));
  Link({memory.data(), pages.data()});
  Link({pages.data() + pages.size(), memory.data() + memory.size()});
  return pages;
}

}  // namespace firn
