// SPDX-License-Identifier: Apache-2.0
//
// Reports events (firn/event.h) to the user's callback and to EVENTS.log. Thread-safe.
#pragma once

#include <string_view>

#include "base/mutex.h"
#include "db/tree/engine_setup.h"
#include "firn/event.h"

namespace firn {

// Begins the text of an event about a call that succeeds, but may not do what its caller expects.
inline constexpr std::string_view kWarningPrefix = "warning: ";

class EventLog {
 public:
  explicit EventLog(const EngineSetup& setup) : setup_(setup) {}

  // Ignores errors writing the file.
  void Report(const Event& event);

 private:
  const EngineSetup& setup_;
  Mutex mutex_;  // Held while a line is appended.
};

}  // namespace firn
