// SPDX-License-Identifier: Apache-2.0
#include "db/version/edit_checks.h"

#include <cstdint>

#include "base/check.h"
#include "base/strong_id.h"
#include "db/version/version.h"
#include "db/version/version_edit.h"
#include "db/version/version_set.h"

namespace firn {
namespace {

void AssertCountersGrow(const VersionEdit& edit, const VersionSet& before) {
  FIRN_INVARIANT("I-V5", !edit.last_sequence || *edit.last_sequence >= before.last_sequence(),
                 *edit.last_sequence, before.last_sequence());
  FIRN_INVARIANT("I-V5", !edit.min_wal || *edit.min_wal >= before.min_wal(), *edit.min_wal,
                 before.min_wal());
  const std::uint64_t applied = before.version()->applied().index;
  FIRN_INVARIANT("I-V5", !edit.applied_index || *edit.applied_index >= applied, *edit.applied_index,
                 applied);
}

// A flush holds the writes after `flushed`, up to its own last sequence.
void AssertFlushContinues(const VersionEdit& flush, SequenceNumber flushed, const Version& after) {
  const SequenceNumber last = *flush.last_sequence;
  FIRN_INVARIANT("I-V5", flush.range_tombstones.newest() <= last, flush.range_tombstones.newest(),
                 last);
  for (const VersionEdit::Added& added : flush.added) {
    const TableMeta& table = added.table;
    if (table.name.is_blob_file() || table.empty()) {
      continue;
    }
    const TableProperties& about = table.properties;
    FIRN_INVARIANT("I-V3", about.smallest_sequence > flushed, Describe(table.name),
                   about.smallest_sequence, flushed);
    FIRN_INVARIANT("I-V5", about.largest_sequence <= last, Describe(table.name),
                   about.largest_sequence, last);
    FIRN_INVARIANT("I-C7", table.range_deletes_applied_to <= after.newest_range_tombstone(),
                   Describe(table.name), table.range_deletes_applied_to,
                   after.newest_range_tombstone());
  }
}

// A file that had no reference before the edit came from the manifest.
void AssertNoBlobFileLeaks(const Version& before, const Version& after) {
  for (const BlobFile& blob : after.blob_files()) {
    if (blob.referenced_bytes == 0) {
      const BlobFile* const old = before.blobs().Find(blob.id);
      const bool was_unreferenced = old != nullptr && old->referenced_bytes == 0;
      FIRN_INVARIANT("I-B1", was_unreferenced, Describe(blob.file->meta().name));
    }
  }
}

}  // namespace

void AssertEditIsSound(const VersionEdit& edit, const VersionSet& before, const Version& after) {
  AssertCountersGrow(edit, before);
  // A bulk load may have a last sequence too, but no position in a log.
  if (edit.last_sequence && (edit.min_wal || edit.applied_index)) {
    AssertFlushContinues(edit, before.last_sequence(), after);
  }
  AssertNoBlobFileLeaks(*before.version(), after);
}

}  // namespace firn
