// SPDX-License-Identifier: Apache-2.0
//
// Downloads ranges of cold tables before they are read, and holds them in bounded memory until
// then. A reader that needs a download that has not started makes it itself. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "archive/cold/read_streams.h"
#include "base/mutex.h"
#include "env/scheduler.h"
#include "firn/result.h"

namespace firn {

class ReadAhead {
 public:
  struct Range {
    std::uint64_t file = 0;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
  };
  struct Ready {
    std::uint64_t begin = 0;
    std::shared_ptr<const std::string> bytes;
  };
  using Download = std::function<Result<std::string>()>;

  ReadAhead(std::shared_ptr<Scheduler> scheduler, std::uint64_t budget_bytes)
      : scheduler_(std::move(scheduler)), budget_bytes_(budget_bytes) {}
  ~ReadAhead();  // Waits for the downloads that have started.
  ReadAhead(const ReadAhead&) = delete;
  ReadAhead& operator=(const ReadAhead&) = delete;

  // Does nothing if the budget is taken by downloads in flight.
  void Start(const Range& range, Download download) FIRN_EXCLUDES(mutex_);
  // Returns the end of the range that has `offset`, if there is one.
  std::optional<std::uint64_t> EndOfRangeAt(std::uint64_t file, std::uint64_t offset) const
      FIRN_EXCLUDES(mutex_);
  // Waits for the range that has the start of `read`, and forgets it if `read` reaches its last
  // byte in `direction`. Returns nullopt if there is none, or if its download has failed.
  std::optional<Ready> Await(const Range& read, ReadDirection direction) FIRN_EXCLUDES(mutex_);
  // How far one scan should read ahead, so that all scans fit into the budget.
  std::uint64_t WindowBytes() const FIRN_EXCLUDES(mutex_);

 private:
  struct Fetch {
    Range range;
    Download download;  // Null once it has started.
    bool is_done = false;
    std::shared_ptr<const std::string> bytes{};
  };
  using Fetches = std::list<std::shared_ptr<Fetch>>;

  Fetches::const_iterator Find(std::uint64_t file, std::uint64_t offset) const
      FIRN_REQUIRES(mutex_);
  void Forget(Fetches::const_iterator fetch) FIRN_REQUIRES(mutex_);
  void RunNext() FIRN_EXCLUDES(mutex_);
  void RunUnlessStarted(Fetch& fetch) FIRN_EXCLUDES(mutex_);

  const std::shared_ptr<Scheduler> scheduler_;
  const std::uint64_t budget_bytes_;
  mutable Mutex mutex_;
  ConditionVariable changed_;
  Fetches fetches_ FIRN_GUARDED_BY(mutex_);  // Oldest first.
  std::uint64_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t tasks_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn
