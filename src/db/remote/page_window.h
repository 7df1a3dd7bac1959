// SPDX-License-Identifier: Apache-2.0
//
// The stored rows around an iterator's position. It keeps one page, and the range of which that
// page has every row. Pages grow while a scan goes on, so a short scan reads little and a long one
// makes few round trips. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "db/read/scan_bounds.h"
#include "db/remote/page.h"
#include "db/remote/read_view.h"

namespace firn::remote {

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
  const Entry* FindInPage(Cut from, bool is_forward);
  // Moves to the page after `start`. No row lies between `from` and `start`.
  Result<void> TurnPage(Cut from, Cut start, bool is_forward);

  const std::shared_ptr<ReadView> view_;
  const Keyspaces::Reference keyspace_;
  const ScanBounds bounds_;
  Query::Content content_ = Query::Content::kValues;
  std::uint32_t pages_before_ = 0;

  std::shared_ptr<const Page> page_;  // One that a transaction has kept may exceed the bounds.
  ScanBounds covered_;  // The page's range, and the empty range that the last search has crossed.
  std::size_t next_cut_ = 0;  // The index at which a scan continues.
};

}  // namespace firn::remote
