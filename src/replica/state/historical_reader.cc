// SPDX-License-Identifier: Apache-2.0

#include "replica/state/historical_reader.h"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/engine.h"
#include "db/read/database_iterator.h"
#include "replica/types/lanes.h"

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

// Deals rows out to shares in stripes, so that each share has some of the leading ones. The caller
// reads every share that no helper has begun. Helpers come from a lane, because the pool accepts no
// offers while writes keep it busy.
class SharedRead {
 public:
  using Values = etcd::History::Values;

  SharedRead(const Engine& engine, std::span<const etcd::History::RowAt> rows,
             std::size_t bytes_max, std::size_t share_count)
      : engine_(engine), row_count_(rows.size()), bytes_max_(bytes_max), shares_(share_count) {
    for (std::size_t i = 0; i < rows.size(); ++i) {
      ShareOf(i).names.push_back(rows[i].name);
      ShareOf(i).sequences.push_back({rows[i].sequence});
    }
  }

  // Safe to call after Collect has returned, when the engine and the rows may be gone.
  void ReadShares() FIRN_EXCLUDES(mutex_) {
    for (std::size_t i = next_++; i < shares_.size(); i = next_++) {
      Share& share = shares_[i];
      share.values = engine_.MultiGetAt(share.names, share.sequences, bytes_max_ / shares_.size(),
                                        ReadCaching::kKeys);
      MutexLock lock(mutex_);
      ++done_;
      changed_.NotifyOne();
    }
  }

  Result<Values> Collect(Scheduler& scheduler) FIRN_EXCLUDES(mutex_) {
    {
      MutexLock lock(mutex_);
      scheduler.Wait(mutex_, changed_,
                     [this]() FIRN_REQUIRES(mutex_) { return done_ == shares_.size(); });
    }
    Values values;
    for (std::size_t bytes = 0; values.size() < row_count_;) {
      Share& share = ShareOf(values.size());
      if (!share.values) {
        return share.values.error();
      }
      if (share.collected == share.values->size()) {
        break;
      }
      std::optional<std::string>& value = (*share.values)[share.collected++];
      bytes += value ? value->size() : 0;
      if (bytes > bytes_max_ && !values.empty()) {
        break;
      }
      values.push_back(std::move(value));
    }
    return values;
  }

 private:
  static constexpr std::size_t kStripeRows = 4;  // One event with its previous value.

  struct Share {
    std::vector<std::string_view> names;
    std::vector<SequenceNumber> sequences;
    Result<Values> values = Values();
    std::size_t collected = 0;
  };
  Share& ShareOf(std::size_t row) { return shares_[row / kStripeRows % shares_.size()]; }

  const Engine& engine_;
  const std::size_t row_count_;
  const std::size_t bytes_max_;
  std::vector<Share> shares_;
  std::atomic<std::size_t> next_{0};
  Mutex mutex_;
  ConditionVariable changed_;
  std::size_t done_ FIRN_GUARDED_BY(mutex_) = 0;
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
  constexpr std::size_t kShareRowsMin = 64;  // Takes far longer than waking a thread.
  constexpr std::size_t kSharesMax = 4;
  const std::size_t shares = std::clamp<std::size_t>(
      rows.size() / kShareRowsMin, 1, std::min<std::size_t>(scheduler_.threads(), kSharesMax));
  const auto read = std::make_shared<SharedRead>(*engine_, rows, bytes_max, shares);
  for (std::size_t helper = 1; helper < shares; ++helper) {
    scheduler_.Submit(kHistoryLane, [read] { read->ReadShares(); });
  }
  read->ReadShares();
  return read->Collect(scheduler_);
}

}  // namespace firn
