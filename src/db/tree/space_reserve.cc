// SPDX-License-Identifier: Apache-2.0
#include "db/tree/space_reserve.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/tree/background_error.h"
#include "db/tree/backoff.h"
#include "db/tree/engine_setup.h"
#include "db/version/disk_shares.h"
#include "db/version/version.h"

namespace firn {
namespace {

// Released space stays free for longer than failed work waits for its retry.
constexpr std::chrono::nanoseconds kRefillAfter = Backoff::kLongest + std::chrono::seconds(1);
// A disk is nearly full when less than this many reserves are available.
constexpr std::uint64_t kNearlyFullReserves = 4;

struct SpaceNeeds {
  std::uint64_t opening;  // A failed attempt may leave a manifest behind, so it has room for two.
  std::uint64_t flush;    // Includes a new manifest and new log segments.
  std::uint64_t compaction;
};

SpaceNeeds NeedsOf(const StoreContents& store, const EngineSetup& setup) {
  constexpr std::uint64_t kSegmentBytes = 64 << 10;
  constexpr std::uint64_t kOpenBytes = 144 << 10;  // Two small log segments and a manifest.
  constexpr std::uint64_t kLogBytesMax = 1 << 20;
  const Options& options = setup.options;
  const std::uint64_t log_bytes_max =
      std::min(kLogBytesMax, DiskShares(setup.limits.local_bytes_max).wal_segment_bytes());
  std::uint64_t tables = 0;
  std::uint64_t largest = 0;
  std::uint64_t manifest = store.version.range_tombstones().memory_bytes();
  store.version.ForEachFile([&](int, const TableMeta& table) {
    tables += table.bytes();
    largest = std::max(largest, table.bytes());
    manifest += 128 + 16 * table.properties.blob_uses.size() + table.smallest_key().size() +
                table.largest_key().size();
  });
  // The share of the tables lets compactions take more than the smallest steps.
  return {
      .opening = kSegmentBytes + 2 * manifest,
      .flush = kOpenBytes + manifest +
               std::min((tables + store.unflushed_bytes) / 8, log_bytes_max) +
               SpaceReserve::FlushBytes(store.unflushed_bytes, store.unflushed_entries),
      .compaction = std::max<std::uint64_t>(
          largest + largest / 8,
          std::min<std::uint64_t>(tables / 8, options.memtable_bytes + 2 * options.table_bytes))};
}

}  // namespace

SpaceReserve::SpaceReserve(const EngineSetup& setup, BackgroundError& background_error)
    : setup_(setup),
      background_error_(background_error),
      has_wal_(setup.options.wal),
      store_files_(setup.environment.files, setup.directory, ReserveFiles::StoreLayout()),
      opening_files_(setup.environment.files, setup.directory, ReserveFiles::OpeningLayout()) {}

void SpaceReserve::AdoptFiles() {
  if (setup_.environment.holds_reserve) {
    store_files_.Adopt();
    opening_files_.Adopt();
  }
}

void SpaceReserve::AttachLog(std::shared_ptr<ReserveFiles> files) {
  FIRN_CHECK(log_files_ == nullptr);
  log_files_ = std::move(files);
  has_log_files_ = true;
}

Error SpaceReserve::PutError() const {
  return {ErrorCode::kNoSpace,
          setup_.directory + ": only " + std::to_string(available_bytes()) +
              " bytes are free, reserved for deletes and compactions: free disk space"};
}

void SpaceReserve::Update(const StoreContents& store, Files files) {
  const SpaceNeeds needs = NeedsOf(store, setup_);
  const std::uint64_t reserve = needs.flush + needs.compaction;
  MutexLock lock(mutex_);
  const Result<std::uint64_t> free = setup_.files().FreeBytes(setup_.directory);
  if (!free) {
    is_stale_ = false;
    return;
  }
  const std::pair before(is_nearly_full_.load(), is_store_low_.load());
  const std::uint64_t available = *free + held_bytes();
  available_bytes_ = available;
  bytes_beside_flush_ = available - std::min(available, needs.flush);
  is_nearly_full_ = available < kNearlyFullReserves * reserve;
  // Hysteresis keeps each put from flipping the state.
  is_store_low_ = (has_wal_ || setup_.environment.holds_reserve) && setup_.live->auto_compaction &&
                  available < (is_store_low_ ? reserve + reserve / 8 : reserve);
  room_bytes_ = is_store_low_ ? 0 : available - std::min(available, reserve);
  is_stale_ = false;
  if (before != std::pair(is_nearly_full_.load(), is_store_low_.load())) {
    setup_.housekeeping->Wake();
  }
  const bool is_in_use =
      files != Files::kFinal && released_at_ && setup_.Now() - *released_at_ < kRefillAfter;
  if (setup_.environment.holds_reserve && files != Files::kKeep && !is_in_use) {
    const std::uint64_t bytes = std::min(available, is_nearly_full_ ? reserve : needs.flush);
    Grow(opening_files_, needs.opening);
    Grow(store_files_, bytes);
    if (files != Files::kGrow) {
      opening_files_.ShrinkTo(needs.opening);
      store_files_.ShrinkTo(bytes);
    }
  }
}

// Waits as long as a fast writer would take to reach the reserve.
std::chrono::nanoseconds SpaceReserve::NextUpdate() {
  constexpr std::uint64_t kFillBytesPerSecond = std::uint64_t{1} << 30;
  constexpr std::uint64_t kSecondsMax = 60;
  MutexLock lock(mutex_);
  const std::chrono::nanoseconds now = setup_.Now();
  if (is_low() || (released_at_ && now - *released_at_ < kRefillAfter)) {
    return now;
  }
  const std::uint64_t seconds = is_nearly_full_ ? 0 : room_bytes_ / kFillBytesPerSecond;
  return now + std::chrono::seconds(std::clamp<std::uint64_t>(seconds, 1, kSecondsMax));
}

void SpaceReserve::DeductRoom(std::uint64_t bytes) {
  std::uint64_t room = room_bytes_;
  while (room > 0 && !room_bytes_.compare_exchange_weak(room, room - std::min(bytes, room - 1))) {
  }
}

// The store comes first: a compaction may be about to use the free space.
void SpaceReserve::RefillLog() {
  if (has_log_files_ && !is_store_low_) {
    log_files_->Refill();
  }
}

void SpaceReserve::Grow(ReserveFiles& files, std::uint64_t bytes) {
  const Result<bool> grown = files.GrowTo(bytes);
  if (!grown) {  // The error may concern other names too, and is reported only once.
    background_error_.NoteFailure(grown.error());
  } else if (!*grown) {
    released_at_ = setup_.Now();  // Delays the next attempt.
  }
}

bool SpaceReserve::Release() {
  if (!setup_.environment.holds_reserve) {
    return false;
  }
  MutexLock lock(mutex_);
  released_at_ = setup_.Now();
  setup_.housekeeping->Wake();
  return held_bytes() > 0 && store_files_.Release();
}

void SpaceReserve::MakeRoom(std::uint64_t bytes) {
  if (setup_.environment.holds_reserve && setup_.FreeBytes() < bytes) {
    Release();
  }
}

}  // namespace firn
