// SPDX-License-Identifier: Apache-2.0
//
// Runs one compaction plan: reads the inputs in entry order, drops entries that no reader needs,
// and writes the rest to the target level. Does not fill the block cache. Returns an edit for the
// caller to install. The database is unchanged until then, and a failed job deletes its outputs.
//
// A level-0 compaction, or a deeper one when space is short, is installed in parts: whenever an
// output ends between two tables of the lower level, the outputs so far replace the tables before
// that point. This avoids a second copy of that level and lets outputs move further down while the
// job runs. Reads are unaffected, because they search the upper level first and it keeps its tables
// until the end. If the job fails, its installed parts remain, and the next job sees entries that
// are in both levels (docs/internals/invariants.md I-C5).
//
// A large job is split into slices (slices.h). The caller merges them in order, and idle threads
// take the next ones. Each slice installs its own parts. If one fails, the others stop.
//
// Entries that must not pass a damaged table stay in the upper level (damage.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "db/compaction/plan.h"
#include "db/compaction/sequence_sharing.h"
#include "db/tree/large_value_memory.h"
#include "db/version/live_snapshots.h"
#include "db/version/table_output.h"
#include "env/parallel.h"
#include "firn/options.h"
#include "firn/result.h"
#include "firn/statistics.h"
#include "format/entry.h"
#include "format/merge_registry.h"

namespace firn {

// Callbacks::filter, for keys as they are stored.
using StoredFilter = std::function<FilterVerdict(std::string_view key, std::string_view value)>;

inline constexpr std::uint64_t kEntriesBetweenPauses = 1024;

struct CompactionProgress {
  std::uint64_t bytes_read = 0;
  std::uint64_t bytes_written = 0;
};

struct CompactionSetup {
  TableOutput::Setup output;
  std::string directory;
  std::shared_ptr<const Version> version;  // The version that the plan is based on.
  LiveSnapshots readers;
  SequenceSharing sharing{};
  bool leaves_outputs_unsettled = false;  // Even if they are dense.
  // Readahead budget of a slice, shared by its inputs.
  std::size_t read_memory_bytes = 0;
  // An output is cut when its filter builder uses this much memory.
  std::size_t filter_memory_bytes = SIZE_MAX;
  // The disk space that relocating separated values may take (separated_values.h).
  std::uint64_t relocated_bytes_max = 0;
  std::uint64_t returned_bytes_max = 0;  // See SeparatedValues::Limits.
  const MergeRegistry* merges = nullptr;
  LargeValueMemory* large_values = nullptr;  // May be null.
  UnixTime now{0};                           // Entries that have expired by this time are dropped.
  // Keeps expired entries that an operand above the inputs may change (docs/internals/invariants.md
  // I-C10).
  std::function<bool(std::string_view key)> has_operand_above{};
  StoredFilter filter{};  // Null keeps everything.
  // Gets each blob reference that the job keeps, on any of its threads. May be null.
  std::function<void(const Entry&)> note_reference{};
  // Asks for the disk space of a separated value that an operand or the filter has changed. Without
  // it, the job keeps the old value and its operands. Called on any thread. Null grants everything.
  std::function<bool(std::uint64_t bytes)> try_take_space{};
  // The most slices, and the threads that may merge them. output.help names the pool.
  std::size_t slices_max = 1;
  HelperGate helpers{};

  // These may be called by several threads at once.

  // After a pause, a slice continues on kOverdueLane if this is true, and otherwise at low
  // priority. If null, it stays on its thread.
  std::function<bool()> needs_priority{};
  // Called after each output, and about every thousand entries or megabyte of separated values.
  // An error aborts the job.
  std::function<Result<void>(const CompactionProgress& since_last_call)> pause;
  // Installs a part. The caller takes ownership of its outputs, even on failure. With it, the job
  // is done with the target level up to `last_key`, if set.
  std::function<Result<void>(VersionEdit part, std::optional<std::string_view> last_key)> install;
};

struct CompactionOutcome {
  VersionEdit edit;  // Excludes the parts already installed.
  CompactionResult result;
};

void Add(CompactionResult& sum, const CompactionResult& more);

// Blocks until done. kCorruption names the damaged input, which is marked so that it is not picked
// again. Also fails with kNoSpace or kIo.
Result<CompactionOutcome> RunCompaction(CompactionPlan plan, CompactionSetup setup);

// For an edit that is not installed. Ignores errors: the next open removes leftover files.
void DeleteOutputs(const VersionEdit& edit, const TableOutput::Setup& output);

}  // namespace firn
