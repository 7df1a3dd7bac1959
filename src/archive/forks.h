// SPDX-License-Identifier: Apache-2.0
//
// A replica's chains overlap: after a crash, it resumes from its tables and applies the later
// entries again. They are parts of one history, unless the cluster's disks have gone back to a
// snapshot. New entries then reuse the indexes of the abandoned ones, and only stamps tell them
// apart. A new chain of a sole writer is never assumed to continue the earlier ones.
#pragma once

#include "archive/log_search.h"
#include "archive/run_chain.h"
#include "archive/state_point.h"
#include "base/stamp.h"

namespace firn {

inline bool IsOfReplica(const StatePoint& point) { return !point.applied.state.empty(); }

// Whether the state with more writes has the earlier stamp, which one history rules out.
bool AreForked(const StatePoint& one, const StatePoint& other);
// Whether `point` is further in the same history, or in the one that has replaced that of `other`.
bool IsNewer(const StatePoint& point, const StatePoint& other);

// The functions below find no fork in a damaged part of the log.

// Whether `point` is in the history of a chain that has come at least as far.
Result<bool> Continues(RunChain& chain, const StatePoint& point);
// Whether `earlier` was abandoned between these two consecutive states of a later chain.
Result<bool> IsAbandonedBetween(RunChain& earlier, const StateRange& states);
// For the states around one stamp in two chains that go on beyond it.
bool Disagree(const StateRange& one, const StateRange& other);

}  // namespace firn
