// SPDX-License-Identifier: Apache-2.0
//
// Reports events (firn/event.h) to the user's callback and to EVENTS.log. Thread-safe.
#pragma once

#include "base/mutex.h"
#include "db/tree/engine_setup.h"
#include "firn/event.h"

namespace firn {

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
