// SPDX-License-Identifier: Apache-2.0
// Stores the etcd API's rows in the engine: reads at the latest or any retained sequence
// (db/compaction/version_filter.h), and writes while a log entry is applied.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "db/engine.h"
#include "etcd/rows.h"
#include "etcd/store.h"

namespace firn {

// --- Current and historical reads.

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
  explicit EtcdHistory(std::shared_ptr<Engine> engine) : engine_(std::move(engine)) {}

  std::unique_ptr<etcd::RowReader> At(std::uint64_t sequence) const override {
    return RowsAt(engine_, sequence);
  }

 private:
  const std::shared_ptr<Engine> engine_;
};

// --- Disk space (docs/etcd/disk-space.md).

// etcd's dbSize and dbSizeInUse. Reads no file.
StoreSize StoreSizeOf(const Engine& engine);

// Drops all compacted revisions that no running request reads. Blocks until done, while reads and
// writes continue. kNoSpace, kIo, kReadOnly, kClosed.
Result<void> Defragment(Engine& engine);

// --- Applying an entry.
//
// The engine receives an entry's writes only at the end, so this class overlays the writes so far
// on the stored rows.

class EtcdRows final : public etcd::RowStore {
 public:
  // The entry's write batch.
  struct Operations {
    std::string& encoded;
    std::uint64_t& count;
    std::uint64_t first_revision = 0;  // The first operation's sequence.
    std::uint64_t count_max = 0;
    bool is_wide = false;  // Limited in bytes instead of by `count_max`.
  };

  EtcdRows(const Engine& engine, const Operations& operations)
      : engine_(engine), operations_(operations) {}

  Result<std::optional<Row>> Get(std::string_view name) const override;
  std::unique_ptr<etcd::RowCursor> Open(const etcd::RowRange& range) const override;
  void Put(std::string_view name, std::string_view value) override;
  void Delete(std::string_view name) override;
  std::uint64_t sequence() const override {
    return operations_.first_revision + operations_.count - 1;
  }
  std::uint64_t room() const override;
  etcd::ByteBudget byte_budget() const override;

 private:
  struct Written {
    std::optional<std::string> value;  // Empty if deleted.
    std::uint64_t sequence = 0;
  };
  using WrittenRows = std::map<std::string, Written, std::less<>>;
  class Cursor;

  const Engine& engine_;
  const Operations operations_;
  WrittenRows written_;
};

}  // namespace firn
