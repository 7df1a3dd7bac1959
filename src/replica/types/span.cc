// SPDX-License-Identifier: Apache-2.0
#include "replica/types/span.h"

#include <algorithm>

#include "format/keyspace_row.h"
#include "replica/types/command.h"

namespace firn {
namespace {

enum class SpanShape : std::uint8_t { kKey = 0, kBounded = 1, kUnbounded = 2 };

bool SpanContains(const Span& span, std::string_view key) {
  return span.is_range ? span.start <= key && (!span.end || key < *span.end) : span.start == key;
}

}  // namespace

std::optional<Span> Intersect(const Span& a, const Span& b) {
  const std::string_view start = std::max(a.start, b.start);
  if (a.keyspace != b.keyspace || !SpanContains(a, start) || !SpanContains(b, start)) {
    return std::nullopt;
  }
  if (!a.is_range || !b.is_range) {
    return Span::Key(a.keyspace, start);
  }
  return Span::Range(a.keyspace, start, !b.end || (a.end && a.end < b.end) ? a.end : b.end);
}

bool IsKeyUnderMark(const Span& span) {
  return span.keyspace == kDefaultKeyspace && !span.is_range && IsKeyspaceKey(span.start);
}

std::string StoredKeyOf(std::uint32_t keyspace, std::string_view key) {
  std::string stored = keyspace == kDefaultKeyspace ? std::string() : KeyspacePrefix(keyspace);
  stored += key;
  return stored;
}

std::vector<StoredRange> StoredRangesOf(const Span& span, bool has_keyspaces) {
  std::vector<StoredRange> ranges;
  const auto add = [&ranges](std::string_view lower, std::string_view upper) {
    if (lower < upper) {
      ranges.push_back({std::string(lower), std::string(upper)});
    }
  };
  const std::string successor = span.is_range ? std::string() : std::string(span.start) + '\0';
  const std::optional<std::string_view> end = span.is_range ? span.end : successor;
  const std::string_view default_end = std::min(end.value_or(kReservedPrefix), kReservedPrefix);
  if (span.keyspace != kDefaultKeyspace) {
    add(StoredKeyOf(span.keyspace, span.start),
        end ? StoredKeyOf(span.keyspace, *end) : KeyspacePrefix(span.keyspace + 1));
  } else if (has_keyspaces) {
    add(span.start, std::min(default_end, kKeyspaceMark));
    add(std::max(span.start, kKeyspacesEnd), default_end);
  } else {
    add(span.start, default_end);
  }
  return ranges;
}

void PutSpan(std::string& out, const Span& span) {
  using enum SpanShape;
  const SpanShape shape = !span.is_range ? kKey : span.end ? kBounded : kUnbounded;
  PutVarint(out, std::uint64_t{span.keyspace} << 2 | static_cast<std::uint64_t>(shape));
  PutString(out, span.start);
  if (shape == kBounded) {
    PutString(out, *span.end);
  }
}

std::optional<Span> TakeSpan(Decoder& in) {
  const std::uint64_t head = in.Varint();
  const auto shape = static_cast<SpanShape>(head & 3);
  Span span{.keyspace = static_cast<std::uint32_t>(head >> 2),
            .is_range = shape != SpanShape::kKey,
            .start = in.String()};
  if (shape == SpanShape::kBounded) {
    span.end = in.String();
  }
  const bool is_reserved = span.keyspace == kDefaultKeyspace && !span.is_range &&
                           span.start.starts_with(kReservedPrefix);
  if (!in.ok() || shape > SpanShape::kUnbounded || head >> 2 >= kChangesNumber || is_reserved ||
      (span.end && *span.end < span.start)) {
    return std::nullopt;
  }
  return span;
}

}  // namespace firn
