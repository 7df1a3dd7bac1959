// SPDX-License-Identifier: Apache-2.0
//
// Downloads objects that are due and checks them, in little memory. The ledger gets the progress,
// also within an object, so that a process that ends early has still done a part of the work.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "archive/format/archive_store.h"
#include "archive/writer/proof_ledger.h"
#include "base/mutex.h"
#include "env/scheduler.h"

namespace firn {

// One pass over one of the ledger's queues. Call one Read method, once.
class ReadBack {
 public:
  // Gets the bytes that this pass has read. It is asked before each object and after each MiB.
  using StopRule = std::function<bool(std::uint64_t bytes)>;

  // Adds the objects that fail their check to `damaged`. They stay due.
  ReadBack(ArchiveStore& store, Scheduler& scheduler, LedgerFile& ledger, StopRule should_stop,
           std::set<std::string>& damaged);

  // An error means that the store has not answered.
  Result<void> ReadTables(const std::vector<ArchivedFile>& due);
  Result<void> ReadPieces();

 private:
  // Gets the offset up to which the object is intact. Its error ends the check.
  using Progress = std::function<Result<void>(std::uint64_t offset)>;
  using Check = std::function<Result<void>(std::uint64_t from, const Progress& progress)>;

  Result<void> ReadObject(ReadQueue& queue, const std::string& object, const Check& check);
  void NoteStep(std::uint64_t bytes) FIRN_REQUIRES(mutex_);

  ArchiveStore& store_;
  Scheduler& scheduler_;
  LedgerFile& ledger_;
  const StopRule should_stop_;
  std::set<std::string>& damaged_;
  Mutex mutex_;  // While transfers run, it also guards the ledger and `damaged_`.
  std::uint64_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t steps_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn
