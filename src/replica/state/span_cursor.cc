// SPDX-License-Identifier: Apache-2.0
#include "replica/state/span_cursor.h"

#include <algorithm>
#include <utility>

#include "db/read/database_iterator.h"
#include "replica/state/database_row.h"

namespace firn {

SpanCursor::SpanCursor(const Engine& engine, const Span& span, const SpanScan& scan)
    : engine_(engine),
      scan_(scan),
      prefix_bytes_(span.keyspace == kDefaultKeyspace ? 0 : kKeyspacePrefixBytes) {
  if (!scan_.has_keyspaces && Intersect(span, kSpanUnderMark)) {
    const Result<DatabaseRow> database = ReadDatabaseRow(engine, scan.snapshot);
    if (!database) {
      status_ = database.error();
      return;
    }
    scan_.has_keyspaces = database->has_keyspaces;
  }
  ranges_ = StoredRangesOf(span, scan_.has_keyspaces.value_or(false));
  if (!scan.reverse) {
    std::ranges::reverse(ranges_);
  }
  OpenNextRange();
}

SpanCursor::SpanCursor(SpanCursor&&) noexcept = default;
SpanCursor::~SpanCursor() = default;

void SpanCursor::OpenNextRange() {
  while (rows_ == nullptr || !rows_->valid()) {
    if (rows_ != nullptr) {
      status_ = std::exchange(rows_, nullptr)->status();
    }
    if (!status_ || ranges_.empty()) {
      return;
    }
    ScanOptions options;
    options.lower = std::move(ranges_.back().lower);
    options.upper = std::move(ranges_.back().upper);
    options.snapshot = scan_.snapshot;
    options.fill_cache = scan_.fill_cache;
    ranges_.pop_back();
    rows_ = engine_.NewSequencedIterator(options);
    if (scan_.mode == ReadMode::kKeysOnly) {
      rows_->SkipValues();
    }
    scan_.reverse ? rows_->SeekToLast() : rows_->SeekToFirst();
  }
}

void SpanCursor::Next() {
  scan_.reverse ? rows_->Prev() : rows_->Next();
  OpenNextRange();
}

bool SpanCursor::valid() const { return rows_ != nullptr; }

std::string_view SpanCursor::key() const { return rows_->key().substr(prefix_bytes_); }

std::string_view SpanCursor::value() const { return rows_->value(); }

std::uint64_t SpanCursor::revision() const { return rows_->sequence().value; }

std::optional<UnixTime> SpanCursor::expires() const { return rows_->expires(); }

}  // namespace firn
