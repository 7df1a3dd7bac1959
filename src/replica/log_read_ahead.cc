// SPDX-License-Identifier: Apache-2.0
#include "replica/log_read_ahead.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

// Each entry is one read. A window of small ones is kept short, so that it arrives soon.
constexpr std::size_t kWindowEntriesMax = 256;
// Two for each of four lagging peers.
constexpr std::size_t kLogWindowsMax = 8;

}  // namespace

bool LogReadAhead::Prepare(LogIndex index) {
  if (node_.log->ViewCached(index) || Find(index) != nullptr) {
    return true;
  }
  if (!is_busy()) {
    StartReading(index);
  }
  return false;
}

std::optional<EntryView> LogReadAhead::ViewAt(LogIndex index) {
  if (const std::optional<EntryView> cached = node_.log->ViewCached(index)) {
    return cached;
  }
  const StoredEntry* stored = Find(index);
  FIRN_CHECK(stored != nullptr, index);
  if (stored->place) {
    last_unreadable_ = std::max(last_unreadable_, index);
    return std::nullopt;
  }
  return stored->entry.view();
}

// The term shows whether the entry has been replaced since it was read.
const StoredEntry* LogReadAhead::Find(LogIndex index) {
  for (auto window = windows_.begin(); window != windows_.end(); ++window) {
    const std::uint64_t offset = index.value - window->entries.front().entry.index.value;
    if (offset < window->entries.size() && window->entries[offset].entry.term == TermAt(index)) {
      window->idle_ticks = 0;
      windows_.splice(windows_.begin(), windows_, window);
      return &window->entries[offset];
    }
  }
  return nullptr;
}

void LogReadAhead::StartReading(LogIndex first) {
  const RaftLog& log = *node_.log;
  Window window;
  for (LogIndex index = first; index <= LastIndex() && !log.ViewCached(index) &&
                               window.entries.size() < kWindowEntriesMax &&
                               log.BytesOf(first, index) < context_.config.group_bytes_max;
       index = index.Next()) {
    window.entries.push_back(log.Find(index));
  }
  reading_.Start([&log, window = std::move(window)]() mutable {
    for (StoredEntry& stored : window.entries) {
      static_cast<void>(log.Load(stored));
    }
    return std::move(window);
  });
}

bool LogReadAhead::Turn() {
  std::optional<Window> window = reading_.Take();
  if (!window) {
    return false;
  }
  windows_.push_front(*std::move(window));
  if (windows_.size() > kLogWindowsMax) {
    windows_.pop_back();
  }
  return true;
}

void LogReadAhead::Tick() {
  for (Window& window : windows_) {
    ++window.idle_ticks;
  }
  windows_.remove_if(
      [this](const Window& window) { return window.idle_ticks > context_.config.election_ticks; });
}

void LogReadAhead::Reset() {
  windows_.clear();
  last_unreadable_ = {};
}

}  // namespace firn
