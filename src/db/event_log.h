// SPDX-License-Identifier: Apache-2.0
//
// Reports events (firn/event.h) to the user's callback and the event log. Errors writing the log
// are ignored. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "db/engine_setup.h"
#include "env/file_system.h"
#include "firn/event.h"

namespace firn {

class EventLog {
 public:
  explicit EventLog(const EngineSetup& setup) : setup_(setup) {}

  void Report(const Event& event);

 private:
  // Appends the line, rotating the file if it is full.
  Result<void> Write(const std::string& line) FIRN_REQUIRES(mutex_);

  static constexpr std::uint64_t kFileBytesMax = std::uint64_t{1} << 20;

  const EngineSetup& setup_;
  Mutex mutex_;
};

// "12.3 MiB"
std::string InMebibytes(std::uint64_t bytes);

}  // namespace firn
