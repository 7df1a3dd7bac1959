// SPDX-License-Identifier: Apache-2.0
// Opens a node's directory, and turns damage into something that the cluster can repair:
//
//   IDENTITY  is restored from its copy in VOTE.
//   VOTE      is replaced. The node votes again once all other voters have confirmed the term.
//   the log   ends where the damage begins. The node is in doubt until a leader has refilled it.
//             An interrupted write is no damage, and is dropped.
//   the store is left as it is, with the log. The node starts blank, and gets a snapshot.
//
// The doubt is durable before anything is dropped. A node without other voters cannot be
// repaired, so it fails instead, with its log and vote unchanged.
#pragma once

#include "firn/result.h"
#include "replica/node/node_parts.h"

namespace firn {

// kNotFound if there is no node. kCorruption names the file and what to do. kBusy if another
// process has it open. kUnsupported for process durability without a boot id.
Result<NodeParts> OpenNode(const NodeSetup& setup);

// Replaces `parts.log`, in which the running node has found damage, by its readable part. Flush
// first, so that only entries that are not applied can be lost. Nothing else may use the log or the
// vote file meanwhile. Returns false, and keeps the damaged log, if there is no space for a new
// segment. Errors are fatal.
Result<bool> ReopenLog(const NodeSetup& setup, NodeParts& parts);

}  // namespace firn
