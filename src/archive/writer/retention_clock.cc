// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/retention_clock.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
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
Result<void> RetentionClock::Load() {
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> listed, store_.List(kTimePrefix));
  if (!listed.empty()) {
    if (const Result<std::string> bytes = store_.Get(listed.back().name); !HasDamage(bytes)) {
      FIRN_TRY(bytes);
      const Result<DecodedObject> object = DecodeObject(kTimeMagic, *bytes);
      stored_ = object ? DecodeTimeRecord(object->content) : std::nullopt;
    }
  }
  for (const ObjectInfo& object : listed) {
    objects_.push_back(object.name);
  }
  time_ = std::make_shared<ElapsedTime>(
      clock_, stored_ ? stored_ : last_written_at_.transform(TimeRecord::OfWallTime));
  return {};
}

Result<void> RetentionClock::Update() {
  if (!time_) {
    FIRN_TRY(Load());
  }
  AskWitness();
  if (!has_object_) {
    return {};
  }
  const TimeRecord record = time_->Record();
  if (!stored_ || record.Supersedes(*stored_) ||
      record.confirmed - stored_->confirmed >= kStoreInterval) {
    // A failed put may have been applied, so each attempt has a number of its own.
    const std::uint64_t last = objects_.empty() ? 0 : NumberAfter(kTimePrefix, objects_.back());
    const std::string name = std::string(kTimePrefix) + SortableNumber(last + 1);
    objects_.push_back(name);
    FIRN_TRY(store_.PutOnce(name, EncodeObject(kTimeMagic, Encode(record))));
    stored_ = record;
    // The collector reports a store that refuses to delete.
    if (std::ranges::all_of(objects_, [&](const std::string& old) {
          return old == name || store_.Delete(old).has_value();
        })) {
      objects_ = {name};
    }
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
