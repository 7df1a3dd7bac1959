// SPDX-License-Identifier: Apache-2.0

#include "etcd/range.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"

namespace firn::etcd {

namespace {

// Reads 'v' rows, which must be requested in key order. Adjacent rows need no seek.
class ValueRows {
 public:
  ValueRows(const RowReader& rows, const KeyInterval& keys) : rows_(rows), keys_(keys) {}

  // The view is valid until the next call.
  Result<std::string_view> Of(std::string_view key) {
    const std::string name = ValueRowName(key);
    if (keys_.is_one_key()) {
      FIRN_TRY_ASSIGN(only_, rows_.Get(name));
      return only_ ? Result<std::string_view>(only_->value) : Missing();
    }
    if (!cursor_) {
      cursor_ = rows_.Open(ValueRowsOf(keys_));
    } else if (cursor_->valid()) {
      cursor_->Next();
    }
    if (!cursor_->valid() || cursor_->name() < name) {
      cursor_->Seek(name);
    }
    if (cursor_->valid() && cursor_->name() == name) {
      return cursor_->value();
    }
    FIRN_TRY(cursor_->status());
    return Missing();
  }

 private:
  static Error Missing() {
    return {ErrorCode::kCorruption, "etcd row: the value of a key is missing"};
  }

  const RowReader& rows_;
  const KeyInterval keys_;
  std::optional<RowReader::Row> only_;
  std::unique_ptr<RowCursor> cursor_;
};

// A key to be sorted. Its value row is fetched only when needed.
struct Candidate {
  std::string key;
  KeyRow row;  // Without the value.
  std::string value;
};

bool IsBefore(const Candidate& a, const Candidate& b, RangeOptions::Target target) {
  switch (target) {
    case RangeOptions::Target::kKey: return a.key < b.key;
    case RangeOptions::Target::kValue: return a.value < b.value;
    case RangeOptions::Target::kVersion: return a.row.version < b.row.version;
    case RangeOptions::Target::kCreate: return a.row.create_revision < b.row.create_revision;
    case RangeOptions::Target::kMod: return a.row.mod_revision < b.row.mod_revision;
  }
  return false;
}

// Breaks ties by key.
void Sort(std::vector<Candidate>& candidates, const RangeOptions& options) {
  const bool descends = options.order == RangeOptions::Order::kDescending;
  std::ranges::sort(candidates, [&](const Candidate& a, const Candidate& b) {
    const bool is_less = IsBefore(a, b, options.target);
    const bool is_greater = IsBefore(b, a, options.target);
    return is_less == is_greater ? a.key < b.key : is_less != descends;
  });
}

Result<void> ReserveFor(const RangeOptions& options, std::string_view key, std::string_view value) {
  return options.reserve ? options.reserve(key.size() + value.size()) : Result<void>();
}

Result<RangeSummary> ReadPlain(const RowReader& rows, const KeyInterval& keys,
                               const RangeOptions& options, const KeyVisitor& visit) {
  constexpr std::size_t kMetadataBytes = 32;  // Per key.
  RangeSummary summary;
  std::size_t room = options.chunk_bytes == 0 ? SIZE_MAX : options.chunk_bytes;
  ValueRows values(rows, keys);
  FIRN_TRY(rows.ScanKeys(keys, [&](std::string_view name, std::string_view bytes) -> Result<bool> {
    ++summary.count;
    if (options.count_only) {
      return true;
    }
    if (options.limit > 0 && summary.count > options.limit) {
      summary.has_more = true;
      return !options.count;
    }
    if (room == 0) {
      --summary.count;
      summary.resume_key = KeyOfRow(name);
      return false;
    }
    FIRN_TRY_ASSIGN(const KeyRow row, DecodeKeyRow(bytes));
    std::string_view value = options.keys_only ? std::string_view() : row.value;
    if (row.has_value_row && !options.keys_only) {
      FIRN_TRY_ASSIGN(value, values.Of(KeyOfRow(name)));
    }
    FIRN_TRY(ReserveFor(options, KeyOfRow(name), value));
    visit({KeyOfRow(name), row, value});
    room -= std::min(room, name.size() + value.size() + kMetadataBytes);
    return true;
  }));
  if (summary.has_more && options.count) {
    FIRN_TRY_ASSIGN(summary.count, options.count());
  }
  return summary;
}

// Rows that pass the filters.
Result<std::vector<Candidate>> Collect(const RowReader& rows, const KeyInterval& keys,
                                       const RangeOptions& options, std::int64_t& count) {
  std::vector<Candidate> candidates;
  const bool needs_values = options.target == RangeOptions::Target::kValue;
  ValueRows values(rows, keys);
  FIRN_TRY(rows.ScanKeys(keys, [&](std::string_view name, std::string_view bytes) -> Result<bool> {
    ++count;
    FIRN_TRY_ASSIGN(KeyRow row, DecodeKeyRow(bytes));
    if (!options.modified.Contains(row.mod_revision) ||
        !options.created.Contains(row.create_revision)) {
      return true;
    }
    std::string_view value = row.value;
    if (row.has_value_row && needs_values) {
      FIRN_TRY_ASSIGN(value, values.Of(KeyOfRow(name)));
    }
    FIRN_TRY(ReserveFor(options, KeyOfRow(name), value));
    candidates.push_back(
        {.key = std::string(KeyOfRow(name)), .row = row, .value = std::string(value)});
    candidates.back().row.value = {};
    return true;
  }));
  return candidates;
}

}  // namespace

Result<RangeSummary> ReadRange(const RowReader& rows, const KeyInterval& keys,
                               const RangeOptions& options, const KeyVisitor& visit) {
  if (options.count_only && options.count && !keys.is_one_key()) {
    FIRN_TRY_ASSIGN(const std::int64_t count, options.count());
    return RangeSummary{.count = count};
  }
  if (options.is_plain() || options.count_only) {
    return ReadPlain(rows, keys, options, visit);
  }
  RangeSummary summary;
  FIRN_TRY_ASSIGN(std::vector<Candidate> candidates, Collect(rows, keys, options, summary.count));
  Sort(candidates, options);
  if (options.limit > 0 && candidates.size() > static_cast<std::uint64_t>(options.limit)) {
    summary.has_more = true;
    candidates.resize(static_cast<std::size_t>(options.limit));
  }
  for (const Candidate& candidate : candidates) {
    if (options.keys_only || !candidate.row.has_value_row ||
        options.target == RangeOptions::Target::kValue) {
      visit({candidate.key, candidate.row,
             options.keys_only ? std::string_view() : std::string_view(candidate.value)});
      continue;
    }
    ValueRows values(rows, {.key = candidate.key});
    FIRN_TRY_ASSIGN(const std::string_view value, values.Of(candidate.key));
    FIRN_TRY(ReserveFor(options, {}, value));
    visit({candidate.key, candidate.row, value});
  }
  return summary;
}

}  // namespace firn::etcd
