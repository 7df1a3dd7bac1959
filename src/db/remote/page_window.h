// SPDX-License-Identifier: Apache-2.0
//
// The stored rows around an iterator's position. It keeps one page, and the range of which that
// page has every row. Pages grow while a scan goes on, so a short scan reads little and a long one
// makes few round trips. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "db/read/scan_bounds.h"
#include "db/remote/read_view.h"

namespace firn::remote {

// A place between two keys, named by the key after it. Nullopt is the place after all keys.
using Cut = std::optional<std::string_view>;

class PageWindow {
 public:
  // The bounds must be in order.
  PageWindow(std::shared_ptr<ReadView> view, Keyspaces::Reference keyspace, ScanBounds bounds)
      : view_(std::move(view)), keyspace_(std::move(keyspace)), bounds_(std::move(bounds)) {}

  // Returns the nearest row from a cut within the bounds, or null. It is valid until the next call.
  Result<const Entry*> Find(Cut from, bool is_forward);
  void SkipValues() { content_ = Query::Content::kKeys; }

  const ScanBounds& bounds() const { return bounds_; }
  const ReadView& view() const { return *view_; }

 private:
  static constexpr std::uint32_t kFirstPageKeys = 32;

  const Entry* FindInPage(Cut from, bool is_forward);
  // Reads the page after `start`. No row lies between `from` and `start`.
  Result<void> Fetch(Cut from, Cut start, bool is_forward);

  const std::shared_ptr<ReadView> view_;
  const Keyspaces::Reference keyspace_;
  const ScanBounds bounds_;
  Query::Content content_ = Query::Content::kValues;
  std::uint32_t page_keys_ = kFirstPageKeys;

  ResponseBuffer buffer_;
  std::vector<Entry> entries_;  // In ascending order.
  ScanBounds covered_;
  bool has_page_ = false;
  std::size_t next_cut_ = 0;  // The index at which a scan continues.
};

}  // namespace firn::remote
