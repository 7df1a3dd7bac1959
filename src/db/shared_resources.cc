// SPDX-License-Identifier: Apache-2.0
#include "db/shared_resources.h"

#include <algorithm>
#include <utility>

#include "env/alarm.h"
#include "firn/resources.h"

namespace firn {

Resources::Resources(std::unique_ptr<internal::SharedResources> shared)
    : shared_(std::move(shared)) {}

Resources::~Resources() {
  if (shared_->is_inherited()) {
    [[maybe_unused]] const auto* const abandoned = shared_.release();  // See base/fork.h.
  }
}

std::shared_ptr<Resources> Resources::Make(std::size_t memory_budget_bytes) {
  return Make(memory_budget_bytes, 0);
}

std::shared_ptr<Resources> Resources::Make(std::size_t memory_budget_bytes,
                                           unsigned background_threads) {
  return std::shared_ptr<Resources>(new Resources(
      std::make_unique<internal::SharedResources>(memory_budget_bytes, background_threads)));
}

namespace internal {
namespace {

constexpr std::chrono::seconds kBetweenBalances{1};
// An active database gets this many times the memory of an idle one.
constexpr std::size_t kActiveWeight = 16;
constexpr std::size_t kBudgetMin = std::size_t{64} << 10;

}  // namespace

// Takes no mutex, because a thread of the parent may have held it.
std::shared_ptr<Resources> SharedResources::Replacement() {
  std::shared_ptr<Resources>* replacement = replacement_.load();
  if (replacement == nullptr) {
    auto fresh = std::make_unique<std::shared_ptr<Resources>>(
        Resources::Make(budget_bytes_, background_threads_));
    if (replacement_.compare_exchange_strong(replacement, fresh.get())) {
      replacement = fresh.release();
    }
  }
  return *replacement;
}

void SharedResources::Join(MemoryBudget& memory, std::size_t memtable_bytes_max) {
  MutexLock lock(mutex_);
  members_.emplace(&memory, State{.memtable_bytes_max = memtable_bytes_max});
  Divide();
}

void SharedResources::Leave(MemoryBudget& memory) {
  MutexLock lock(mutex_);
  if (members_.erase(&memory) > 0) {
    Divide();
  }
}

std::chrono::nanoseconds SharedResources::NoteOperations(MemoryBudget& memory,
                                                         std::uint64_t operations,
                                                         std::chrono::nanoseconds now) {
  MutexLock lock(mutex_);
  State& member = members_.at(&memory);
  member.operations = operations;
  if (now - balanced_at_ >= kBetweenBalances) {
    balanced_at_ = now;
    Balance();
  }
  const bool is_idle = !member.is_used && operations == member.operations_when_balanced;
  return is_idle ? Alarm::kNever : balanced_at_ + kBetweenBalances;
}

void SharedResources::Balance() {
  bool has_changed = false;
  for (auto& [budget, state] : members_) {
    const bool is_used =
        state.operations != std::exchange(state.operations_when_balanced, state.operations);
    has_changed = is_used != std::exchange(state.is_used, is_used) || has_changed;
  }
  if (has_changed) {
    Divide();
  }
}

// Shrinks before growing, so that the total does not stay above the budget.
void SharedResources::Divide() {
  std::size_t shares = 0;
  for (const auto& [budget, state] : members_) {
    shares += state.is_used ? kActiveWeight : 1;
  }
  const std::size_t share = budget_bytes_ / std::max<std::size_t>(1, shares);
  for (const bool grows : {false, true}) {
    for (auto& [budget, state] : members_) {
      const std::size_t bytes = std::max(kBudgetMin, share * (state.is_used ? kActiveWeight : 1));
      if (bytes != state.budget_bytes && (bytes > state.budget_bytes) == grows) {
        state.budget_bytes = bytes;
        budget->Resize(bytes, std::min(state.memtable_bytes_max, bytes / 4));
      }
    }
  }
}

}  // namespace internal
}  // namespace firn
