// SPDX-License-Identifier: Apache-2.0
#include "db/reader_engine.h"

#include <utility>

namespace firn {

ReaderEngine::ReaderEngine(EngineState::Start start, std::unique_ptr<FollowSource> source)
    : Engine(std::make_unique<EngineCore>(*this, std::move(start), nullptr)),
      follower_(state_.setup, state_.tree,
                {.snapshots = state_.snapshots, .memory = *state_.memory, .keyspaces = keyspaces()},
                std::move(source)) {}

// NOLINTNEXTLINE(bugprone-exception-escape): Close returns its failures; a throw is fatal.
ReaderEngine::~ReaderEngine() { static_cast<void>(Close()); }

Result<void> ReaderEngine::Start(std::chrono::milliseconds poll_interval) {
  state_.background_error.Stop(
      {ErrorCode::kReadOnly, "this is a reader: write in the writer's process"});
  core().reads.ExpectKeyspaces();  // The writer may create one at any time.
  state_.is_open.store(true, std::memory_order_relaxed);
  return follower_.Start(poll_interval);
}

Result<void> ReaderEngine::Stop() {
  if (state_.is_open.exchange(false)) {
    state_.snapshots.watchers().WakeAll();
    follower_.Stop();
    state_.memory->Stop();
  }
  return {};
}

// Keeps the View, because the writer's compactions do not know of the snapshot. Takes the sequence
// first, so that the View has every write up to it.
Snapshot ReaderEngine::TakeSnapshot() const {
  const SnapshotPoint taken = state_.snapshots.TakeAt(*state_.setup.time);
  return SnapshotOf(taken, state_.view());
}

Error ReaderEngine::CannotWrite() const {
  return IsOpen() ? state_.background_error.CheckWritable().error() : state_.ClosedError();
}

Error ReaderEngine::CannotCopy() const {
  return UnlessClosed(
      {ErrorCode::kReadOnly,
       "a reader cannot make checkpoints or backups: make them in the writer's process"});
}

}  // namespace firn
