// SPDX-License-Identifier: Apache-2.0
//
// The interfaces through which the rows of rows.h are read, now or at an earlier sequence.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/rows.h"
#include "firn/result.h"

namespace firn::etcd {

// Iterates over rows in order. The name and value are valid until the cursor moves.
class RowCursor {
 public:
  virtual ~RowCursor() = default;
  // Must be true before calling anything other than Seek and status.
  virtual bool valid() const = 0;
  virtual std::string_view name() const = 0;
  virtual std::string_view value() const = 0;
  virtual std::uint64_t sequence() const = 0;  // The row's write sequence.
  virtual void Next() = 0;
  // Moves to the first row at or after `name`.
  virtual void Seek(std::string_view name) = 0;
  // The error that stopped the iteration, if any.
  virtual Result<void> status() const = 0;
};

class RowReader {
 public:
  struct Row {
    std::string value;
    std::uint64_t sequence = 0;  // The row's write sequence.
  };

  virtual ~RowReader() = default;
  virtual Result<std::optional<Row>> Get(std::string_view name) const = 0;
  // Returns a cursor at the first row of the range. The reader must outlive it.
  virtual std::unique_ptr<RowCursor> Open(const RowRange& range) const = 0;

  using Visit = std::function<Result<bool>(std::string_view name, std::string_view value)>;
  // Visits the rows of the range in order, until `visit` returns false.
  Result<void> Scan(const RowRange& range, const Visit& visit) const;
  // Like Scan, for 'k' rows. Uses a point lookup for a single key.
  Result<void> ScanKeys(const KeyInterval& keys, const Visit& visit) const;
};

// Provides readers at retained sequences. Thread-safe.
class History {
 public:
  struct RowAt {
    std::string name;
    std::uint64_t sequence = 0;
  };
  using Values = std::vector<std::optional<std::string>>;

  virtual ~History() = default;
  // Returns null if `sequence` is no longer retained. A future sequence reads the current state.
  virtual std::unique_ptr<RowReader> At(std::uint64_t sequence) const = 0;
  // Like At, but the reader's Get fails with kBusy instead of waiting for the disk.
  virtual std::unique_ptr<RowReader> InMemoryAt(std::uint64_t sequence) const = 0;
  // Reads rows with overlapping disk requests. Returns the leading values that fit in `bytes_max`,
  // but at least one. The caller must hold a reader at or before all sequences.
  virtual Result<Values> ReadTogether(std::span<const RowAt> rows, std::size_t bytes_max) const = 0;
};

}  // namespace firn::etcd
