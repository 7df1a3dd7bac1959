// SPDX-License-Identifier: Apache-2.0
//
// The rows of etcd's API in the engine: of now, and of every moment that is kept
// (db/compaction/version_filter.h). A moment is a sequence of the engine.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "db/engine.h"
#include "etcd/row_reader.h"

namespace firn {

// Of the latest state, or of a snapshot that the iterator keeps.
std::unique_ptr<etcd::RowCursor> OpenRows(const Engine& engine, const etcd::RowRange& range,
                                          const Snapshot* snapshot = nullptr);

class HistoricalReader final : public etcd::RowReader {
 public:
  HistoricalReader(std::shared_ptr<Engine> engine, Snapshot snapshot)
      : engine_(std::move(engine)), snapshot_(std::move(snapshot)) {}

  // From then on a row that memory does not hold is kBusy, and nobody waits for the disk.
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

// Null when that moment is no longer kept. Whatever was written up to it has to be applied here.
std::unique_ptr<HistoricalReader> RowsAt(const std::shared_ptr<Engine>& engine,
                                         std::uint64_t sequence);

class EtcdHistory final : public etcd::History {
 public:
  explicit EtcdHistory(std::shared_ptr<Engine> engine) : engine_(std::move(engine)) {}

  std::unique_ptr<etcd::RowReader> At(std::uint64_t sequence) const override {
    return RowsAt(engine_, sequence);
  }

 private:
  const std::shared_ptr<Engine> engine_;
};

}  // namespace firn
