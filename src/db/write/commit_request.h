// SPDX-License-Identifier: Apache-2.0
//
// One write on its way through the CommitQueue. It lives on its writer's stack.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/stamp.h"
#include "firn/options.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/keyspace.h"

namespace firn {

class AddCheck;

// Extra fields for a write by a replica, which is the only writer.
struct ReplicaWrite {
  SequenceNumber first_sequence;  // Must exceed all earlier sequences.
  std::string_view state;         // Replica state after the write (AppliedPoint::state).
  // The leader's. For an entry without one, it is this member's time in era 0, or empty if the
  // member may have applied the entry late.
  std::optional<Stamp> stamp{};
};

// One request for the leader: a single operation, an encoded batch, or something to run while
// nothing else commits.
struct CommitRequest {
  // A batch, in the encoding of docs/internals/format/wal.md; or, when empty, the operation below.
  std::string_view operations;
  Kind kind = Kind::kPut;
  std::string_view key;
  std::string_view value;

  std::optional<std::uint64_t> applied_index;
  const ReplicaWrite* replica = nullptr;
  // Allows stalls and throttling. If false, memtables may exceed their limit.
  bool may_wait = true;
  bool requires_log_sync = false;  // Invisible until the log is synced.
  bool is_replayed = false;        // Its operands have their write times, and are not checked.
  bool bypasses_gate = false;      // A transaction cannot hold it back (write_gate.h).
  const std::function<Result<void>()>* exclusive = nullptr;

  std::uint32_t range_deletes = 0;
  bool has_operands = false;
  bool has_adds = false;
  AddCheck* adds = nullptr;  // Set by the WritePath if it has adds, unless it is replayed.
  // The keyspaces written to. If any was dropped, nothing is written.
  std::span<const std::shared_ptr<internal::Keyspace>> keyspaces{};

  // The leader calls this after all earlier writes. An error rejects the write.
  const std::function<Result<void>()>* precondition = nullptr;

  // Set by the leader.
  Result<void> result;
  std::uint64_t visible_sequence = 0;  // The write is visible from this sequence; 0: already is.
  std::int64_t sum = 0;                // Of its last add, unless it is replayed.
  std::vector<std::int64_t>* sums = nullptr;  // If the writer sets it, gets those of all adds.
  bool must_retry = false;    // Not written: for lack of memory or of values, or a pause.
  bool is_held_back = false;  // Not written: the writer must pass the WriteGate.

  // Returns null if no keyspace was dropped.
  const internal::Keyspace* FindDropped() const {
    for (const auto& keyspace : keyspaces) {
      if (keyspace->is_dropped.load(std::memory_order_relaxed)) {
        return keyspace.get();
      }
    }
    return nullptr;
  }
  std::size_t user_bytes() const {
    return operations.empty() ? key.size() + value.size() : operations.size();
  }
  bool StopsAtGate() const { return may_wait && !bypasses_gate; }
  // Call before resubmitting a completed request.
  void Renew() {
    must_retry = is_held_back = false;
    is_done.store(false, std::memory_order_relaxed);
  }

  // Only for the CommitQueue.
  std::atomic<bool> is_done{false};
  CommitRequest* next = nullptr;
  // Used only by the request's own thread.
  bool is_queued = false;
  int rounds = 0;  // How often it has polled the queue as leader.
};

// One of the writes that a thread makes together (Engine::WriteTogether).
struct JoinedWrite {
  CommitRequest request;
  WriteOptions options;
  std::optional<Result<void>> outcome;  // Stays empty if the write must be made alone.
};

}  // namespace firn
