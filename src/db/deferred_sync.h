// SPDX-License-Identifier: Apache-2.0
//
// For a command whose writes are durable, but share a later Engine::Sync. It makes them with
// Durability::kProcess, so that they do not wait.
#pragma once

namespace firn {

class Engine;

// While this is on, other processes see a write only after its sync, as if it were kDisk (I-E14).
// This process sees it at once. Does nothing for a reader.
void HideWritesUntilSync(Engine& engine, bool hides);

}  // namespace firn
