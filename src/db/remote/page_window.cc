// SPDX-License-Identifier: Apache-2.0
#include "db/remote/page_window.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"
#include "db/remote/spans.h"

namespace firn::remote {

std::optional<const Entry*> PageWindow::Find(Cut from, bool is_forward) {
  constexpr const Entry* kNoRow = nullptr;
  if (is_forward && !from) {
    return kNoRow;
  }
  if (page_ == nullptr || Precedes(from, covered_.lower) || Precedes(covered_.upper, from)) {
    pages_before_ = 0;
    early_ = nullptr;
    return Want(from, from, is_forward);
  }
  if (const Entry* const found = FindInPage(from, is_forward)) {
    const bool is_within =
        is_forward ? Precedes(found->key, bounds_.upper) : found->key >= bounds_.lower;
    return is_within ? found : kNoRow;
  }
  if (has_reached_bound(is_forward)) {
    return kNoRow;
  }
  ++pages_before_;
  if (is_forward != wanted_.is_forward) {
    early_ = nullptr;
  }
  return Want(from, is_forward ? Cut(covered_.upper) : Cut(covered_.lower), is_forward);
}

std::nullopt_t PageWindow::Want(Cut from, Cut start, bool is_forward) {
  wanted_ = {std::optional<std::string>(from), std::optional<std::string>(start), is_forward};
  return std::nullopt;
}

bool PageWindow::has_reached_bound(bool is_forward) const {
  return is_forward ? !Precedes(covered_.upper, bounds_.upper) : covered_.lower <= bounds_.lower;
}

const Entry* PageWindow::FindInPage(Cut from, bool is_forward) {
  const std::vector<Entry>& entries = page_->entries;
  const auto is_before = [from](const Entry& entry) { return Precedes(entry.key, from); };
  std::size_t at = std::min(next_cut_, entries.size());
  if ((at > 0 && !is_before(entries[at - 1])) || (at < entries.size() && is_before(entries[at]))) {
    at = static_cast<std::size_t>(std::ranges::partition_point(entries, is_before) -
                                  entries.begin());
  }
  if (at == (is_forward ? entries.size() : 0)) {
    return nullptr;
  }
  next_cut_ = is_forward ? at + 1 : at - 1;
  return &entries[std::min(at, next_cut_)];
}

ScanBounds PageWindow::BoundsAfter(Cut start, bool is_forward) const {
  return is_forward ? ScanBounds{std::string(start.value_or("")), bounds_.upper}
                    : ScanBounds{bounds_.lower, std::optional<std::string>(start)};
}

ReadRequest PageWindow::RequestFor(const ScanBounds& rest, bool is_forward,
                                   std::uint32_t pages_before) const {
  return PageRequestFor(SpanOf(IdOf(keyspace_), rest.lower, rest.upper), is_forward, content_,
                        PageSizeAfter(pages_before));
}

Task<void> PageWindow::FetchPage() {
  const std::unique_ptr<EarlyPage> early = std::move(early_);
  const ScanBounds rest = BoundsAfter(wanted_.start, wanted_.is_forward);
  ReadRequest request = RequestFor(rest, wanted_.is_forward, pages_before_);
  FIRN_CO_TRY_ASSIGN(page_, co_await view_->ReadPage(std::move(request), early.get()));
  covered_ = page_->covered;
  if (Precedes(wanted_.from, covered_.lower)) {
    covered_.lower = wanted_.from.value_or("");
  } else if (Precedes(covered_.upper, wanted_.from)) {
    covered_.upper = wanted_.from;
  }
  RequestNextPage(wanted_.is_forward);
  co_return {};
}

// A scan that has passed two pages is probably an export, or another one that reads to its end. An
// earlier request would make each scan of a few hundred rows download thousands.
void PageWindow::RequestNextPage(bool is_forward) {
  constexpr std::uint32_t kPagesOfLongScan = 2;
  if (pages_before_ < kPagesOfLongScan || has_reached_bound(is_forward)) {
    return;
  }
  auto early = std::make_unique<EarlyPage>();
  early->bounds = BoundsAfter(is_forward ? Cut(covered_.upper) : Cut(covered_.lower), is_forward);
  early->request = RequestFor(early->bounds, is_forward, pages_before_ + 1);
  if (view_->StartEarly(*early)) {
    early_ = std::move(early);
  }
}

}  // namespace firn::remote
