// SPDX-License-Identifier: Apache-2.0
#include "db/remote/page.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "db/remote/spans.h"

namespace firn::remote {

// Most scans stop after a few rows, so the first page is small. For one that goes on, a round trip
// costs more than a thousand small rows do. The bytes limit what large rows can waste.
PageSize PageSizeAfter(std::uint32_t pages_before) {
  constexpr std::array<PageSize, 5> kSizes{{{.keys = 32, .bytes = 32 << 10},
                                            {.keys = 1 << 10, .bytes = 256 << 10},
                                            {.keys = 4 << 10, .bytes = 1 << 20},
                                            {.keys = 16 << 10, .bytes = 8 << 20},
                                            {.keys = 64 << 10, .bytes = 64 << 20}}};
  return kSizes[std::min<std::size_t>(pages_before, kSizes.size() - 1)];
}

ReadRequest PageRequestFor(const Span& span, bool is_forward, Query::Content content,
                           PageSize size) {
  const Query query{
      .span = span, .limit = size.keys, .is_reverse = !is_forward, .content = content};
  return {.queries = {query}, .opens = ReadRequest::Opens::kIfRest, .page_bytes = size.bytes};
}

Page PageOf(const Query& query, ReadResponse response) {
  QueryResult& result = response.results.front();
  Page page{.covered = BoundsOfSpan(query.span),
            .entries = std::move(result.entries),
            .has_values = query.content == Query::Content::kValues,
            .buffer = std::move(response.buffer)};
  if (query.is_reverse) {
    std::ranges::reverse(page.entries);
    if (result.rest) {
      page.covered.lower = result.rest->upper.value_or(query.span.lower);
    }
  } else if (result.rest) {
    page.covered.upper = result.rest->lower;
  }
  return page;
}

}  // namespace firn::remote
