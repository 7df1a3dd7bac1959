// SPDX-License-Identifier: Apache-2.0
//
// Load generator and checker for `firn demo`. Each writer puts unique keys one at a time, and
// occasionally reads back an acknowledged one. A key that is missing then, or in the final scan,
// counts as lost. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "client/client.h"

namespace firn::cli {

class DemoLoad {
 public:
  static constexpr std::chrono::milliseconds kGapMin{100};

  struct Totals {
    std::uint64_t acknowledged = 0;
    std::uint64_t unknown = 0;  // Writes with an unknown outcome.
    std::uint64_t checked = 0;  // Reads of acknowledged writes.
    std::uint64_t lost = 0;     // Reads that found no value or the wrong one.
    // Total of the gaps between acknowledgements that exceeded kGapMin.
    std::chrono::milliseconds unavailable{0};
    std::chrono::milliseconds longest{0};
    std::uint64_t gaps = 0;
  };

  static Result<std::unique_ptr<DemoLoad>> Make(std::vector<std::string> endpoints, int writers);
  // Calls Stop.
  ~DemoLoad();
  DemoLoad(const DemoLoad&) = delete;
  DemoLoad& operator=(const DemoLoad&) = delete;

  void Start();
  // Cancels the requests in flight.
  void Stop();
  // Includes the current gap, if any.
  Totals totals() const FIRN_EXCLUDES(mutex_);
  // Scans all keys and returns the number of missing acknowledged writes. Call after Stop. Blocks.
  client::Reply<std::uint64_t> CountMissing() FIRN_EXCLUDES(mutex_);

 private:
  struct Writer {
    std::uint64_t next = 1;
    std::vector<bool> acknowledged{false};  // Indexed by write number.
  };

  DemoLoad(client::ClientOptions options, int writers);
  void Write(std::size_t writer) FIRN_EXCLUDES(mutex_);
  void OnWriteDone(std::size_t writer, std::uint64_t number, bool is_acknowledged)
      FIRN_EXCLUDES(mutex_);
  void Check(std::size_t writer, std::uint64_t number) FIRN_EXCLUDES(mutex_);
  void NoteAcknowledgement() FIRN_REQUIRES(mutex_);

  const client::ClientOptions options_;
  const MonotonicClock clock_;
  std::unique_ptr<client::Client> client_;  // Set once, before any request starts.
  mutable Mutex mutex_;
  Random random_ FIRN_GUARDED_BY(mutex_);
  std::vector<Writer> writers_ FIRN_GUARDED_BY(mutex_);
  Totals totals_ FIRN_GUARDED_BY(mutex_);
  bool is_stopped_ FIRN_GUARDED_BY(mutex_) = false;
  std::chrono::nanoseconds last_acknowledgement_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn::cli
