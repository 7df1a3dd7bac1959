// SPDX-License-Identifier: Apache-2.0
//
// Hands the writer's place in the archive from one open of a directory to the next.
#pragma once

#include <chrono>
#include <optional>

#include "archive/writer/claim.h"
#include "archive/writer/writer_state.h"

namespace firn {

// Updates the local record with what the engine has recovered, and loads the saved pieces.
Result<void> ResumeFromRecord(WriterState& state, const EngineObserver::Start& start);

// Saves the backlog and the record, so that the next open continues the run. Call after the lanes
// have ended. `lag` is empty if the writer has stopped.
void SaveForNextOpen(WriterState& state, const Claim& claim,
                     std::optional<std::chrono::nanoseconds> lag);

}  // namespace firn
