// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/retention_clock.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "archive/format/frames.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr std::string_view kTimeMagic = "frnarcht";
// After a reboot, the time since the object was written is a gap.
constexpr std::chrono::hours kStoreInterval{1};

}  // namespace

RetentionClock::RetentionClock(const Clock& clock, ArchiveStore& store,
                               std::shared_ptr<ElapsedTime> of_database,
                               const ArchiveManifest& newest)
    : clock_(clock),
      store_(store),
      time_(std::move(of_database)),
      last_written_at_(newest.base ? std::optional(newest.base->written_at) : std::nullopt) {
  AskWitness();
}

void RetentionClock::AskWitness() {
  if (const std::optional<UnixTime> wall = store_.ServerTime(); wall && time_) {
    time_->NoteWitness(*wall);
  }
}

// Without an intact object, the newest base has the last time that is known.
Result<void> RetentionClock::Update() {
  if (!time_) {
    const Result<std::optional<std::string>> bytes = store_.GetIfPresent(kTimeObject);
    if (!HasDamage(bytes)) {
      FIRN_TRY(bytes);
      const Result<DecodedObject> object = DecodeObject(kTimeMagic, bytes->value_or(""));
      stored_ = object ? DecodeTimeRecord(object->content) : std::nullopt;
    }
    time_ = std::make_shared<ElapsedTime>(
        clock_, stored_ ? stored_ : last_written_at_.transform(TimeRecord::OfWallTime));
  }
  AskWitness();
  if (!has_object_) {
    return {};
  }
  const TimeRecord record = time_->Record();
  if (!stored_ || record.Supersedes(*stored_) ||
      record.confirmed - stored_->confirmed >= kStoreInterval) {
    FIRN_TRY(store_.Replace(kTimeObject, EncodeObject(kTimeMagic, Encode(record))));
    stored_ = record;
  }
  return {};
}

Result<UnixTime> RetentionClock::Now() {
  FIRN_TRY(Update());
  return time_->Now();
}

Result<UnixTime> RetentionClock::ConfirmedNow() {
  FIRN_TRY(Update());
  return time_->ConfirmedNow();
}

}  // namespace firn
