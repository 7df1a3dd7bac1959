// SPDX-License-Identifier: Apache-2.0
//
// The time by which an archive's history ages. It is elapsed time (base/elapsed_time.h), so a wrong
// wall clock deletes nothing early. The object store's clock is a witness.
//
// A library's archive uses the database's time, which every base records. A member's store has no
// time of its own, so its archive keeps one in objects, which earlier releases ignore.
//
// Not thread-safe.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "base/clock.h"
#include "base/elapsed_time.h"

namespace firn {

inline constexpr std::string_view kTimePrefix = "FIRN-TIME-";

class RetentionClock {
 public:
  // `of_database` is null for a member. `newest` is the manifest of the claim.
  RetentionClock(const Clock& clock, ArchiveStore& store, std::shared_ptr<ElapsedTime> of_database,
                 const ArchiveManifest& newest);

  // These may make requests, and may be repeated after an error.

  // For ArchiveBase::written_at.
  Result<UnixTime> Now();
  // What was written a retention before this time may be deleted.
  Result<UnixTime> ConfirmedNow();

 private:
  Result<void> Load();
  Result<void> Update();
  void AskWitness();

  const Clock& clock_;
  ArchiveStore& store_;
  std::shared_ptr<ElapsedTime> time_;
  const bool has_object_ = time_ == nullptr;
  std::optional<UnixTime> last_written_at_;
  std::optional<TimeRecord> stored_;
  std::vector<std::string> objects_;  // Oldest first.
};

}  // namespace firn
