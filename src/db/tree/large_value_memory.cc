// SPDX-License-Identifier: Apache-2.0
#include "db/tree/large_value_memory.h"

#include <algorithm>
#include <chrono>

namespace firn {
namespace {

constexpr std::size_t kOperandBytesMin = std::size_t{4} << 20;
constexpr std::size_t kBudgetBytesPerOperandByte = 8;
// A borrower that waits for the archive or the rate limit must not stop the other compactions.
constexpr std::chrono::seconds kTurnWaitMax{10};

std::size_t BytesOfLoan(std::size_t units) {
  return units == 0 ? 0 : 2 * (units + 1) * kLargeValueBytes;
}

}  // namespace

std::size_t LargeValueMemory::Loan::operand_bytes_max() const {
  const std::size_t budget = lender_ != nullptr ? lender_->memory_.budget() : 0;
  return std::max(kOperandBytesMin, budget / kBudgetBytesPerOperandByte);
}

void LargeValueMemory::Resize(Loan& loan, std::size_t units) {
  if (!loan.is_held()) {
    AwaitTurn(loan);
  }
  memory_.Lend(BytesOfLoan(units));
  memory_.TakeBack(BytesOfLoan(loan.units_));
  if (units > loan.units_) {
    memory_.SizeCache();
  }
  loan.units_ = units;
  if (!loan.is_held()) {
    EndTurn(loan);
  }
}

void LargeValueMemory::AwaitTurn(const Loan& loan) {
  MutexLock lock(mutex_);
  borrowers_.push_back(&loan);
  scheduler_.WaitFor(mutex_, turn_ended_, kTurnWaitMax,
                     [this, &loan]() FIRN_REQUIRES(mutex_) { return borrowers_.front() == &loan; });
}

void LargeValueMemory::EndTurn(const Loan& loan) {
  MutexLock lock(mutex_);
  std::erase(borrowers_, &loan);
  turn_ended_.NotifyAll();
}

}  // namespace firn
