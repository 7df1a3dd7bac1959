// SPDX-License-Identifier: Apache-2.0
//
// Streams a large value into a table, so that a flush or compaction need not hold it in memory.
#pragma once

#include <concepts>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "firn/limits.h"
#include "firn/result.h"

namespace firn {

// Values from this size on are large. More than half of any block, so that each has a block of its
// own.
inline constexpr std::size_t kLargeValueBytes = std::size_t{1} << 20;

// Not thread-safe.
class ValueSource {
 public:
  virtual ~ValueSource() = default;
  // Fills `out` with the next bytes; must not read past the end. The data is only verified once the
  // last read succeeds.
  virtual Result<void> Read(std::span<char> out) = 0;
};

// A value in memory that outlives the source.
class ViewedValue final : public ValueSource {
 public:
  explicit ViewedValue(std::string_view value) : rest_(value) {}

  Result<void> Read(std::span<char> out) override {
    rest_.copy(out.data(), out.size());
    rest_.remove_prefix(out.size());
    return {};
  }

 private:
  std::string_view rest_;
};

// A value in memory that the source owns.
class OwnedValue final : public ValueSource {
 public:
  explicit OwnedValue(std::string value) : value_(std::move(value)), view_(value_) {}

  Result<void> Read(std::span<char> out) override { return view_.Read(out); }

 private:
  const std::string value_;
  ViewedValue view_;
};

}  // namespace firn
