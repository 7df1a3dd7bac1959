// SPDX-License-Identifier: Apache-2.0
//
// The stored rows around an iterator's position. It keeps one page, and the range of which that
// page has every row. Pages grow while a scan goes on, so a short scan reads little and a long one
// makes few round trips. A long one also requests its next page while it reads the current one.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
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

  // Returns the nearest row from a cut within the bounds, or null. It is valid until the next page
  // arrives. If it returns nullopt, await FetchPage and ask again.
  std::optional<const Entry*> Find(Cut from, bool is_forward);
  Task<void> FetchPage();
  void SkipValues() {
    content_ = Query::Content::kKeys;
    early_ = nullptr;
  }

  const ScanBounds& bounds() const { return bounds_; }
  const ReadView& view() const { return *view_; }

 private:
  // The page after `start`. No row lies between `from` and `start`.
  struct Wanted {
    std::optional<std::string> from;
    std::optional<std::string> start;
    bool is_forward = true;
  };

  const Entry* FindInPage(Cut from, bool is_forward);
  std::nullopt_t Want(Cut from, Cut start, bool is_forward);
  bool has_reached_bound(bool is_forward) const;
  ScanBounds BoundsAfter(Cut start, bool is_forward) const;
  ReadRequest RequestFor(const ScanBounds& rest, bool is_forward, std::uint32_t pages_before) const;
  void RequestNextPage(bool is_forward);

  const std::shared_ptr<ReadView> view_;
  const Keyspaces::Reference keyspace_;
  const ScanBounds bounds_;
  Query::Content content_ = Query::Content::kValues;
  std::uint32_t pages_before_ = 0;

  std::shared_ptr<const Page> page_;  // One that a transaction has kept may exceed the bounds.
  ScanBounds covered_;  // The page's range, and the empty range that the last search has crossed.
  std::size_t next_cut_ = 0;  // The index at which a scan continues.
  Wanted wanted_;
  std::unique_ptr<EarlyPage> early_;  // The page after page_, in the direction of wanted_.
};

}  // namespace firn::remote
