// SPDX-License-Identifier: Apache-2.0
#include "replica/state/group_reader.h"

#include <optional>
#include <utility>

#include "base/check.h"
#include "replica/state/needed_rows.h"

namespace firn {

Result<TracedRead> GroupReader::Get(std::string_view name, ReadMode mode) {
  if (!has_read_disk_) {
    FIRN_TRY_ASSIGN(std::optional<TracedRead> cached,
                    retry_.Run([&] { return engine_.GetInMemory(name, nullptr, mode); }));
    if (cached) {
      return *std::move(cached);
    }
    has_read_disk_ = true;
    if (commands_.size() > 1 || commands_.front().kind == Command::Kind::kCommitList) {
      Prefetch();
    } else {
      prefetches_next_ = commands_.front().kind == Command::Kind::kCommit;
    }
  } else if (std::exchange(prefetches_next_, false)) {
    Prefetch();
  }
  return retry_.Run([&] { return engine_.Get(name, {}, mode); });
}

// A range is scanned, which reads ahead by itself.
void GroupReader::Prefetch() const {
  NeededRows rows;
  for (const Command& command : commands_) {
    rows.Add(command);
  }
  static_cast<void>(rows.LoadNamed(engine_));
}

}  // namespace firn
