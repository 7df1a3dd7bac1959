// SPDX-License-Identifier: Apache-2.0
#include "format/range_fragments.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "base/check.h"
#include "format/mapped_allocator.h"

namespace firn {

namespace {

// Balances copying a page against copying the list of pages.
constexpr std::size_t kFragmentPageBytes = 64 << 10;

}  // namespace

class RangeFragments::Page {
 public:
  explicit Page(std::span<const RangeFragment> fragments) {
    for (const RangeFragment& fragment : fragments) {
      bytes_ += BytesOf(fragment);
    }
    FIRN_CHECK(bytes_ <= UINT32_MAX, bytes_);
    char* const storage = MappedAllocator<char>().allocate(bytes_);
    records_ = {reinterpret_cast<Record*>(storage), fragments.size()};
    char* end = storage + records_.size_bytes();
    for (std::size_t i = 0; i < size(); ++i) {
      const RangeTombstone& range = fragments[i].range;
      char* const upper = std::ranges::copy(range.lower, end).out;
      std::construct_at(&records_[i], Record{range.sequence, fragments[i].replaced_at,
                                             static_cast<std::uint32_t>(end - storage),
                                             static_cast<std::uint32_t>(upper - storage)});
      end = std::ranges::copy(range.upper.value_or(""), upper).out;
    }
    Summarize();
  }
  ~Page() {
    if (counter_ != nullptr) {
      counter_->fetch_sub(memory_bytes(), std::memory_order_relaxed);
    }
    MappedAllocator<char>().deallocate(storage(), bytes_);
  }
  Page(const Page&) = delete;
  Page& operator=(const Page&) = delete;

  static std::size_t BytesOf(const RangeFragment& fragment) {
    return sizeof(Record) + fragment.range.lower.size() + fragment.range.upper.value_or("").size();
  }

  std::size_t size() const { return records_.size(); }
  RangeFragment at(std::size_t i) const {
    const Record& record = records_[i];
    const std::size_t end = i + 1 < size() ? records_[i + 1].lower_at : bytes_;
    const std::string_view upper(storage() + record.upper_at, end - record.upper_at);
    return {.range = {.lower = LowerOf(record),
                      .upper = upper.empty() ? std::nullopt : std::optional(upper),
                      .sequence = record.sequence},
            .replaced_at = record.replaced_at};
  }
  using Order = std::pair<std::uint64_t, std::string_view>;
  const Order& first() const { return first_; }
  std::size_t UpperBound(const Order& order) const {
    const auto after = std::ranges::upper_bound(records_, order, {}, [this](const Record& record) {
      return RangeFragment{{LowerOf(record), {}, record.sequence}, record.replaced_at}.order();
    });
    return static_cast<std::size_t>(after - records_.begin());
  }

  const RangeFragment& summary() const { return summary_; }
  std::uint64_t group_bits() const { return group_bits_; }
  std::size_t memory_bytes() const { return sizeof(Page) + bytes_; }
  void ChargeTo(const RangeMemoryCounter& counter) const {
    if (counter_ == nullptr) {
      counter_ = counter;
      counter_->fetch_add(memory_bytes(), std::memory_order_relaxed);
    }
  }

 private:
  // The upper key ends where the next record's keys begin. It is empty if the range is unbounded.
  struct Record {
    SequenceNumber sequence;
    SequenceNumber replaced_at;
    std::uint32_t lower_at;
    std::uint32_t upper_at;
  };

  char* storage() const { return reinterpret_cast<char*>(records_.data()); }
  std::string_view LowerOf(const Record& record) const {
    return {storage() + record.lower_at, record.upper_at - record.lower_at};
  }
  void Summarize() {
    summary_ = at(0);
    first_ = summary_.order();
    RangeTombstone& all = summary_.range;
    for (std::size_t i = 0; i < size(); ++i) {
      const RangeFragment fragment = at(i);
      all.lower = std::min(all.lower, fragment.range.lower);
      all.upper = all.EndsBefore(fragment.range) ? fragment.range.upper : all.upper;
      all.sequence = std::max(all.sequence, fragment.range.sequence);
      summary_.replaced_at = std::min(summary_.replaced_at, fragment.replaced_at);
      group_bits_ |= fragment.group() & -fragment.group();
    }
  }

  Order first_;
  std::span<Record> records_;  // Followed by the keys, in one allocation.
  std::size_t bytes_ = 0;
  RangeFragment summary_;
  std::uint64_t group_bits_ = 0;
  mutable RangeMemoryCounter counter_;
};

// Takes fragments and whole pages in order. Keys must stay valid until Finish.
class RangeFragments::Builder {
 public:
  void Add(const RangeFragment& fragment) {
    constexpr std::size_t kPendingBytesMax = 4 * kFragmentPageBytes;
    pending_.push_back(fragment);
    pending_bytes_ += Page::BytesOf(fragment);
    if (pending_bytes_ >= kPendingBytesMax) {
      WritePending();
    }
  }
  // Copies the page only if the fragments before it are too few for a page of their own.
  void Share(const std::shared_ptr<const Page>& page) {
    const bool absorbs = !pending_.empty() && pending_bytes_ < kFragmentPageBytes / 4;
    for (std::size_t i = 0; absorbs && i < page->size(); ++i) {
      Add(page->at(i));
    }
    WritePending();
    if (!absorbs) {
      Push(page);
    }
  }
  RangeFragments Finish() && {
    WritePending();
    return std::move(list_);
  }

