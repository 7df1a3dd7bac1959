// SPDX-License-Identifier: Apache-2.0
#include "archive/cold/read_ahead.h"

#include <algorithm>
#include <set>
#include <utility>

#include "archive/setup/archive_setup.h"
#include "env/remote_wait.h"

namespace firn {
namespace {

constexpr std::size_t kFetchesMax = 256;

}  // namespace

// NOLINTNEXTLINE(bugprone-exception-escape): only allocations throw, which is fatal.
ReadAhead::~ReadAhead() {
  MutexLock lock(mutex_);
  for (const std::shared_ptr<Fetch>& fetch : fetches_) {
    fetch->download = nullptr;
  }
  scheduler_->Wait(mutex_, changed_, [this]() FIRN_REQUIRES(mutex_) { return tasks_ == 0; });
}

ReadAhead::Fetches::const_iterator ReadAhead::Find(std::uint64_t file, std::uint64_t offset) const {
  return std::ranges::find_if(fetches_, [file, offset](const std::shared_ptr<Fetch>& it) {
    return it->range.file == file && it->range.begin <= offset && offset < it->range.end;
  });
}

void ReadAhead::Forget(Fetches::const_iterator fetch) {
  bytes_ -= (*fetch)->range.end - (*fetch)->range.begin;
  fetches_.erase(fetch);
}

void ReadAhead::Start(const Range& range, Download download) {
  const auto fetch = std::make_shared<Fetch>(Fetch{range, std::move(download)});
  {
    MutexLock lock(mutex_);
    while (bytes_ + range.end - range.begin > budget_bytes_ || fetches_.size() >= kFetchesMax) {
      const auto oldest =
          std::ranges::find_if(fetches_, [](const auto& it) { return it->is_done; });
      if (oldest == fetches_.end()) {
        return;
      }
      Forget(oldest);
    }
    bytes_ += range.end - range.begin;
    fetches_.push_back(fetch);
    if (tasks_ == kTransferThreads) {
      return;  // Shared threads grow with each request that hangs.
    }
    ++tasks_;
  }
  scheduler_->Submit(kTransferLane, [this] { RunNext(); });
}

void ReadAhead::RunNext() {
  std::shared_ptr<Fetch> fetch;
  {
    MutexLock lock(mutex_);
    const auto next =
        std::ranges::find_if(fetches_, [](const auto& it) { return it->download != nullptr; });
    if (next == fetches_.end()) {
      --tasks_;
      changed_.NotifyAll();
      return;
    }
    fetch = *next;
  }
  RunUnlessStarted(*fetch);
  scheduler_->Submit(kTransferLane, [this] { RunNext(); });
}

void ReadAhead::RunUnlessStarted(Fetch& fetch) {
  Download download;
  {
    MutexLock lock(mutex_);
    download.swap(fetch.download);
  }
  if (!download) {
    return;
  }
  Result<std::string> bytes = download();
  MutexLock lock(mutex_);
  fetch.bytes = bytes ? std::make_shared<const std::string>(*std::move(bytes)) : nullptr;
  fetch.is_done = true;
  changed_.NotifyAll();
}

std::optional<std::uint64_t> ReadAhead::EndOfRangeAt(std::uint64_t file,
                                                     std::uint64_t offset) const {
  MutexLock lock(mutex_);
  const auto found = Find(file, offset);
  return found == fetches_.end() ? std::nullopt : std::optional((*found)->range.end);
}

std::optional<ReadAhead::Ready> ReadAhead::Await(const Range& read, ReadDirection direction) {
  std::shared_ptr<Fetch> fetch;
  {
    MutexLock lock(mutex_);
    const auto found = Find(read.file, read.begin);
    if (found == fetches_.end()) {
      return std::nullopt;
    }
    fetch = *found;
  }
  RunUnlessStarted(*fetch);
  MutexLock lock(mutex_);
  while (!fetch->is_done) {
    const RemoteWait waiting;
    changed_.Wait(mutex_);  // Another thread is running it.
  }
  const bool is_consumed = direction == ReadDirection::kForward ? read.end >= fetch->range.end
                                                                : read.begin <= fetch->range.begin;
  if (fetch->bytes == nullptr || is_consumed) {
    if (const auto found = std::ranges::find(fetches_, fetch); found != fetches_.end()) {
      Forget(found);
    }
  }
  return fetch->bytes != nullptr ? std::optional(Ready{fetch->range.begin, fetch->bytes})
                                 : std::nullopt;
}

std::uint64_t ReadAhead::WindowBytes() const {
  std::set<std::uint64_t> files;
  MutexLock lock(mutex_);
  for (const std::shared_ptr<Fetch>& fetch : fetches_) {
    files.insert(fetch->range.file);
  }
  return budget_bytes_ / (2 * std::max<std::size_t>(files.size(), 2));
}

}  // namespace firn
