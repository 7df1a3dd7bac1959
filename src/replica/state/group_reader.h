// SPDX-License-Identifier: Apache-2.0
//
// Reads the stored rows for the commands of one group. Commands run one after another, and so would
// their disk reads. Instead, the first read that misses the cache loads the rows of all commands
// with overlapping requests. Not thread-safe.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "db/engine.h"
#include "firn/result.h"
#include "replica/state/read_retry.h"
#include "replica/types/command.h"

namespace firn {

class GroupReader {
 public:
  // The engine and the commands must outlive the reader.
  GroupReader(const Engine& engine, std::span<const Command> commands, ReadRetry retry = {})
      : engine_(engine), commands_(commands), retry_(std::move(retry)) {}

  Result<TracedRead> Get(std::string_view name, ReadMode mode = ReadMode::kValues);
  std::unique_ptr<etcd::RowCursor> Open(const etcd::RowRange& range) const {
    return retry_.Open(engine_, range);
  }
  // Loads the rows that the commands name into the cache. Errors are left to the reads themselves.
  void Prefetch() const;

  const Engine& engine() const { return engine_; }
  const ReadRetry& retry() const { return retry_; }
  bool has_read_disk() const { return has_read_disk_; }

 private:
  const Engine& engine_;
  const std::span<const Command> commands_;
  const ReadRetry retry_;
  bool has_read_disk_ = false;
  bool prefetches_next_ = false;  // A lone commit gains from it only if it reads a second row.
};

}  // namespace firn
