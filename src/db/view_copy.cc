// SPDX-License-Identifier: Apache-2.0
#include "db/view_copy.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "db/compaction/version_filter.h"
#include "db/engine_core.h"
#include "db/recorded_options.h"
#include "db/version/table_output.h"
#include "env/volatile_file_system.h"
#include "format/value_source.h"
#include "memtable/memtable_cursor.h"

namespace firn {

namespace {

// Like a flush with no snapshot open. Merge operands stay as they are.
Result<VersionEdit> WriteMemtableCopy(const Memtable& memtable, SequenceNumber last,
                                      TableOutput::Setup setup) {
  const LiveSnapshots readers{.sequences = {last}, .retention = {}};
  VersionEdit edit;
  edit.readers = readers.SequencesOfRanges();
  edit.range_tombstones = RangeSet::Of(memtable.ranges().All(), edit.readers);
  setup.range_deletes_applied_to = readers.SeenByAll(edit.range_tombstones.newest());
  TableOutput output(setup);
  VersionFilter filter(readers, edit.range_tombstones);
  for (Memtable::Scan scan(memtable); scan.valid(); scan.Next()) {
    const Entry entry = scan.entry();
    if (!filter.Keep(entry, [](std::string_view) { return false; })) {
      continue;
    }
    if (!output.begun()) {
      FIRN_TRY(output.Begin(0, memtable.entry_count()));
    }
    FIRN_TRY(entry.value.size() < kLargeValueBytes
                 ? output.Add(entry)
                 : output.AddLarge(entry, std::make_unique<ViewedValue>(entry.value)));
  }
  if (output.begun()) {
    FIRN_TRY_ASSIGN(std::vector<TableMeta> files, output.Finish());
    for (TableMeta& file : files) {
      edit.added.push_back({.level = 0, .table = std::move(file)});
    }
  }
  return edit;
}

}  // namespace

Result<ViewCopy> CopyView(const Engine& engine, std::chrono::seconds change_retention) {
  const EngineState& state = engine.core().state;
  const std::shared_ptr<const View> view = state.view();
  if (view->follow_error != nullptr) {
    return *view->follow_error;
  }
  ViewCopy copy{.memory = std::make_shared<VolatileFileSystem>(),
                .directory = "copy",
                .tables = {},
                .sequence = engine.LatestSequence()};
  FIRN_TRY(copy.memory->CreateDirectory(copy.directory));
  for (const auto& file : view->version->AllFiles()) {
    const TableName& name = file->meta().name;
    FIRN_TRY_ASSIGN(copy.tables[Describe(name)], state.tree.tables().OpenFile(name));
  }
  VersionEdit flushed = view->version->Snapshot();
  flushed.last_sequence = copy.sequence;
  if (change_retention.count() > 0) {
    flushed.change_retention = change_retention;
  }
  const auto tables =
      std::make_shared<TableDirectory>(copy.memory, copy.directory, state.memory->cache());
  const auto versions = VersionSet::Fresh(copy.memory, copy.directory, tables);
  versions->set_recorded_options(state.setup.environment.recorded_options);
  versions->set_time(state.setup.TimeOfCopy());
  FIRN_TRY(versions->StartManifestFrom(flushed));

  std::vector<const Memtable*> memtables{view->active.get()};
  for (const FrozenMemtable& frozen : view->frozen_newest_first) {
    memtables.push_back(frozen.memtable.get());
  }
  std::ranges::reverse(memtables);
  const Options options =
      ApplyRecordedOptions(versions->recorded_options(), {}).value_or(state.setup.options);
  for (const Memtable* memtable : memtables) {
    FIRN_TRY_ASSIGN(const VersionEdit edit, WriteMemtableCopy(*memtable, copy.sequence,
                                                              {.files = *copy.memory,
                                                               .tables = *tables,
                                                               .versions = *versions,
                                                               .options = options,
                                                               .seed = EntropySeed(),
                                                               .now = state.setup.UnixNow()}));
    FIRN_TRY(versions->Log(edit));
  }
  return copy;
}

}  // namespace firn
