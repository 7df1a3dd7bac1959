// SPDX-License-Identifier: Apache-2.0
#include "replica/state/read_checks.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/check.h"
#include "replica/state/span_cursor.h"

namespace firn {
namespace {

void SortBySpan(std::vector<ReadCheck>& checks) {
  std::ranges::sort(checks, {}, [](const ReadCheck& check) {
    return std::pair(check.span.keyspace, check.span.start);
  });
}

bool EndsBy(const Span& range, std::string_view key) { return range.end && *range.end <= key; }

Result<bool> KeyChecksHold(std::vector<ReadCheck> checks, GroupBatch& batch) {
  SortBySpan(checks);
  TracedRead read;
  for (const Span* last = nullptr; const ReadCheck& check : checks) {
    if (last == nullptr || *last != check.span) {
      FIRN_TRY_ASSIGN(read, batch.Read(StoredKeyOf(check.span.keyspace, check.span.start),
                                       ReadMode::kKeysOnly));
      last = &check.span;
    }
    if (read.value ? check.count != 1 || read.sequence.value > check.revision : check.count != 0) {
      return false;
    }
  }
  return true;
}

// The sorted checks cover the cursor's range, and are counted down. An update or a phantom is a
// newer row. A delete or an expiry leaves a count above 0.
Result<bool> HoldForRows(std::span<ReadCheck> checks, SpanCursor rows) {
  std::vector<ReadCheck*> covering;
  for (auto next = checks.begin(); rows.valid(); rows.Next()) {
    const std::string_view key = rows.key();
    for (; next != checks.end() && next->span.start <= key; ++next) {
      covering.push_back(&*next);
    }
    std::erase_if(covering, [key](const ReadCheck* check) { return EndsBy(check->span, key); });
    for (ReadCheck* check : covering) {
      if (rows.revision() > check->revision || check->count == 0) {
        return false;
      }
      --check->count;
    }
  }
  FIRN_TRY(rows.status());
  return std::ranges::none_of(checks, &ReadCheck::count);
}

bool IsWrittenByGroup(const Span& span, GroupBatch& batch, bool has_keyspaces) {
  return std::ranges::any_of(StoredRangesOf(span, has_keyspaces), [&](const StoredRange& range) {
    return batch.IndexWrites().Overlaps(range.lower, range.upper);
  });
}

// Removes and returns the leading sorted checks that overlap. `joined` becomes their union.
std::span<ReadCheck> TakeOverlapping(std::span<ReadCheck>& checks, Span& joined) {
  joined = checks.front().span;
  auto next = checks.begin() + 1;
  for (; next != checks.end() && next->span.keyspace == joined.keyspace &&
         !EndsBy(joined, next->span.start);
       ++next) {
    joined.end = joined.end && next->span.end ? std::max(joined.end, next->span.end) : std::nullopt;
  }
  const std::span taken(checks.begin(), next);
  checks = checks.subspan(taken.size());
  return taken;
}

}  // namespace

Result<bool> HoldInStore(std::vector<ReadCheck> checks, const Engine& engine,
                         std::optional<bool> has_keyspaces) {
  const SpanScan scan{.mode = ReadMode::kKeysOnly, .has_keyspaces = has_keyspaces};
  SortBySpan(checks);
  Span joined;
  for (std::span rest(checks); !rest.empty();) {
    const std::span<ReadCheck> overlapping = TakeOverlapping(rest, joined);
    FIRN_TRY_ASSIGN(const bool hold, HoldForRows(overlapping, SpanCursor(engine, joined, scan)));
    if (!hold) {
      return false;
    }
  }
  return true;
}

Result<void> LoadCheckedRows(std::vector<ReadCheck> checks, const Engine& engine) {
  SortBySpan(checks);
  Span joined;
  for (std::span rest(checks); !rest.empty();) {
    std::uint64_t count = 0;
    for (const ReadCheck& check : TakeOverlapping(rest, joined)) {
      count += check.count;
    }
    SpanCursor rows(engine, joined, {.mode = ReadMode::kKeysOnly});
    for (; rows.valid() && count > 0; --count) {
      rows.Next();
    }
    FIRN_TRY(rows.status());
  }
  return {};
}

Result<bool> AreReadsCurrent(const CommitCommand& commit, GroupBatch& batch, bool has_keyspaces) {
  // A row that had expired for the read would be live again, and could stand in for a deleted one.
  if (commit.read_time > batch.wall_time()) {
    return false;
  }
  if (commit.checks.empty()) {
    return true;
  }
  std::vector<ReadCheck> keys;
  std::vector<ReadCheck> ranges;
  for (const ReadCheck& check : commit.checks) {
    const bool is_of_other_history = check.revision >= batch.first_revision;
    if (is_of_other_history ||
        (check.span.is_range && IsWrittenByGroup(check.span, batch, has_keyspaces))) {
      return false;
    }
    (check.span.is_range ? ranges : keys).push_back(check);
  }
  FIRN_TRY_ASSIGN(const bool keys_hold, KeyChecksHold(std::move(keys), batch));
  if (!keys_hold) {
    return false;
  }
  return batch.stored->retry().Run(
      [&] { return HoldInStore(ranges, batch.stored->engine(), has_keyspaces); });
}

}  // namespace firn
