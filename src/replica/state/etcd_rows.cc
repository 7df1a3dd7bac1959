// SPDX-License-Identifier: Apache-2.0
#include "replica/state/etcd_rows.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/check.h"
#include "firn/limits.h"
#include "replica/state/historical_reader.h"
#include "wal/operations.h"

namespace firn {

namespace {

// Part of the log's format. The rest of a batch is left for the small commands of the group.
constexpr std::uint64_t kCommandBytesMax = std::uint64_t{96} << 20;
constexpr std::uint64_t kWideEntryBytesMax = std::uint64_t{104} << 20;
static_assert(kWideEntryBytesMax + (std::uint64_t{24} << 20) <= kBatchBytesMax);
static_assert(kCommandBytesMax / 2 <= kValueBytesMax, "the history row is up to half of it");

}  // namespace

std::uint64_t EtcdRows::room() const {
  return operations_.is_wide
             ? std::numeric_limits<std::uint64_t>::max()
             : operations_.count_max - std::min(operations_.count_max, operations_.count);
}

etcd::ByteBudget EtcdRows::byte_budget() const {
  if (!operations_.is_wide) {
    return {};
  }
  const std::uint64_t used = operations_.encoded.size();
  return {.per_command = kCommandBytesMax,
          .left_in_entry = kWideEntryBytesMax - std::min(kWideEntryBytesMax, used)};
}

Result<std::optional<etcd::RowStore::Row>> EtcdRows::Get(std::string_view name) const {
  if (const auto found = written_.find(name); found != written_.end()) {
    const Written& written = found->second;
    return written.is_deleted ? std::nullopt
                              : std::optional(Row{.value = std::string(ValueOf(written)),
                                                  .sequence = written.sequence});
  }
  FIRN_TRY_ASSIGN(TracedRead read, stored_.Get(name));
  return RowOf(std::move(read));
}

// Iterates over stored rows and pending writes together. A pending write shadows a stored row.
class EtcdRows::Cursor final : public etcd::RowCursor {
 public:
  Cursor(const EtcdRows& rows, const etcd::RowRange& range)
      : rows_(rows),
        stored_(rows.stored_.Open(range)),
        all_written_(rows.written_),
        written_(all_written_.lower_bound(range.from)),
        written_end_(all_written_.lower_bound(std::max(range.from, range.to))) {
    Settle();
  }

  bool valid() const override { return stored_->valid() || written_ != written_end_; }
  std::string_view name() const override {
    return is_written_ ? std::string_view(written_->first) : stored_->name();
  }
  std::string_view value() const override {
    return is_written_ ? std::string_view(written_value_) : stored_->value();
  }
  std::uint64_t sequence() const override {
    return is_written_ ? written_->second.sequence : stored_->sequence();
  }
  void Next() override {
    if (is_written_) {
      ++written_;
    } else {
      stored_->Next();
    }
    Settle();
  }
  void Seek(std::string_view name) override {
    stored_->Seek(name);
    written_ = all_written_.lower_bound(name);
    if (written_end_ != all_written_.end() &&
        (written_ == all_written_.end() || written_->first > written_end_->first)) {
      written_ = written_end_;
    }
    Settle();
  }
  Result<void> status() const override { return stored_->status(); }

 private:
  // Picks the source of the next row, skipping overwritten and deleted ones.
  void Settle() {
    for (;;) {
      is_written_ =
          written_ != written_end_ && (!stored_->valid() || written_->first <= stored_->name());
      if (is_written_ && stored_->valid() && written_->first == stored_->name()) {
        stored_->Next();
      }
      if (!is_written_) {
        return;
      }
      if (!written_->second.is_deleted) {
        written_value_ = rows_.ValueOf(written_->second);
        return;
      }
      ++written_;
    }
  }

  const EtcdRows& rows_;
  const std::unique_ptr<etcd::RowCursor> stored_;
  const WrittenRows& all_written_;
  WrittenRows::const_iterator written_;
  const WrittenRows::const_iterator written_end_;
  bool is_written_ = false;
  std::string written_value_;  // A copy, because a write during the scan may move the batch.
};

std::unique_ptr<etcd::RowCursor> EtcdRows::Open(const etcd::RowRange& range) const {
  return std::make_unique<Cursor>(*this, range);
}

void EtcdRows::Put(std::string_view name, std::string_view value) {
  EncodePut(operations_.encoded, name, value);
  ++operations_.count;
  written_[std::string(name)] = {.offset = operations_.encoded.size() - value.size(),
                                 .size = value.size(),
                                 .sequence = sequence()};
}

void EtcdRows::Delete(std::string_view name) {
  EncodeDelete(operations_.encoded, name);
  ++operations_.count;
  written_[std::string(name)] = {.is_deleted = true, .sequence = sequence()};
}

}  // namespace firn
