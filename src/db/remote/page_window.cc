// SPDX-License-Identifier: Apache-2.0
#include "db/remote/page_window.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"
#include "db/remote/spans.h"

namespace firn::remote {

Result<const Entry*> PageWindow::Find(Cut from, bool is_forward) {
  constexpr const Entry* kNoRow = nullptr;
  if (is_forward && !from) {
    return kNoRow;
  }
  if (page_ == nullptr || Precedes(from, covered_.lower) || Precedes(covered_.upper, from)) {
    pages_before_ = 0;
    FIRN_TRY(TurnPage(from, from, is_forward));
  }
  for (;;) {
    if (const Entry* const found = FindInPage(from, is_forward)) {
      const bool is_within =
          is_forward ? Precedes(found->key, bounds_.upper) : found->key >= bounds_.lower;
      return is_within ? found : kNoRow;
    }
    if (is_forward ? !Precedes(covered_.upper, bounds_.upper) : covered_.lower <= bounds_.lower) {
      return kNoRow;
    }
    ++pages_before_;
    FIRN_TRY(TurnPage(from, is_forward ? Cut(covered_.upper) : Cut(covered_.lower), is_forward));
  }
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

Result<void> PageWindow::TurnPage(Cut from, Cut start, bool is_forward) {
  const Span span = is_forward ? SpanOf(IdOf(keyspace_), start.value_or(""), bounds_.upper)
                               : SpanOf(IdOf(keyspace_), bounds_.lower, start);
  FIRN_TRY_ASSIGN(page_, view_->ReadPage(PageRequestFor(span, is_forward, content_,
                                                        PageSizeAfter(pages_before_))));
  covered_ = page_->covered;
  if (Precedes(from, covered_.lower)) {
    covered_.lower = from.value_or("");
  } else if (Precedes(covered_.upper, from)) {
    covered_.upper = from;
  }
  return {};
}

}  // namespace firn::remote
