// SPDX-License-Identifier: Apache-2.0
//
// The log as Raft sees it: the stored log, overlaid by the writes that have not finished. A newer
// write hides everything from its first index on. Replacing entries therefore never touches a write
// in progress, and a write that finishes late cannot bring replaced entries back.
#pragma once

#include <list>
#include <optional>
#include <vector>

#include "raft/message.h"
#include "raft/types.h"

namespace firn {

// The durable log. Its owner adds a write to it right before Raft::FinishWrite, and may compact
// applied entries at any time.
class RaftStorage {
 public:
  virtual LogIndex FirstIndex() const = 0;
  virtual LogIndex LastIndex() const = 0;
  // From FirstIndex() - 1 to LastIndex(); 0 outside.
  virtual Term TermAt(LogIndex index) const = 0;
  virtual EntryKind KindAt(LogIndex index) const = 0;
  // Whether ViewAt need not wait for a disk. If it would, the storage starts to read the entry, and
  // its owner calls Raft::ResumeReplication once it has.
  virtual bool Prepare(LogIndex /*index*/) { return true; }
  // For a prepared entry. Valid until the next call. If the entry cannot be read, the peer gets a
  // snapshot instead.
  virtual std::optional<EntryView> ViewAt(LogIndex index) = 0;

 protected:
  ~RaftStorage() = default;
};

// What to make durable, in this order.
struct LogWrite {
  HardState hard;
  PossibleLoss loss;
  std::optional<StateSnapshot> snapshot;  // Replaces the log and the state machine.
  std::vector<LogEntry> entries;          // The first may replace the end of the log.
  // Votes and acknowledgements that depend on this write, the node's own included.
  std::vector<RaftMessage> messages;
};

class LogOverlay {
 public:
  explicit LogOverlay(RaftStorage& storage) : storage_(storage) {}

  LogIndex FirstIndex() const;
  LogIndex LastIndex() const { return last_.index; }
  LogPosition last() const { return last_; }
  // Up to here the stored log is this log. 0 while a snapshot is being installed.
  LogIndex DurableIndex() const;
  const StateSnapshot* PendingSnapshot() const;

  Term TermAt(LogIndex index) const;  // 0 outside the log.
  bool Contains(LogPosition position) const;
  // The last index up to `limit.index` whose term is at most `limit.term`. A log that contains
  // `limit` cannot match this one beyond it.
  LogIndex LastPossibleMatch(LogPosition limit) const;

  // These take an index from FirstIndex() to LastIndex().
  const LogEntry* FindUnwritten(LogIndex index) const;
  EntryKind KindAt(LogIndex index) const;
  bool Prepare(LogIndex index) {
    return FindUnwritten(index) != nullptr || storage_.Prepare(index);
  }
  std::optional<EntryView> ViewAt(LogIndex index);

  // Replaces everything from the entry's index on.
  void Append(LogEntry entry);
  void Reset(StateSnapshot snapshot);

  // The write that collects new changes.
  LogWrite& open_write() { return writes_.front(); }
  const LogWrite& open_write() const { return writes_.front(); }
  // Closes the open write. Its address does not change.
  LogWrite& BeginWrite();
  // Removes the oldest write. The result is valid until the next BeginWrite.
  const LogWrite& FinishWrite();

 private:
  RaftStorage& storage_;
  LogPosition last_{storage_.TermAt(storage_.LastIndex()), storage_.LastIndex()};
  std::list<LogWrite> writes_{1};  // Newest first.
  std::list<LogWrite> finished_;   // Kept for their memory.
};

}  // namespace firn
