// SPDX-License-Identifier: Apache-2.0
#include "db/history_reclaimer.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "format/blob_reference.h"
#include "memtable/memtable_cursor.h"

namespace firn {
namespace {

// However often history is trimmed, scans read at most this much on average, or four times the
// bytes written.
constexpr std::uint64_t kScanBytesPerMillisecond = std::uint64_t{64} << 10;
constexpr std::uint64_t kScanBytesPerWrittenByte = 4;
// Less garbage does not justify a flush and a compaction, unless memtables are as small.
constexpr std::uint64_t kGarbageBytesMin = std::uint64_t{8} << 20;

std::uint64_t DataBytesOf(const View& view) {
  std::uint64_t bytes = view.active->data_bytes();
  for (const FrozenMemtable& frozen : view.frozen_newest_first) {
    bytes += frozen.memtable->data_bytes();
  }
  view.version->ForEachTable([&bytes](int, const TableMeta& table) {
    bytes += table.properties.key_bytes + table.properties.value_bytes +
             table.properties.separated_bytes();
  });
  return bytes;
}

// Sums the versions that no retained state includes. Takes the sources newest first.
class GarbageCounter {
 public:
  explicit GarbageCounter(const Retention& retention) : retention_(retention) {}

  // The memtable must outlive the counter, and may be receiving writes.
  void CountMemtable(const Memtable& memtable) {
    Memtable::Cursor cursor(memtable, retention_.since);
    for (cursor.Seek(retention_.prefix); cursor.valid() && retention_.Keeps(cursor.key());
         cursor.Next()) {
      memtable.VisitVersions(Lookup(cursor.key(), retention_.since), [&](const KeyState& version) {
        CountEntry({.key = cursor.key(),
                    .sequence = version.sequence,
                    .kind = version.kind,
                    .value = version.value});
        return version.sequence;
      });
    }
    newer_.push_back(&memtable);
  }

  // The entries of one source must come in entry order.
  void CountEntry(const Entry& entry) {
    if (entry.sequence > retention_.since || !retention_.Keeps(entry.key)) {
      return;
    }
    if (entry.key == last_key_ || entry.kind == Kind::kDelete || retention_.Forgets(entry.key) ||
        IsOverwritten(entry.key)) {
      bytes_ += entry.key.size() + entry.value.size() + SeparatedBytes(entry);
    }
    last_key_.assign(entry.key);
  }

  std::uint64_t bytes() const { return bytes_; }

 private:
  bool IsOverwritten(std::string_view key) const {
    const Lookup lookup(key, retention_.since);
    return std::ranges::any_of(
        newer_, [&lookup](const Memtable* memtable) { return memtable->Find(lookup).has_value(); });
  }

  const Retention& retention_;
  std::vector<const Memtable*> newer_;
  std::string last_key_;
  std::uint64_t bytes_ = 0;
};

}  // namespace

void HistoryReclaimer::NoteTrimmed(Retention retention) {
  {
    MutexLock lock(mutex_);
    has_work_ = has_work_ || retention.since > measured_.since;
    trimmed_ = std::move(retention);
  }
  Schedule();
}

void HistoryReclaimer::Schedule() {
  MutexLock lock(mutex_);
  if (has_work_ && !uses_.background_error.stopped()) {
    task_.Schedule();
  }
}

std::uint64_t HistoryReclaimer::WrittenBytes() const {
  return uses_.counters.user_bytes.load(std::memory_order_relaxed);
}

StoreSize HistoryReclaimer::size() const {
  const std::uint64_t total = DataBytesOf(*tree_.view().Get());
  MutexLock lock(mutex_);
  const std::uint64_t in_use = measured_.in_use + (WrittenBytes() - measured_.written);
  return {.total = total, .in_use = measured_.since.value == 0 ? total : std::min(total, in_use)};
}

void HistoryReclaimer::Run() {
  Retention trimmed;
  Measurement measured;
  {
    MutexLock lock(mutex_);
    trimmed = trimmed_;
    measured = measured_;
  }
  if (trimmed.since > measured.since &&
      (setup_.Now() >= next_scan_time_ || WrittenBytes() >= next_scan_written_)) {
    measured = Measure(trimmed).value_or(measured);  // A failed scan is retried.
    MutexLock lock(mutex_);
    measured_ = measured;
  }
  const bool is_reclaiming = setup_.live->auto_compaction && Reclaim(measured.since);
  MutexLock lock(mutex_);
  has_work_ = is_reclaiming || trimmed_.since > measured.since;
}

Result<HistoryReclaimer::Measurement> HistoryReclaimer::Measure(const Retention& retention) {
  const std::uint64_t written = WrittenBytes();
  const std::shared_ptr<const View> view = tree_.view().Get();
  const std::uint64_t total = DataBytesOf(*view);
  next_scan_time_ = setup_.Now() + std::chrono::milliseconds(total / kScanBytesPerMillisecond);
  next_scan_written_ = written + total / kScanBytesPerWrittenByte;

  GarbageCounter garbage(retention);
  garbage.CountMemtable(*view->active);
  for (const FrozenMemtable& frozen : view->frozen_newest_first) {
    garbage.CountMemtable(*frozen.memtable);
  }
  FIRN_TRY(
      uses_.compactor.ScanInputs(TablesWithTrimmedHistory(*view->version, retention),
                                 [&garbage](const Entry& entry) { garbage.CountEntry(entry); }));
  return Measurement{.since = retention.since,
                     .in_use = total - std::min(total, garbage.bytes()),
                     .written = written};
}

bool HistoryReclaimer::Reclaim(SequenceNumber since) {
  if (uses_.compactor.IsSweeping()) {
    return true;
  }
  const StoreSize now = size();
  const std::uint64_t garbage_min =
      std::min<std::uint64_t>(kGarbageBytesMin, uses_.memory.memtable_bytes());
  if (since <= swept_ || now.total - now.in_use < std::max(garbage_min, now.in_use / 2)) {
    wanted_ = swept_;
    return false;
  }
  if (wanted_ <= swept_) {  // Frequent trims must not keep postponing the sweep.
    wanted_ = since;
  }
  if (uses_.snapshots.retained_since() < wanted_) {
    static_cast<void>(uses_.flush_soon());  // Retried at the next tick.
  } else if (Retention released = uses_.snapshots.CurrentSnapshots().retention;
             released.since >= wanted_) {  // Otherwise a snapshot still pins the history.
    swept_ = released.since;
    uses_.compactor.StartSweep(std::move(released));
  }
  return true;
}

}  // namespace firn
