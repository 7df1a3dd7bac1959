// SPDX-License-Identifier: Apache-2.0

#include "replica/historical_reader.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"

namespace firn {

namespace {

class EngineCursor final : public etcd::RowCursor {
 public:
  explicit EngineCursor(std::unique_ptr<internal::DatabaseIterator> iterator)
      : iterator_(std::move(iterator)) {
    iterator_->SeekToFirst();
  }

  bool valid() const override { return iterator_->valid(); }
  std::string_view name() const override { return iterator_->key(); }
  std::string_view value() const override { return iterator_->value(); }
  std::uint64_t sequence() const override { return iterator_->sequence().value; }
  void Next() override { iterator_->Next(); }
  void Seek(std::string_view name) override { iterator_->Seek(name); }
  Result<void> status() const override { return iterator_->status(); }

 private:
  const std::unique_ptr<internal::DatabaseIterator> iterator_;
};

}  // namespace

std::optional<etcd::RowReader::Row> RowOf(TracedRead read) {
  return read.value ? std::optional(etcd::RowReader::Row{.value = *std::move(read.value),
                                                         .sequence = read.sequence.value})
                    : std::nullopt;
}

std::unique_ptr<etcd::RowCursor> OpenRows(const Engine& engine, const etcd::RowRange& range,
                                          const Snapshot* snapshot) {
  ScanOptions options;
  options.lower = range.from;
  options.upper = range.to;
  options.snapshot = snapshot;
  return std::make_unique<EngineCursor>(engine.NewSequencedIterator(options));
}

Result<std::optional<etcd::RowReader::Row>> HistoricalReader::Get(std::string_view name) const {
  if (!stays_in_memory_) {
    FIRN_TRY_ASSIGN(TracedRead read, engine_->Get(name, {.snapshot = &snapshot_}));
    return RowOf(std::move(read));
  }
  FIRN_TRY_ASSIGN(std::optional<TracedRead> read, engine_->GetInMemory(name, &snapshot_));
  return read ? Result<std::optional<Row>>(RowOf(*std::move(read)))
              : Error{ErrorCode::kBusy, "etcd row: not in memory"};
}

// The sequence may be ahead of the engine's latest write, in which case the state is the same.
std::unique_ptr<HistoricalReader> RowsAt(const std::shared_ptr<Engine>& engine,
                                         std::uint64_t sequence) {
  std::optional<Snapshot> snapshot =
      engine->SnapshotAt({std::min(sequence, engine->LatestSequence().value)});
  return snapshot ? std::make_unique<HistoricalReader>(engine, *std::move(snapshot)) : nullptr;
}

std::unique_ptr<etcd::RowReader> EtcdHistory::InMemoryAt(std::uint64_t sequence) const {
  std::unique_ptr<HistoricalReader> rows = RowsAt(engine_, sequence);
  if (rows != nullptr) {
    rows->StayInMemory();
  }
  return rows;
}

Result<etcd::History::Values> EtcdHistory::ReadTogether(std::span<const RowAt> rows,
                                                        std::size_t bytes_max) const {
  std::vector<std::string_view> names;
  std::vector<SequenceNumber> sequences;
  for (const RowAt& row : rows) {
    names.push_back(row.name);
    sequences.push_back({row.sequence});
  }
  return engine_->MultiGetAt(names, sequences, bytes_max);
}

}  // namespace firn
