// SPDX-License-Identifier: Apache-2.0
//
// The states of a mirror that snapshots, transactions and scans keep. Each pins the rows that have
// been overwritten since, which count towards the mirror's memory. Thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "db/remote/mirror_state.h"

namespace firn::remote {

class MirrorLoan {
 public:
  // A member has the same state for a snapshot or a transaction, but not for a plain scan.
  enum class Terms : std::uint8_t { kRecallable, kUntilReturned };

  MirrorLoan(SharedMirrorState state, Terms terms) : terms_(terms), state_(std::move(state)) {}

  // Null after a recall.
  SharedMirrorState state() const FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    return state_;
  }

 private:
  friend class MirrorLoans;

  const Terms terms_;
  mutable Mutex mutex_;
  SharedMirrorState state_ FIRN_GUARDED_BY(mutex_);
};

// A loan ends with its last owner, which takes no lock, so a forked child may drop one too.
class MirrorLoans {
 public:
  std::shared_ptr<const MirrorLoan> Lend(SharedMirrorState state, MirrorLoan::Terms terms)
      FIRN_EXCLUDES(mutex_) {
    auto loan = std::make_shared<MirrorLoan>(std::move(state), terms);
    const MutexLock lock(mutex_);
    if (loans_.size() == loans_.capacity()) {
      std::erase_if(loans_, [](const auto& each) { return each.expired(); });
      loans_.reserve(2 * loans_.size());
    }
    loans_.push_back(loan);
    return loan;
  }

  void Recall() FIRN_EXCLUDES(mutex_) {
    for (const std::shared_ptr<MirrorLoan>& loan : List(MirrorLoan::Terms::kRecallable)) {
      SharedMirrorState recalled;  // Its destructor may be slow.
      const MutexLock lock(loan->mutex_);
      recalled.swap(loan->state_);
    }
  }

  // Whether a scan keeps a state from before that revision.
  bool HasScanBefore(std::uint64_t revision) const FIRN_EXCLUDES(mutex_) {
    return std::ranges::any_of(List(MirrorLoan::Terms::kUntilReturned), [=](const auto& loan) {
      return loan->state()->point.revision < revision;
    });
  }

 private:
  std::vector<std::shared_ptr<MirrorLoan>> List(MirrorLoan::Terms terms) const
      FIRN_EXCLUDES(mutex_) {
    std::vector<std::shared_ptr<MirrorLoan>> open;
    {
      const MutexLock lock(mutex_);
      for (const std::weak_ptr<MirrorLoan>& each : loans_) {
        open.push_back(each.lock());
      }
    }
    std::erase_if(open, [terms](const auto& loan) { return !loan || loan->terms_ != terms; });
    return open;
  }

  mutable Mutex mutex_;
  std::vector<std::weak_ptr<MirrorLoan>> loans_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::remote