 private:
  // Makes pages of equal size.
  void WritePending() {
    const std::size_t page_bytes = pending_bytes_ / (pending_bytes_ / kFragmentPageBytes + 1);
    for (std::span<const RangeFragment> rest = pending_; !rest.empty();) {
      std::size_t count = 0;
      for (std::size_t bytes = 0; count < rest.size() && bytes <= page_bytes; ++count) {
        bytes += Page::BytesOf(rest[count]);
      }
      Push(std::make_shared<const Page>(rest.first(count)));
      rest = rest.subspan(count);
    }
    pending_.clear();
    pending_bytes_ = 0;
  }
  void Push(std::shared_ptr<const Page> page) {
    list_.newest_ = std::max(list_.newest_, page->summary().range.sequence);
    list_.group_bits_ |= page->group_bits();
    list_.memory_bytes_ += page->memory_bytes();
    list_.pages_.push_back(std::move(page));
  }

  RangeFragments list_;
  std::vector<RangeFragment> pending_;
  std::size_t pending_bytes_ = 0;
};

RangeFragments RangeFragments::Replace(std::span<const RangeFragment> removed,
                                       std::span<const RangeFragment> added) const {
  Builder builder;
  const auto add_while = [&](const auto& is_due) {
    for (; !added.empty() && is_due(added.front()); added = added.subspan(1)) {
      builder.Add(added.front());
    }
  };
  for (std::size_t number = 0; number < pages_.size(); ++number) {
    const auto is_in_page = [&](const RangeFragment& fragment) {
      return number + 1 == pages_.size() || fragment.order() < pages_[number + 1]->first();
    };
    if ((removed.empty() || !is_in_page(removed.front())) &&
        (added.empty() || !is_in_page(added.front()))) {
      builder.Share(pages_[number]);
      continue;
    }
    for (std::size_t i = 0; i < pages_[number]->size(); ++i) {
      const RangeFragment old = pages_[number]->at(i);
      add_while([&old](const RangeFragment& fragment) { return fragment.order() < old.order(); });
      if (!removed.empty() && removed.front().order() == old.order()) {
        removed = removed.subspan(1);
      } else {
        builder.Add(old);
      }
    }
    add_while(is_in_page);
  }
  add_while([](const RangeFragment&) { return true; });
  return std::move(builder).Finish();
}

RangeFragments RangeFragments::Only(const Predicate& examine, const Predicate& keep) const {
  Builder builder;
  std::vector<RangeFragment> kept;
  for (const auto& page : pages_) {
    const bool is_examined = examine(page->summary());
    kept.clear();
    for (std::size_t i = 0; is_examined && i < page->size(); ++i) {
      if (const RangeFragment fragment = page->at(i); keep(fragment)) {
        kept.push_back(fragment);
      }
    }
    if (!is_examined || kept.size() == page->size()) {
      builder.Share(page);
      continue;
    }
    for (const RangeFragment& fragment : kept) {
      builder.Add(fragment);
    }
  }
  return std::move(builder).Finish();
}

RangeFragments::Position RangeFragments::After(std::uint64_t group, std::string_view key) const {
  const Page::Order order(group, key);
  const auto next = std::ranges::upper_bound(pages_.begin() + 1, pages_.end(), order, {},
                                             [](const auto& page) { return page->first(); });
  const auto page = static_cast<std::size_t>(next - pages_.begin()) - 1;
  return {.page = page, .fragment = pages_[page]->UpperBound(order)};
}

RangeFragment RangeFragments::At(std::uint64_t group, std::string_view key) const {
  RangeFragment gap{};
  if (empty()) {
    return gap;
  }
  const Position after = After(group, key);
  const Page& page = *pages_[after.page];
  if (after.fragment > 0) {
    const RangeFragment before = page.at(after.fragment - 1);
    if (before.group() == group) {
      if (before.range.EndsAfter(key)) {
        return before;
      }
      gap.range.lower = *before.range.upper;
    }
  }
  if (after.fragment < page.size() || after.page + 1 < pages_.size()) {
    const Page::Order next = after.fragment < page.size() ? page.at(after.fragment).order()
                                                          : pages_[after.page + 1]->first();
    if (next.first == group) {
      gap.range.upper = next.second;
    }
  }
  return gap;
}

void RangeFragments::ForEachIn(const RangeTombstone& range, const Visitor& visit) const {
  if (empty()) {
    return;
  }
  const Position after = After(0, range.lower);
  std::size_t i = std::max<std::size_t>(after.fragment, 1) - 1;
  for (std::size_t page = after.page; page < pages_.size(); ++page, i = 0) {
    for (; i < pages_[page]->size(); ++i) {
      const RangeFragment fragment = pages_[page]->at(i);
      if (fragment.group() != 0 || !range.EndsAfter(fragment.range.lower)) {
        return;
      }
      if (fragment.range.EndsAfter(range.lower)) {
        visit(fragment);
      }
    }
  }
}

void RangeFragments::ForEach(const Visitor& visit) const {
  for (const auto& page : pages_) {
    for (std::size_t i = 0; i < page->size(); ++i) {
      visit(page->at(i));
    }
  }
}

void RangeFragments::ChargeTo(const RangeMemoryCounter& counter) const {
  for (const auto& page : pages_) {
    page->ChargeTo(counter);
  }
}

}  // namespace firn
