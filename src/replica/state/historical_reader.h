// SPDX-License-Identifier: Apache-2.0
//
// Reads the etcd API's rows from the engine, at the latest or any retained sequence
// (db/compaction/version_filter.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "env/scheduler.h"
#include "etcd/row_reader.h"
#include "etcd/rows.h"
#include "firn/database.h"

namespace firn {

class Engine;
struct TracedRead;

// Empty if the read found no value.
std::optional<etcd::RowReader::Row> RowOf(TracedRead read);

// Scans the latest state, or `snapshot`, which the iterator pins.
std::unique_ptr<etcd::RowCursor> OpenRows(const Engine& engine, const etcd::RowRange& range,
                                          const Snapshot* snapshot = nullptr);

class HistoricalReader final : public etcd::RowReader {
 public:
  HistoricalReader(std::shared_ptr<Engine> engine, Snapshot snapshot)
      : engine_(std::move(engine)), snapshot_(std::move(snapshot)) {}

  // Makes Get return kBusy instead of waiting for the disk.
  void StayInMemory() { stays_in_memory_ = true; }

  Result<std::optional<Row>> Get(std::string_view name) const override;
  std::unique_ptr<etcd::RowCursor> Open(const etcd::RowRange& range) const override {
    return OpenRows(*engine_, range, &snapshot_);
  }

 private:
  const std::shared_ptr<Engine> engine_;
  const Snapshot snapshot_;
  bool stays_in_memory_ = false;
};

// Null if the sequence is no longer retained. All writes up to it must have been applied locally.
std::unique_ptr<HistoricalReader> RowsAt(const std::shared_ptr<Engine>& engine,
                                         std::uint64_t sequence);

class EtcdHistory final : public etcd::History {
 public:
  // Threads of `scheduler` share the rows of ReadTogether. It must outlive this object.
  EtcdHistory(std::shared_ptr<Engine> engine, Scheduler& scheduler)
      : engine_(std::move(engine)), scheduler_(scheduler) {}

  std::unique_ptr<etcd::RowReader> At(std::uint64_t sequence) const override {
    return RowsAt(engine_, sequence);
  }
  std::unique_ptr<etcd::RowReader> InMemoryAt(std::uint64_t sequence) const override;
  Result<Values> ReadTogether(std::span<const RowAt> rows, std::size_t bytes_max) const override;

 private:
  const std::shared_ptr<Engine> engine_;
  Scheduler& scheduler_;
};

}  // namespace firn
