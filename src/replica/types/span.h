// SPDX-License-Identifier: Apache-2.0
//
// Keys as clients name them, and where the store keeps them (docs/internals/format/keyspaces.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "format/keyspace.h"

namespace firn {

// The keys outside all named keyspaces.
inline constexpr std::uint32_t kDefaultKeyspace = 0;

// One key or a range, in one keyspace. Does not own its keys.
struct Span {
  static Span Key(std::uint32_t keyspace, std::string_view key) {
    return {.keyspace = keyspace, .start = key};
  }
  static Span Range(std::uint32_t keyspace, std::string_view start,
                    std::optional<std::string_view> end) {
    return {.keyspace = keyspace, .is_range = true, .start = start, .end = end};
  }

  std::uint32_t keyspace = kDefaultKeyspace;
  bool is_range = false;
  std::string_view start{};
  std::optional<std::string_view> end{};  // Exclusive. Without it, a range reaches the last key.

  friend bool operator==(const Span&, const Span&) = default;
};

// The default keyspace loses these keys when the first named one is created.
inline constexpr Span kSpanUnderMark{
    .is_range = true, .start = kKeyspaceMark, .end = kKeyspacesEnd};

// Returns the keys that are in both, or nullopt if there are none.
std::optional<Span> Intersect(const Span& a, const Span& b);

// Whether it is a single key of kSpanUnderMark.
bool IsKeyUnderMark(const Span& span);

std::string StoredKeyOf(std::uint32_t keyspace, std::string_view key);

struct StoredRange {
  std::string lower;
  std::string upper;  // Exclusive.
};
// Returns up to two ranges, in order and none empty. Those of the default keyspace end before the
// reserved rows, and leave out the keys of the others if `has_keyspaces`.
std::vector<StoredRange> StoredRangesOf(const Span& span, bool has_keyspaces);

void PutSpan(std::string& out, const Span& span);
// Returns nullopt if it is malformed or reversed, or names a reserved row.
std::optional<Span> TakeSpan(Decoder& in);

}  // namespace firn
