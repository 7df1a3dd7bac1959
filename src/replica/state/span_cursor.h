// SPDX-License-Identifier: Apache-2.0
//
// Walks the live keys of a span in a replica's store. In the default keyspace it skips the reserved
// rows and the other keyspaces. May wait for the disk. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "db/engine.h"
#include "format/expiry.h"
#include "replica/types/span.h"

namespace firn {

struct SpanScan {
  const Snapshot* snapshot = nullptr;  // Must outlive the cursor. Null reads the latest state.
  bool reverse = false;
  ReadMode mode = ReadMode::kValues;
  bool fill_cache = true;
  std::optional<bool> has_keyspaces{};  // If unset and needed, it is read from the DatabaseRow.
};

class SpanCursor {
 public:
  // Starts at the first key in the scan's direction. The engine must outlive the cursor.
  SpanCursor(const Engine& engine, const Span& span, const SpanScan& scan);
  SpanCursor(SpanCursor&&) noexcept;
  ~SpanCursor();

  bool valid() const;
  void Next();
  // Tells an error from the end.
  const Result<void>& status() const { return status_; }

  std::string_view key() const;  // Without the keyspace's prefix.
  std::string_view value() const;
  std::uint64_t revision() const;
  std::optional<UnixTime> expires() const;

 private:
  void OpenNextRange();

  const Engine& engine_;
  SpanScan scan_;
  std::size_t prefix_bytes_;
  std::vector<StoredRange> ranges_;                   // Those that are left, the next one last.
  std::unique_ptr<internal::DatabaseIterator> rows_;  // Null at the end.
  Result<void> status_;
};

}  // namespace firn
