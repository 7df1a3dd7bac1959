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

#include <google/protobuf/message.h>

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
#include "raft/types.h"
#include "replica/identity.h"
#include "replica/replica.h"
#include "rpc/tls/certificates.h"

namespace firn::server {

// --- Node key.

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

// --- Node proof.
//
// How a node proves that a change of members is its own, where users are enabled: it sends no
// password or token, but a signature over the request, good for that request, that cluster and a
// few minutes. A member signs with its own key (node_key.h), a newcomer with that of its
// certificate for peers, whose chain it sends along. docs/protocol/grpc.md has the bytes.
//
// Thread-safe.

struct x509_st;

namespace firn::server {

// In whose name a node asks.
enum class ProofFor : std::uint8_t {
  kItself = 0,
  kAdministrator = 1,  // The member has checked that one asked it for this.
};

// Who signed a request that was checked.
class NodeProof {
 public:
  NodeProof(NodeId member, ProofFor purpose) : member_(member), for_(purpose) {}
  explicit NodeProof(std::shared_ptr<const x509_st> certificate)
      : certificate_(std::move(certificate)) {}

  bool is_for_administrator() const { return for_ == ProofFor::kAdministrator; }
  // Whether it was this very member, which is known to be at "host:port".
  bool IsOf(NodeId member, const std::string& address) const;
  // Whether it was a node that no member has to be yet, at "host:port".
  bool IsOfNewcomer(const std::string& address) const;
  // "node 3", "a node's certificate"
  std::string name() const;

 private:
  const NodeId member_;  // 0: the certificate says who.
  const ProofFor for_ = ProofFor::kItself;
  const std::shared_ptr<const x509_st> certificate_;
};

// Of a node that is in no cluster yet. Empty where it has no certificate for peers.
Result<std::string> ProveAsNewcomer(const TlsFiles& peer_tls, std::uint64_t cluster,
                                    const google::protobuf::Message& request, const Clock& clock);

class NodeProofs {
 public:
  struct Setup {
    NodeKeys& keys;
    Identity identity;           // Of this node.
    std::string peer_authority;  // File of those who sign certificates of nodes; empty: nobody.
    const Clock& clock;
  };
  explicit NodeProofs(Setup setup) : setup_(std::move(setup)) {}

  // As NodeKeys::Sign, and so for threads that may wait.
  Result<std::string> Prove(const google::protobuf::Message& request, ProofFor purpose) const;
  // May wait for the disk. kInvalidArgument says why the proof does not count.
  Result<std::shared_ptr<const NodeProof>> Check(const google::protobuf::Message& request,
                                                 std::string_view proof) const;

  // Clocks of nodes may differ by so much, with the time on the way.
  static constexpr std::chrono::minutes kToleranceMax{5};

 private:
  const Setup setup_;
};

}  // namespace firn::server
