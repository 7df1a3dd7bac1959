// SPDX-License-Identifier: Apache-2.0
//
// Flushes and compactions stream large values, but a merge operator or a compaction filter needs a
// value in one piece. This lends the memory for that from the cache, to one borrower at a time, so
// that the peak does not grow with the number of threads (docs/internals/invariants.md I-E6).
// Thread-safe.
#pragma once

#include <cstddef>
#include <deque>

#include "base/mutex.h"
#include "db/tree/memory_budget.h"
#include "env/scheduler.h"
#include "format/value_source.h"

namespace firn {

class LargeValueMemory {
 public:
  // What one flush or slice has borrowed. Not thread-safe.
  class Loan {
   public:
    // If `lender` is null, nothing is counted.
    explicit Loan(LargeValueMemory* lender) : lender_(lender) {}
    ~Loan() { Cover(0); }
    Loan(const Loan&) = delete;
    Loan& operator=(const Loan&) = delete;

    // Covers `bytes` of input and a result of that size. Less than a large value needs no loan.
    // Waits for earlier borrowers, unless the loan is already held.
    void Cover(std::size_t bytes) {
      if (bytes / kLargeValueBytes != units_ && lender_ != nullptr) [[unlikely]] {
        lender_->Resize(*this, bytes / kLargeValueBytes);
      }
    }
    bool is_held() const { return units_ > 0; }
    // How many bytes of one key's operands the borrower may collect.
    std::size_t operand_bytes_max() const;

   private:
    friend class LargeValueMemory;

    LargeValueMemory* const lender_;
    std::size_t units_ = 0;  // Of kLargeValueBytes, rounded down.
  };

  LargeValueMemory(MemoryBudget& memory, Scheduler& scheduler)
      : memory_(memory), scheduler_(scheduler) {}

 private:
  void Resize(Loan& loan, std::size_t units);
  void AwaitTurn(const Loan& loan);
  void EndTurn(const Loan& loan);

  MemoryBudget& memory_;
  Scheduler& scheduler_;
  Mutex mutex_;
  ConditionVariable turn_ended_;
  std::deque<const Loan*> borrowers_ FIRN_GUARDED_BY(mutex_);  // In order of arrival.
};

}  // namespace firn
