// SPDX-License-Identifier: Apache-2.0
//
// Per-node signing keys.
//
// The private key exists only in a file in the data directory. It is not in the store, so
// checkpoints, backups and exports omit it. The public key (Ed25519, 32 bytes) is a row in the
// replicated store:
//
//   ff ff ff ff 'k' node:u64be -> 1:u8 directory:string public_key:string
//
// A row is valid only while the node is a member with that data directory, so a restored or
// recovered cluster ignores the old keys. Older releases store it like any other row. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/scheduler.h"
#include "firn/result.h"
#include "replica/replica.h"
#include "replica/types/identity.h"

namespace firn::cluster {

inline constexpr std::string_view kNodeKeyFileName = "NODE-KEY";

class NodeKeys {
 public:
  // The cluster operations that this class depends on.
  struct Cluster {
    Identity identity;  // The local node.
    std::function<std::vector<MemberStatus>()> members;
    std::function<Result<std::optional<std::string>>(const std::string& row)> read;
    // Blocks until the row is committed and readable locally.
    std::function<Result<void>(const std::string& row, const std::string& value)> write;
  };
  static Cluster ClusterOf(Replica& replica, Scheduler& scheduler);

  // The key file is created on first use.
  NodeKeys(Cluster cluster, const std::string& directory, const Clock& clock);

  // Signs with this node's key. The signature is valid only for `context`. The first call blocks to
  // create and publish the key: worker threads only. Returns kCorruption for a corrupt key file, or
  // kBusy if publishing times out.
  Result<std::string> Sign(std::string_view context, std::string_view bytes)
      FIRN_EXCLUDES(own_mutex_);
  // Whether `node` is a current member and made this signature. Takes about 100 µs.
  Result<bool> Verify(NodeId node, std::string_view context, std::string_view bytes,
                      std::string_view signature) FIRN_EXCLUDES(peers_mutex_);
  // Whether `node` made this signature with the last key that it published, even if it has left the
  // cluster since. Reads the store.
  Result<bool> VerifyEvenIfRemoved(NodeId node, std::string_view context, std::string_view bytes,
                                   std::string_view signature) const;
  // Changes when a member's key is added, removed or replaced, which invalidates earlier
  // verifications. Cheap; lags by at most kRefreshInterval.
  Result<std::uint64_t> Generation() FIRN_EXCLUDES(peers_mutex_);
  // Like Generation, but returns nullopt instead of reading the store. Lock-free.
  std::optional<std::uint64_t> GenerationInMemory() const;

  static constexpr std::chrono::milliseconds kRefreshInterval{200};

 private:
  struct OwnKey;
  struct Peers;

  Result<std::shared_ptr<const OwnKey>> GetOwnKey() FIRN_EXCLUDES(own_mutex_);
  Result<std::shared_ptr<const OwnKey>> PrepareOwnKey() const;
  std::shared_ptr<const Peers> PeersInMemory() const FIRN_EXCLUDES(peers_mutex_);
  Result<std::shared_ptr<const Peers>> GetPeers() FIRN_EXCLUDES(peers_mutex_);
  Result<std::shared_ptr<const Peers>> RefreshPeers() FIRN_EXCLUDES(peers_mutex_);
  std::string Message(NodeId node, std::string_view context, std::string_view bytes) const;

  const Cluster cluster_;
  const std::string path_;
  const Clock& clock_;
  Mutex own_mutex_;
  ConditionVariable own_changed_;
  bool is_preparing_ FIRN_GUARDED_BY(own_mutex_) = false;
  std::shared_ptr<const OwnKey> own_ FIRN_GUARDED_BY(own_mutex_);  // Null until it is published.
  mutable Mutex peers_mutex_;
  std::shared_ptr<const Peers> peers_ FIRN_GUARDED_BY(peers_mutex_);
  // Copied from peers_. They are written in this order, and read in the opposite one.
  std::atomic<std::uint64_t> generation_{0};
  std::atomic<std::chrono::nanoseconds> fresh_until_{std::chrono::nanoseconds::min()};
};

}  // namespace firn::cluster
