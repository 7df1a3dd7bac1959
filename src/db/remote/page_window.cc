// SPDX-License-Identifier: Apache-2.0
#include "db/remote/page_window.h"

#include <algorithm>
#include <string>

#include "base/check.h"
#include "db/remote/spans.h"

namespace firn::remote {

Result<const Entry*> PageWindow::Find(Cut from, bool is_forward) {
  constexpr std::uint32_t kPageKeysMax = 1 << 16;
  constexpr std::uint32_t kPageGrowth = 4;
  if (is_forward && !from) {
    return static_cast<const Entry*>(nullptr);
  }
  if (!has_page_ || Precedes(from, covered_.lower) || Precedes(covered_.upper, from)) {
    page_keys_ = kFirstPageKeys;
    FIRN_TRY(Fetch(from, from, is_forward));
  }
  for (;;) {
    const Entry* const found = FindInPage(from, is_forward);
    if (found != nullptr ||
        (is_forward ? covered_.upper == bounds_.upper : covered_.lower == bounds_.lower)) {
      return found;
    }
    page_keys_ = std::min(page_keys_ * kPageGrowth, kPageKeysMax);
    FIRN_TRY(Fetch(from, is_forward ? Cut(covered_.upper) : Cut(covered_.lower), is_forward));
  }
}

const Entry* PageWindow::FindInPage(Cut from, bool is_forward) {
  const auto is_before = [from](const Entry& entry) { return Precedes(entry.key, from); };
  std::size_t at = std::min(next_cut_, entries_.size());
  if ((at > 0 && !is_before(entries_[at - 1])) ||
      (at < entries_.size() && is_before(entries_[at]))) {
    at = static_cast<std::size_t>(std::ranges::partition_point(entries_, is_before) -
                                  entries_.begin());
  }
  if (at == (is_forward ? entries_.size() : 0)) {
    return nullptr;
  }
  next_cut_ = is_forward ? at + 1 : at - 1;
  return &entries_[std::min(at, next_cut_)];
}

Result<void> PageWindow::Fetch(Cut from, Cut start, bool is_forward) {
  constexpr std::uint32_t kPageBytesPerKey = 1 << 10;
  const Query query{.span = is_forward ? SpanOf(IdOf(keyspace_), start.value_or(""), bounds_.upper)
                                       : SpanOf(IdOf(keyspace_), bounds_.lower, start),
                    .limit = page_keys_,
                    .is_reverse = !is_forward,
                    .content = content_};
  FIRN_TRY_ASSIGN(ReadResponse response,
                  view_->Read({.queries = {query},
                               .opens = ReadRequest::Opens::kIfRest,
                               .page_bytes = page_keys_ * kPageBytesPerKey}));
  QueryResult& result = response.results.front();
  if (is_forward) {
    covered_.lower = from.value_or("");
    covered_.upper = result.rest ? result.rest->lower : Cut(bounds_.upper);
  } else {
    covered_.lower = result.rest ? result.rest->upper.value_or(bounds_.lower) : bounds_.lower;
    covered_.upper = from;
    std::ranges::reverse(result.entries);
  }
  entries_ = std::move(result.entries);
  buffer_ = std::move(response.buffer);
  has_page_ = true;
  return {};
}

}  // namespace firn::remote
