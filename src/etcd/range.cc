// SPDX-License-Identifier: Apache-2.0
#include "etcd/range.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"

namespace firn::etcd {
namespace {

// The values that have rows of their own, asked for in the order of their keys: those beside each
// other are read one after another, without a search.
class ValueRows {
 public:
  ValueRows(const RowReader& rows, const KeyInterval& keys) : rows_(rows), keys_(keys) {}

  // Holds until the next is asked for.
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

// A key that waits to be sorted; its value is fetched when it counts.
struct Candidate {
  std::string key;
  KeyRow row;  // Without the value.
  std::string value;
};

std::uint64_t NumberOf(const Candidate& candidate, RangeView::Target target) {
  switch (target) {
    case RangeView::Target::kVersion: return candidate.row.version;
    case RangeView::Target::kCreate: return candidate.row.create_revision;
    case RangeView::Target::kMod: return candidate.row.mod_revision;
    default: return 0;
  }
}

bool IsBefore(const Candidate& a, const Candidate& b, RangeView::Target target) {
  switch (target) {
    case RangeView::Target::kKey: return a.key < b.key;
    case RangeView::Target::kValue: return a.value < b.value;
    default: return NumberOf(a, target) < NumberOf(b, target);
  }
}

// Those that are equal stay in the order of their keys.
void Sort(std::vector<Candidate>& candidates, const RangeView& view) {
  const bool descends = view.order == RangeView::Order::kDescending;
  std::ranges::sort(candidates, [&](const Candidate& a, const Candidate& b) {
    const bool is_less = IsBefore(a, b, view.target);
    const bool is_greater = IsBefore(b, a, view.target);
    return is_less == is_greater ? a.key < b.key : is_less != descends;
  });
}

Result<RangeSummary> ReadPlain(const RowReader& rows, const KeyInterval& keys,
                               const RangeView& view, const ShowKey& show) {
  RangeSummary summary;
  ValueRows values(rows, keys);
  FIRN_TRY(rows.ScanKeys(keys, [&](std::string_view name, std::string_view bytes) -> Result<bool> {
    ++summary.count;
    if (view.count_only) {
      return true;
    }
    if (view.limit > 0 && summary.count > view.limit) {
      summary.has_more = true;
      summary.count = view.count.value_or(summary.count);
      return !view.count.has_value();  // They are all counted.
    }
    FIRN_TRY_ASSIGN(const KeyRow row, DecodeKeyRow(bytes));
    std::string_view value = row.value;
    if (row.has_value_row && !view.keys_only) {
      FIRN_TRY_ASSIGN(value, values.Of(KeyOfRow(name)));
    }
    show(KeyOfRow(name), row, view.keys_only ? std::string_view() : value);
    return true;
  }));
  return summary;
}

// Rows that pass the filters.
Result<std::vector<Candidate>> Collect(const RowReader& rows, const KeyInterval& keys,
                                       const RangeView& view, std::int64_t& count) {
  std::vector<Candidate> candidates;
  const bool needs_values = view.target == RangeView::Target::kValue;
  ValueRows values(rows, keys);
  FIRN_TRY(rows.ScanKeys(keys, [&](std::string_view name, std::string_view bytes) -> Result<bool> {
    ++count;
    FIRN_TRY_ASSIGN(KeyRow row, DecodeKeyRow(bytes));
    if (!view.modified.Holds(row.mod_revision) || !view.created.Holds(row.create_revision)) {
      return true;
    }
    std::string_view value = row.value;
    if (row.has_value_row && needs_values) {
      FIRN_TRY_ASSIGN(value, values.Of(KeyOfRow(name)));
    }
    candidates.push_back(
        {.key = std::string(KeyOfRow(name)), .row = row, .value = std::string(value)});
    candidates.back().row.value = {};
    return true;
  }));
  return candidates;
}

}  // namespace

Result<RangeSummary> ReadRange(const RowReader& rows, const KeyInterval& keys,
                               const RangeView& view, const ShowKey& show) {
  if (view.is_plain() || view.count_only) {
    return ReadPlain(rows, keys, view, show);
  }
  RangeSummary summary;
  FIRN_TRY_ASSIGN(std::vector<Candidate> candidates, Collect(rows, keys, view, summary.count));
  Sort(candidates, view);
  if (view.limit > 0 && candidates.size() > static_cast<std::uint64_t>(view.limit)) {
    summary.has_more = true;
    candidates.resize(static_cast<std::size_t>(view.limit));
  }
  for (const Candidate& candidate : candidates) {
    if (view.keys_only || !candidate.row.has_value_row ||
        view.target == RangeView::Target::kValue) {
      show(candidate.key, candidate.row,
           view.keys_only ? std::string_view() : std::string_view(candidate.value));
      continue;
    }
    ValueRows values(rows, {.key = candidate.key});
    FIRN_TRY_ASSIGN(const std::string_view value, values.Of(candidate.key));
    show(candidate.key, candidate.row, value);
  }
  return summary;
}

Result<bool> ReadKey(const RowReader& rows, std::string_view key, const ShowKey& show) {
  FIRN_TRY_ASSIGN(const RangeSummary summary, ReadRange(rows, {.key = key}, {}, show));
  return summary.count > 0;
}

}  // namespace firn::etcd
