// SPDX-License-Identifier: Apache-2.0
#include "raft/log_overlay.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {

const StateSnapshot* LogOverlay::PendingSnapshot() const {
  for (const LogWrite& write : writes_) {
    if (write.snapshot) {
      return &*write.snapshot;
    }
  }
  return nullptr;
}

LogIndex LogOverlay::FirstIndex() const {
  const StateSnapshot* snapshot = PendingSnapshot();
  return snapshot != nullptr ? snapshot->index.Next() : storage_.FirstIndex();
}

LogIndex LogOverlay::DurableIndex() const {
  LogIndex durable = PendingSnapshot() != nullptr ? LogIndex{} : last_.index;
  for (const LogWrite& write : writes_) {
    if (!write.entries.empty()) {
      durable = std::min(durable, Previous(write.entries.front().index));
    }
  }
  return durable;
}

const LogEntry* LogOverlay::FindUnwritten(LogIndex index) const {
  for (const LogWrite& write : writes_) {
    if (!write.entries.empty() && index >= write.entries.front().index) {
      return &write.entries[index.value - write.entries.front().index.value];
    }
  }
  return nullptr;
}

Term LogOverlay::TermAt(LogIndex index) const {
  if (index >= last_.index) {
    return index == last_.index ? last_.term : Term{};
  }
  if (const StateSnapshot* snapshot = PendingSnapshot();
      snapshot != nullptr && index <= snapshot->index) {
    return index == snapshot->index ? snapshot->term : Term{};
  }
  const LogEntry* entry = FindUnwritten(index);
  return entry != nullptr ? entry->term : storage_.TermAt(index);
}

bool LogOverlay::Contains(LogPosition position) const {
  return position.index <= last_.index && TermAt(position.index) == position.term;
}

LogIndex LogOverlay::LastPossibleMatch(LogPosition limit) const {
  LogIndex index = std::min(limit.index, last_.index);
  while (TermAt(index) > limit.term) {
    index = Previous(index);
  }
  return index;
}

EntryKind LogOverlay::KindAt(LogIndex index) const {
  const LogEntry* entry = FindUnwritten(index);
  return entry != nullptr ? entry->kind : storage_.KindAt(index);
}

std::optional<EntryView> LogOverlay::ViewAt(LogIndex index) {
  const LogEntry* entry = FindUnwritten(index);
  return entry != nullptr ? entry->view() : storage_.ViewAt(index);
}

void LogOverlay::Append(LogEntry entry) {
  FIRN_CHECK(entry.index <= last_.index.Next(), entry.index, last_.index);
  std::vector<LogEntry>& entries = open_write().entries;
  while (!entries.empty() && entries.back().index >= entry.index) {
    entries.pop_back();
  }
  last_ = {entry.term, entry.index};
  entries.push_back(std::move(entry));
}

void LogOverlay::Reset(StateSnapshot snapshot) {
  last_ = {snapshot.term, snapshot.index};
  open_write().entries.clear();
  open_write().snapshot = std::move(snapshot);
}

LogWrite& LogOverlay::BeginWrite() {
  LogWrite& begun = open_write();
  if (finished_.empty()) {
    finished_.emplace_back();
  }
  writes_.splice(writes_.begin(), finished_, finished_.begin());
  open_write().snapshot.reset();
  open_write().entries.clear();
  open_write().messages.clear();
  return begun;
}

const LogWrite& LogOverlay::FinishWrite() {
  FIRN_CHECK(writes_.size() > 1);
  finished_.splice(finished_.begin(), writes_, std::prev(writes_.end()));
  FIRN_INVARIANT("I-R12", DurableIndex() <= storage_.LastIndex(), DurableIndex(),
                 storage_.LastIndex());
  return finished_.front();
}

}  // namespace firn
