// SPDX-License-Identifier: Apache-2.0
// A replica's data directory: its identity (IDENTITY), its store (store-1/), and the Raft log and
// vote (raft/). IDENTITY is created last, and VOTE gets a copy at the first start. A directory with
// neither was never a member.
//
// A snapshot is built next to the current store under the next number (store-2/, …). VOTE records
// the active store along with the term and vote, so one slot write switches the store, the hard
// state and the log, which is reset if it does not continue from the store. Opening the node
// removes older stores and checkpoints (checkpoint-…/). A newer store is an interrupted fetch, and
// is left for the next one to reuse (checkpoint_fetcher.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "env/file_system.h"
#include "etcd/command.h"
#include "firn/result.h"
#include "replica/node/node_setup.h"
#include "replica/state/replica_state.h"
#include "replica/types/identity.h"

namespace firn {

class StateMachine;
struct RaftLogSetup;

inline constexpr std::string_view kCheckpointPrefix = "checkpoint-";
// These may exist before the node is created, and are left untouched.
inline constexpr std::string_view kJoinFileName = "JOIN";
inline constexpr std::string_view kOriginFileName = "ORIGIN";
inline constexpr std::string_view kOriginCopyFileName = "ORIGIN.copy";
inline constexpr std::string_view kForcedFileName = "FORCED";
// Marks a directory whose data was deliberately taken from another cluster (recovery.h).
inline constexpr std::string_view kRecoveredFileName = "RECOVERED";
inline constexpr std::uint64_t kFirstStore = 1;

// Creates the directory of a new node: either a cluster's founder, with its members, or a joining
// one, with no membership and index 0. Removes leftovers of an interrupted attempt. kAlreadyExists
// if the directory holds a node or unrelated files; kIo, kNoSpace.
//
// `fill` gives the first node's store its data. An interrupted attempt then looks like a damaged
// node, so the caller must remove it.
using FillStore = std::function<Result<void>(StateMachine&)>;
Result<void> CreateNode(const NodeSetup& setup, const Identity& identity,
                        const ReplicaState& initial, const FillStore& fill = nullptr);

// Applies a command as the next entry of a store that no replica is using. kConflict if it is too
// large, and kCorruption if it contradicts the store.
Result<void> ApplyOffline(StateMachine& machine, const etcd::Command& command);
// Skips the etcd revisions that a lost cluster may have issued, and marks the history as compacted.
Result<void> BumpEtcdRevision(StateMachine& machine, const Clock& clock);

// Bootstraps a single-node cluster from another cluster's store. The directory must hold it as its
// first store, and no log. Preserves values, revisions and sessions, and the node's name and peer
// URLs. The log index jumps far ahead, so that later revisions the old cluster may have issued are
// never reused. The etcd revision jumps too, and its history is marked as compacted.
Result<void> BootstrapFromStore(const NodeSetup& setup, const Identity& identity);

// Returns the node's identity, from VOTE if IDENTITY is damaged or missing. Changes nothing.
// kNotFound if there is no node; kCorruption.
Result<Identity> IdentifyNode(const NodeSetup& setup);
// Returns the flushed members, unless the store is known to have reached kBaseLevel. Changes
// nothing. Empty if the store cannot be read.
std::map<NodeId, Member> MembersBelowBaseLevel(const NodeSetup& setup);
// Writes IDENTITY again unless it holds `identity`. Returns whether it had to.
Result<bool> RestoreIdentity(const NodeSetup& setup, const Identity& identity);

RaftLogSetup LogSetupOf(const NodeSetup& setup, const ReplicaState& flushed);
std::string LogPath(const NodeSetup& setup);
std::string StorePath(const NodeSetup& setup, std::uint64_t number);
// Returns the numbers of existing stores that are at least `first`. kIo.
Result<std::vector<std::uint64_t>> StoresFrom(const NodeSetup& setup, std::uint64_t first);
// What a store's engine is opened with, or restored with.
Environment StoreEnvironment(const NodeSetup& setup);
// Opens an existing store. kCorruption if its replica state is missing or inconsistent.
Result<std::unique_ptr<StateMachine>> OpenStore(const NodeSetup& setup, std::uint64_t number);
// Creates the first store.
Result<std::unique_ptr<StateMachine>> CreateStore(const NodeSetup& setup,
                                                  const ReplicaState& initial);
// Removes all checkpoints, and the stores before this one.
Result<void> RemoveLeftovers(const NodeSetup& setup, std::uint64_t store);

// Whether the entry is a store, a checkpoint or the Raft log.
bool IsStoreOrLog(std::string_view name);
// Whether a directory with only this entry still counts as empty: lost+found, and the dotfiles that
// packages and version control use as placeholders.
bool IsIgnoredEntry(std::string_view name);

// Whether the directory has an IDENTITY with content. A crash may leave the file blank.
bool HasIdentity(FileSystem& files, const std::string& directory);

// Removes a directory that has only files in it, apart from what a killed restore leaves.
Result<void> RemoveDirectory(FileSystem& files, const std::string& path);

}  // namespace firn
