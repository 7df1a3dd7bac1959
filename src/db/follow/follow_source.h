// SPDX-License-Identifier: Apache-2.0
//
// Where a Follower gets a writer's tree and log from. The Follower serializes all calls, but the
// file system and the pins are used from any thread. After an error it calls again later.
#pragma once

#include <memory>

#include "base/elapsed_time.h"
#include "base/strong_id.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log_tail.h"

namespace firn {

class DirectoryWatch;

class FollowSource {
 public:
  virtual ~FollowSource() = default;

  // Opens the tables and blob files, by their usual names in the engine's directory.
  virtual std::shared_ptr<FileSystem> table_files() = 0;

  // Called at open, for each CatchUp, and about once a second. The reads that follow must find
  // everything written before it. Other reads may take shortcuts that delay a write until then.
  virtual Result<void> Refresh() = 0;

  // Returns the current tree as an edit of the empty version, with the flushed sequence in
  // `last_sequence`. Returns the same object while the tree is unchanged. It must include every
  // bulk load that ended before a record that ReadLog has returned.
  virtual Result<std::shared_ptr<const VersionEdit>> ReadTree() = 0;

  // The writer's time, as of the last ReadTree.
  virtual TimeRecord time() const = 0;

  // Returns the next records after `sequence`, without a gap: a few hundred kilobytes, or one large
  // record. They stay valid until the next ReadLog. `sequence` is the end of a record or a flushed
  // sequence. It usually ends the previous chunk, but goes back when a flush has split one of the
  // follower's memtables. If only a newer tree has the next write, returns an empty last chunk or
  // an error.
  virtual Result<TailChunk> ReadLog(SequenceNumber sequence) = 0;

  // Keeps a file of the last tree readable while the result lives. May return null. If the file is
  // gone because the tree has changed, returns an error.
  virtual Result<std::shared_ptr<const void>> Pin(const TableName& name) = 0;

  // Returns a watch if, after all that has been read, the next write is certain to trigger it. The
  // follower then stops polling. It is always the same watch.
  virtual std::shared_ptr<DirectoryWatch> WatchIfAtRest() { return nullptr; }
};

}  // namespace firn
