// SPDX-License-Identifier: Apache-2.0
//
// The two state machines of an archive's writer. Its role says what it may do in the store. The
// engine's phase says what it may still ask of the database. They advance independently: a database
// may close before the store has ever answered, and it stays open when another writer takes over.
//
//   kDeferred --> kDelayingOpen --> kClaiming --> kWriting
//       |               |            ^   |           |
//       +---------------|------------+   |           |
//                       +----------------+-----------+--> kStopped
//
//   kOpen --> kClosing --> kDraining --> kClosed
//
// A writer that is still deferred has nothing to wait for, and skips kClosing. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>

#include "firn/result.h"

namespace firn {

enum class WriterRole : std::uint8_t {
  kDeferred,      // Commits wait in the backlog, and nothing is written to the store.
  kDelayingOpen,  // It claims the archive, and the open waits to learn if the directory is behind.
  kClaiming,      // It claims the archive, while the application already uses the database.
  kWriting,       // The archive is its own. Only in this role do all duties run.
  kStopped,       // The archive belongs to another writer, or is ahead of the directory.
};

enum class EnginePhase : std::uint8_t {
  kOpen,
  kClosing,   // Close has begun. The engine still flushes if a base needs that.
  kDraining,  // The engine flushes no more on request. The writer uploads what remains.
  kClosed,    // Running duties end at their next step.
};

class LifeCycle {
 public:
  // Each of these asserts that the diagram above has the transition.
  void Enter(WriterRole next);
  void Enter(EnginePhase next);
  void Stop(Error cause);

  WriterRole role() const { return role_; }
  bool has_begun() const { return role_ != WriterRole::kDeferred; }
  bool is_writing() const { return role_ == WriterRole::kWriting; }
  // Set exactly in the role kStopped.
  const std::optional<Error>& stop_cause() const { return stop_cause_; }
  // Whether Close waits or has waited for this writer.
  bool is_closing() const { return has_begun() && phase_ != EnginePhase::kOpen; }
  bool may_flush() const { return phase_ < EnginePhase::kDraining; }
  bool has_ended() const { return role_ == WriterRole::kStopped || phase_ == EnginePhase::kClosed; }

 private:
  bool MayEnter(WriterRole next) const;

  WriterRole role_ = WriterRole::kDeferred;
  EnginePhase phase_ = EnginePhase::kOpen;
  std::optional<Error> stop_cause_;
};

}  // namespace firn
