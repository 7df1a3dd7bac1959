// SPDX-License-Identifier: Apache-2.0
//
// Reads the stored rows for the commands of one group. Commands run one after another, and so would
// their disk reads. Instead, the first read that misses the cache loads the rows of all commands
// with overlapping requests. Not thread-safe.
#pragma once

#include <span>
#include <string_view>

#include "db/engine.h"
#include "firn/result.h"
#include "replica/command.h"

namespace firn {

class GroupReader {
 public:
  // Both must outlive the reader.
  GroupReader(const Engine& engine, std::span<const Command> commands)
      : engine_(engine), commands_(commands) {}

  Result<TracedRead> Get(std::string_view name);
  // Loads the rows that the commands name into the cache. Errors are left to the reads themselves.
  void Prefetch() const;

  const Engine& engine() const { return engine_; }
  bool has_read_disk() const { return has_read_disk_; }

 private:
  const Engine& engine_;
  const std::span<const Command> commands_;
  bool has_read_disk_ = false;
};

}  // namespace firn
