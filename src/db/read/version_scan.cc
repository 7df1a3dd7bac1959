// SPDX-License-Identifier: Apache-2.0
#include "db/read/version_scan.h"

#include <utility>

#include "base/read_context.h"
#include "db/read/point_read.h"
#include "format/blob_reference.h"

namespace firn {

VersionScan::VersionScan(std::shared_ptr<const View> view, Setup setup)
    : view_(std::move(view)),
      setup_(std::move(setup)),
      keys_(*view_, setup_.bounds, {.as_of = setup_.as_of}) {
  keys_.SeekToFirst();
  TakeNewest();
}

void VersionScan::TakeNewest() {
  if (keys_.valid()) {
    const KeyState state = keys_.state();
    entry_ = {
        .key = keys_.key(), .sequence = state.sequence, .kind = state.kind, .value = state.value};
  }
}

std::uint64_t VersionScan::value_bytes() const {
  return IsBlobReference(entry_.kind) ? SeparatedBytes(entry_) : entry_.value.size();
}

// The blocks of the older versions are those that the cursor has just read.
void VersionScan::Next() {
  if (entry_.sequence > setup_.since) {
    ReadContext read_context;
    read_context.SetOwner(view_.get());
    ReadTrace trace;
    const Result<Found> older =
        FindNewest(*view_, Lookup(entry_.key, {entry_.sequence.value - 1}), read_context, trace);
    if (!older) {
      error_ = older.error();
      return;
    }
    if (const Found& found = *older) {
      older_value_ = found->value;
      entry_ = {.key = entry_.key,
                .sequence = found->sequence,
                .kind = found->kind,
                .value = older_value_};
      return;
    }
  }
  keys_.Next();
  TakeNewest();
}

}  // namespace firn
