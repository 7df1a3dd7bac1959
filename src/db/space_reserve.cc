// SPDX-License-Identifier: Apache-2.0
#include "db/space_reserve.h"

#include <algorithm>
#include <vector>

#include "db/backoff.h"
#include "db/directory.h"

namespace firn {
namespace {

// Released space stays free for longer than failed work waits for its retry.
constexpr std::chrono::nanoseconds kRefillAfter = Backoff::kLongest + std::chrono::seconds(1);
// A disk is nearly full when less than this many reserves are available.
constexpr std::uint64_t kNearlyFullReserves = 4;

// Doubles from 192 KiB to 6 MiB, so that a small database holds little and a large one few files.
std::uint64_t ReserveFileBytes(std::size_t index) {
  return std::uint64_t{192 << 10} << std::min<std::size_t>(index, 5);
}

std::string ReservePath(const std::string& directory, std::size_t index) {
  return JoinPath(directory, std::string(kReserveFilePrefix) + std::to_string(index));
}

struct SpaceNeeds {
  std::uint64_t flush;  // Includes a new manifest and new log segments.
  std::uint64_t compaction;
};

SpaceNeeds NeedsOf(const View& view, const Options& options) {
  constexpr std::uint64_t kOpenBytes = 144 << 10;  // Two small log segments and a manifest.
  constexpr std::uint64_t kLogBytesMax = 1 << 20;
  std::uint64_t unflushed = view.active->data_bytes();
  std::uint64_t entries = view.active->entry_count();
  for (const FrozenMemtable& frozen : view.frozen_newest_first) {
    unflushed += frozen.memtable->data_bytes();
    entries += frozen.memtable->entry_count();
  }
  std::uint64_t tables = 0;
  std::uint64_t largest = 0;
  std::uint64_t manifest = 0;
  view.version->ForEachFile([&](int, const TableMeta& table) {
    tables += table.bytes();
    largest = std::max(largest, table.bytes());
    manifest += 128 + 16 * table.properties.blob_uses.size() + table.smallest_key().size() +
                table.largest_key().size();
  });
  // The share of the tables lets compactions take more than the smallest steps.
  return {
      .flush = kOpenBytes + manifest + std::min((tables + unflushed) / 8, kLogBytesMax) +
               SpaceReserve::FlushBytes(unflushed, entries),
      .compaction = std::max<std::uint64_t>(
          largest + largest / 8,
          std::min<std::uint64_t>(tables / 8, options.memtable_bytes + 2 * options.table_bytes))};
}

}  // namespace

bool SpaceReserve::DeleteFiles(FileSystem& files, const std::string& directory) {
  bool has_deleted = false;
  for (const std::string& name : files.List(directory).value_or(std::vector<std::string>())) {
    has_deleted |= IsReserveFileName(name) && files.Delete(JoinPath(directory, name)).has_value();
  }
  return has_deleted;
}

void SpaceReserve::AdoptFiles() {
  MutexLock lock(mutex_);
  while (setup_.environment.holds_reserve) {
    const auto file = setup_.files().OpenReadable(ReservePath(setup_.directory, file_count_));
    if (!file || (*file)->Size().value_or(std::uint64_t{0}) != ReserveFileBytes(file_count_)) {
      break;
    }
    held_bytes_ += ReserveFileBytes(file_count_++);
  }
}

void SpaceReserve::Update(const View& view, Files files) {
  const SpaceNeeds needs = NeedsOf(view, setup_.options);
  const std::uint64_t reserve = needs.flush + needs.compaction;
  MutexLock lock(mutex_);
  const Result<std::uint64_t> free = setup_.files().FreeBytes(setup_.directory);
  if (!free) {
    return;
  }
  const std::uint64_t available = *free + held_bytes_;
  available_bytes_ = available;
  is_nearly_full_ = available < kNearlyFullReserves * reserve;
  // Hysteresis keeps each put from flipping the state.
  is_low_ = (setup_.options.wal || setup_.environment.holds_reserve) &&
            setup_.live->auto_compaction && available < (is_low_ ? reserve + reserve / 8 : reserve);
  const bool is_in_use =
      files != Files::kFinal && released_at_ && setup_.Now() - *released_at_ < kRefillAfter;
  if (setup_.environment.holds_reserve && files != Files::kKeep && !is_in_use) {
    Resize(std::min(available, is_nearly_full_ ? reserve : needs.flush), files != Files::kGrow);
  }
}

// Best effort. A file that a crash or a failure left behind is replaced.
void SpaceReserve::Resize(std::uint64_t bytes, bool may_shrink) {
  FileSystem& files = setup_.files();
  const std::size_t count_before = file_count_;
  while (held_bytes_ < bytes && setup_.FreeBytes() >= ReserveFileBytes(file_count_)) {
    const std::string path = ReservePath(setup_.directory, file_count_);
    const auto file = files.CreateLog(path, ReserveFileBytes(file_count_), WalAppend::kWrite);
    if (!file || !(*file)->Sync()) {
      static_cast<void>(files.Delete(path));
      released_at_ = setup_.Now();  // Delays the next attempt.
      break;
    }
    held_bytes_ += ReserveFileBytes(file_count_++);
  }
  if (file_count_ > count_before) {
    // The error may concern other names too, and is reported only once.
    if (const Result<void> synced = files.SyncDirectory(setup_.directory); !synced) {
      background_error_.NoteFailure(synced.error());
    }
  }
  while (may_shrink && file_count_ > 0 &&
         held_bytes_ - ReserveFileBytes(file_count_ - 1) >= bytes) {
    static_cast<void>(files.Delete(ReservePath(setup_.directory, file_count_ - 1)));
    held_bytes_ -= ReserveFileBytes(--file_count_);
  }
}

bool SpaceReserve::Release() {
  if (!setup_.environment.holds_reserve) {
    return false;
  }
  MutexLock lock(mutex_);
  released_at_ = setup_.Now();
  if (file_count_ == 0 || !DeleteFiles(setup_.files(), setup_.directory)) {
    return false;
  }
  file_count_ = 0;
  held_bytes_ = 0;
  return true;
}

void SpaceReserve::MakeRoom(std::uint64_t bytes) {
  if (setup_.environment.holds_reserve && setup_.FreeBytes() < bytes) {
    Release();
  }
}

}  // namespace firn
