// SPDX-License-Identifier: Apache-2.0
//
// The rows of a store (rows.h) as of one moment, and where such states come from.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/rows.h"
#include "firn/result.h"

namespace firn::etcd {

// Walks over some rows in their order. Name and value hold until the next step.
class RowCursor {
 public:
  virtual ~RowCursor() = default;
  // Whether it stands on a row; the rest but Seek and status requires that.
  virtual bool valid() const = 0;
  virtual std::string_view name() const = 0;
  virtual std::string_view value() const = 0;
  virtual std::uint64_t sequence() const = 0;  // At which the row was written.
  virtual void Next() = 0;
  // To the first row that is not before the name.
  virtual void Seek(std::string_view name) = 0;
  // What ended the walk, if it was not the last row.
  virtual Result<void> status() const = 0;
};

class RowReader {
 public:
  struct Row {
    std::string value;
    std::uint64_t sequence = 0;  // At which it was written.
  };

  virtual ~RowReader() = default;
  virtual Result<std::optional<Row>> Get(std::string_view name) const = 0;
  // Stands on the first row of the range. The reader outlives it.
  virtual std::unique_ptr<RowCursor> Open(const RowRange& range) const = 0;

  using Visit = std::function<Result<bool>(std::string_view name, std::string_view value)>;
  // The rows of the range in order, until `visit` returns false.
  Result<void> Scan(const RowRange& range, const Visit& visit) const;
  // The same for the states of keys; one key costs no walk.
  Result<void> ScanKeys(const KeyInterval& keys, const Visit& visit) const;
};

// The moments that are kept. Thread-safe.
class History {
 public:
  virtual ~History() = default;
  // Null when that moment is no longer kept. Later than all: now.
  virtual std::unique_ptr<RowReader> At(std::uint64_t sequence) const = 0;
};

}  // namespace firn::etcd
