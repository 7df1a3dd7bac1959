// SPDX-License-Identifier: Apache-2.0
//
// Judges a writer's proofs by its downloads alone, across any number of processes. They must stay
// within the budget, and yet reach every table. An hour here is one ArchivePace::proof_interval.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing {

class DownloadAudit {
 public:
  using Time = std::chrono::nanoseconds;

  DownloadAudit(Time hour, std::uint64_t budget) : hour_(hour), budget_(budget) {}

  void NoteRead(const std::string& object, std::uint64_t bytes) { tables_[object].read += bytes; }
  void Charge(Time now, std::uint64_t bytes) { charges_.emplace_back(now, bytes); }
  // After a crash or an outage, the next process may repeat what was read last.
  void NoteInterruption(Time now) { may_repeat_until_ = now + hour_; }
  // Call when the writer cannot know what it has read, as in a new directory.
  void Reset() {
    tables_.clear();
    charges_.clear();
  }

  // Follows the tables of the newest base.
  void SetNeeded(const std::vector<ArchivedFile>& files) {
    std::map<std::string, Progress> needed;
    std::uint64_t total = 0;
    for (const ArchivedFile& file : files) {
      const Progress& progress = tables_[file.object];
      needed[file.object] = progress.read >= file.bytes ? Progress{} : progress;
      table_bytes_max_ = std::max(table_bytes_max_, file.bytes);
      total += file.bytes;
    }
    base_bytes_max_ = std::max(base_bytes_max_, total);
    tables_ = std::move(needed);
  }

  // An hour can include two proofs, and each may finish the table that exceeds its budget.
  void CheckBudget(Time now) {
    std::erase_if(charges_, [&](const auto& charge) { return charge.first + hour_ <= now; });
    std::uint64_t total = 0;
    for (const auto& [time, bytes] : charges_) {
      total += bytes;
    }
    EXPECT_LE(total, (now < may_repeat_until_ ? 4 : 2) * (budget_ + table_bytes_max_))
        << "the downloads of one hour exceed the budget of " << budget_ << " bytes";
  }

  // Call when a process has had the chance to finish a proof. Only hours with such a chance count.
  void CheckCoverage(Time now) {
    if (now < counted_at_ + hour_) {
      return;
    }
    counted_at_ = now;
    for (auto& [object, progress] : tables_) {
      ASSERT_LE(++progress.hours, HoursToReadAll()) << "no proof reads " << object;
    }
  }

  // The factor leaves room for the tables that are written meanwhile.
  std::uint64_t HoursToReadAll() const { return 2 * base_bytes_max_ / budget_ + 2; }

 private:
  // Both count from the last complete read of a table.
  struct Progress {
    std::uint64_t read = 0;
    std::uint64_t hours = 0;
  };

  const Time hour_;
  const std::uint64_t budget_;
  std::deque<std::pair<Time, std::uint64_t>> charges_;
  std::map<std::string, Progress> tables_;
  std::uint64_t table_bytes_max_ = 0;
  std::uint64_t base_bytes_max_ = 0;
  Time counted_at_{0};
  Time may_repeat_until_{0};
};

}  // namespace firn::archive_testing
