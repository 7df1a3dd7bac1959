// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/job_steps.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace firn {
namespace {

void MoveToEnd(std::optional<Step>& from, std::optional<Step>& to) {
  if (from && to) {
    std::ranges::move(from->outputs.added, std::back_inserter(to->outputs.added));
    to->next_key = std::move(from->next_key);
  } else if (from) {
    to = std::move(from);
  }
  from.reset();
}

}  // namespace

void StepQueue::Add(std::size_t slice, Step step, bool ends_slice) {
  std::optional<Step> added = std::move(step);
  MoveToEnd(added, slices_[slice].step);
  slices_[slice].has_ended = ends_slice;
}

std::optional<Step> StepQueue::TakeReady() {
  std::optional<Step> ready;
  for (; first_ + 1 < slices_.size() && slices_[first_].has_ended; ++first_) {
    MoveToEnd(slices_[first_].step, ready);
  }
  if (!slices_[first_].has_ended) {
    MoveToEnd(slices_[first_].step, ready);
  }
  return ready;
}

Step StepQueue::TakeRest() {
  std::optional<Step> rest = Step{};
  for (Pending& slice : slices_) {
    MoveToEnd(slice.step, rest);
  }
  return *std::move(rest);
}

JobInputs::JobInputs(const CompactionPlan& plan) : bounds_(plan) {
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      left_.push_back({.level = input.level, .table = table->meta()});
    }
  }
  for (const auto& table : plan.empty_tables) {
    empty_tables_.push_back({.level = 0, .table = table->meta().name, .may_be_gone = true});
  }
}

VersionEdit JobInputs::Consume(Step step) {
  const std::optional<std::string>& next_key = step.next_key;
  bounds_.AssertCover(step.outputs, consumed_below_, next_key);
  VersionEdit edit = std::move(step.outputs);
  const auto is_consumed = [&next_key](const VersionEdit::Added& input) {
    return !next_key || input.table.largest_key() < *next_key;
  };
  for (VersionEdit::Added& input : left_) {
    if (next_key && input.table.smallest_key() >= *next_key) {
      continue;
    }
    edit.removed.push_back({.level = input.level, .table = input.table.name});
    if (!is_consumed(input)) {
      input.table.consumed_below = *next_key;
      edit.added.push_back(input);
    }
  }
  consumed_tables_ += std::erase_if(left_, is_consumed);
  edit.removed.insert(edit.removed.end(), empty_tables_.begin(), empty_tables_.end());
  empty_tables_.clear();
  consumed_below_ = next_key.value_or("");
  return edit;
}

}  // namespace firn
