// SPDX-License-Identifier: Apache-2.0
//
// Produces a file that etcd can restore: every revision since the last compaction, plus leases,
// users and roles. It writes nothing to disk.
//
// The file's header names its size and its last page. So after a constant preamble, the export
// makes a SnapshotPlan and lays the file out from the sizes alone. Then it reads the values, many
// at a time. It pins the history until it is destroyed. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "db/engine.h"
#include "etcd/bolt_writer.h"
#include "etcd/range.h"
#include "firn/result.h"
#include "replica/replica.h"
#include "replica/state/historical_reader.h"
#include "server/etcd/snapshot_plan.h"

namespace firn::server {

class SnapshotExport {
 public:
  // Returns kBusy if every attempt races with a compaction.
  static Result<std::unique_ptr<SnapshotExport>> Begin(const std::function<EtcdNow()>& now);

  // Does a part of the work, and returns the next bytes of the file, if any. Blocks on disk I/O,
  // except the first time. Must not be called after an error, or once is_done().
  Result<std::string> Next();
  bool is_done() const { return stage_ == Stage::kDone; }

  // The memory that grows with the store. It grows only in calls of Next that return no bytes, and
  // before the header.
  std::size_t plan_bytes() const;
  // Frees that memory, and plans the same file again. Call only right after it has grown.
  void DropPlan();

  std::uint64_t revision() const { return now_.state.revision; }
  // Unset until the layout is known.
  std::optional<std::uint64_t> file_bytes() const { return file_bytes_; }

 private:
  enum class Stage : std::uint8_t { kPreamble, kPlan, kLayout, kContent, kDone };
  // One pass over the content: first for the layout, and then for the bytes.
  struct Pass {
    explicit Pass(etcd::BoltWriter::Append append) : writer(std::move(append)) {}

    etcd::BoltWriter writer;
    std::size_t versions = 0;  // Those added so far.
    std::size_t deletes = 0;
    std::uint64_t revision = 0;
    std::uint64_t change = 0;  // Within the revision.
    std::unique_ptr<etcd::RowCursor> leases;
  };

  explicit SnapshotExport(EtcdNow now)
      : now_(std::move(now)), latest_(now_.engine, now_.engine->TakeSnapshot()) {}

  Result<void> StepPlan();
  Result<void> BeginPass(Stage stage, etcd::BoltWriter::Append append);
  Result<void> StepPass();
  Result<void> MeasureVersions();
  Result<void> WriteVersions();
  Result<void> WriteVersion(const PlannedVersion& version, const etcd::KeyValue& kv);
  // Returns whether any remain.
  Result<bool> WriteLeases();
  Result<void> FinishPass();

  const EtcdNow now_;
  const HistoricalReader latest_;            // For leases, users and roles.
  std::unique_ptr<HistoricalReader> first_;  // At the last compaction; null if empty.
  std::shared_ptr<const View> view_;         // Until the layout is known; null if empty.
  std::optional<SnapshotPlan> plan_;
  Stage stage_ = Stage::kPreamble;
  std::unique_ptr<Pass> pass_;
  std::string header_;
  std::optional<std::uint64_t> file_bytes_;
  std::string output_;
};

}  // namespace firn::server
