// SPDX-License-Identifier: Apache-2.0
//
// What both kinds of Engine have behind its front. Only src/db and tests include this.
#pragma once

#include <memory>
#include <utility>

#include "db/engine.h"
#include "db/read/read_path.h"
#include "db/tree/engine_state.h"
#include "db/write/keyspaces.h"

namespace firn {

class EventLog;
class WritePath;

struct EngineCore {
  // `engine` is the owner, which may still be under construction.
  EngineCore(Engine& engine, EngineState::Start start, EngineState::AfterInstall after_install);

  EngineState state;
  alignas(64) ReadPath reads{state};  // Shares no cache line with what writers change.
  Keyspaces keyspaces;
  EngineForReplica* for_replica = nullptr;  // A reader has none.
  EventLog* events = nullptr;               // Likewise.
  WritePath* writes = nullptr;              // Likewise.
  // Only for comparisons. Unlike the engine's address, no later engine gets the same.
  const void* const identity;
};

// A forked child does not delete an engine: its threads are missing, its mutexes may be locked
// forever, and its files belong to the parent.
template <typename AnyEngine>
std::shared_ptr<AnyEngine> ShareEngine(std::unique_ptr<AnyEngine> owned) {
  return {owned.release(), [](AnyEngine* engine) {
            if (!engine->is_inherited()) {
              const std::unique_ptr<AnyEngine> ended(engine);
            }
          }};
}

}  // namespace firn
