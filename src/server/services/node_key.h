// SPDX-License-Identifier: Apache-2.0
//
// A signing key for each node. The private key is in a file of the node's data directory and
// nowhere else: not in the store, so neither in checkpoints, backups nor exports. The public key is
// a row of the replicated store:
//
//   ff ff ff ff 'k' node:u64be -> 1:u8 directory:string public_key:string        (Ed25519, 32
//   bytes)
//
// A row counts while the node is a member with this data directory, so the keys of a cluster mean
// nothing to one that was restored or recovered from its data. Members of earlier releases store
// the row like any other. Thread-safe.
#pragma once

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
#include "firn/result.h"
#include "replica/identity.h"
#include "replica/replica.h"

namespace firn::server {

inline constexpr std::string_view kNodeKeyFileName = "NODE-KEY";

class NodeKeys {
 public:
  // What this class needs of a cluster.
  struct Cluster {
    Identity identity;  // Of this node.
    std::function<std::vector<MemberStatus>()> members;
    std::function<Result<std::optional<std::string>>(const std::string& row)> read;
    // Returns once the row is committed and can be read here. Blocks.
    std::function<Result<void>(const std::string& row, const std::string& value)> write;
  };
  static Cluster ClusterOf(Replica& replica);

  // The file is made when the key is first needed.
  NodeKeys(Cluster cluster, const std::string& directory, const Clock& clock);
  ~NodeKeys();
  NodeKeys(const NodeKeys&) = delete;
  NodeKeys& operator=(const NodeKeys&) = delete;

  // Signs with the key of this node. `context` names the use: a signature for one use is good for
  // no other. The first call makes the key, publishes it and blocks for that: worker threads only.
  // kCorruption names a damaged file; kBusy: the cluster took no write in time.
  Result<std::string> Sign(std::string_view context, std::string_view bytes)
      FIRN_EXCLUDES(own_mutex_);
  // Whether `node`, which is a member now, has signed this. Takes about 100 µs.
  Result<bool> Verify(NodeId node, std::string_view context, std::string_view bytes,
                      std::string_view signature) FIRN_EXCLUDES(peers_mutex_);
  // Changes when a member joins, leaves or gets another key: what was verified before may not hold
  // any more. Cheap; at most kRefreshInterval behind.
  Result<std::uint64_t> Generation() FIRN_EXCLUDES(peers_mutex_);
  // The same; nothing when it would have to read the store.
  std::optional<std::uint64_t> GenerationInMemory() const FIRN_EXCLUDES(peers_mutex_);

  static constexpr std::chrono::milliseconds kRefreshInterval{200};

 private:
  struct OwnKey;
  struct Peer;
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
};

}  // namespace firn::server
