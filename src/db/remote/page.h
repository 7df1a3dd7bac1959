// SPDX-License-Identifier: Apache-2.0
//
// One page of a scan: what to ask for, and what came back. Both are plain values that do not depend
// on an iterator's position, so a page can be requested early or kept for later.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "db/read/scan_bounds.h"
#include "db/remote/connection.h"

namespace firn::remote {

// A place between two keys, named by the key after it. Nullopt is the place after all keys.
using Cut = std::optional<std::string_view>;

struct PageSize {
  std::uint32_t keys = 0;
  std::uint32_t bytes = 0;
};

// `pages_before` counts the pages that the scan has passed since its last seek.
PageSize PageSizeAfter(std::uint32_t pages_before);

struct Page {
  ScanBounds covered{};          // The page has every row of this range.
  std::vector<Entry> entries{};  // In ascending order.
  bool has_values = true;
  ResponseBuffer buffer{};
};

// The request refers to the keys of `span`.
ReadRequest PageRequestFor(const Span& span, bool is_forward, Query::Content content,
                           PageSize size);
Page PageOf(const Query& query, ReadResponse response);

}  // namespace firn::remote
