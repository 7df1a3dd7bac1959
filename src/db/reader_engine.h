// SPDX-License-Identifier: Apache-2.0
//
// The engine of a firn::Reader. It has no log, flusher or compactor: a Follower keeps its tree
// equal to a recent state of the writer. Thread-safe.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "db/engine.h"
#include "db/engine_core.h"
#include "db/follow/follow_source.h"
#include "db/follow/follower.h"

namespace firn {

class ReaderEngine final : public Engine {
 public:
  // `start` has an empty tree. Every call fails with kClosed until Start.
  ReaderEngine(EngineState::Start start, std::unique_ptr<FollowSource> source);
  ~ReaderEngine() override;
  // Returns once the reader has caught up.
  Result<void> Start(std::chrono::milliseconds poll_interval);

  Follower& follower() { return follower_; }

  Snapshot TakeSnapshot() const override;
  SequenceNumber LatestSequence() const override { return state_.tree.ReadableSequence(); }
  Result<bool> IsUnassigned(SequenceNumber) override { return false; }
  ScrubStatus GetScrubStatus() const override { return {.damage = damage()}; }

  Result<void> Write(CommitRequest&, const WriteOptions&) override { return CannotWrite(); }
  Result<void> Sync() override { return CannotWrite(); }
  Result<BulkLoad> BeginBulkLoad(Keyspaces::Reference) override { return CannotWrite(); }
  Result<FlushResult> Flush() override { return CannotWrite(); }
  Result<CompactionResult> CompactRange(const ScanOptions&) override { return CannotWrite(); }
  Result<CompactionResult> CompactLevel(int) override { return CannotWrite(); }
  Result<BackupInfo> Backup(const std::string&) override { return CannotCopy(); }
  Result<void> SetScrub(const ScrubOptions&) override { return UnlessClosed(ScrubNeedsWriter()); }

 private:
  Result<void> Stop() override;
  Result<AppliedPoint> CheckpointTo(const std::string&, ColdTables*) override {
    return CannotCopy();
  }

  Error CannotWrite() const;
  Error CannotCopy() const;
  Error UnlessClosed(const Error& error) const { return IsOpen() ? error : state_.ClosedError(); }

  EngineState& state_ = core().state;
  Follower follower_;
};

}  // namespace firn
