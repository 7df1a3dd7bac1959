// SPDX-License-Identifier: Apache-2.0
//
// Feeds the membership machine, and carries out its actions against a replica and a file system.
// It has no thread: its owner calls Turn. Thread-safe, but calls of Turn and Stop must not overlap.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "cluster/membership/membership_machine.h"
#include "firn/result.h"
#include "replica/node/node_setup.h"

namespace firn {
class Replica;
}  // namespace firn

namespace firn::cluster {

// The runner's owner: a server, or a simulated node. All but Wake and ReachOf run within Turn.
class MembershipHost {
 public:
  virtual ~MembershipHost() = default;

  // Requests a Turn. Called on any thread; must be quick and not call back.
  virtual void Wake() = 0;
  virtual void OnProgress(const Progress& progress) = 0;
  virtual void Log(net::LogLevel level, const std::string& line) = 0;

  // Must not block. `done` runs once, on any thread, unless the runner is stopped first.
  virtual void Send(const Call& call, std::function<void(Result<PeerReply>)> done) = 0;
  virtual Result<void> OpenPort(const action::OpenPort& port) = 0;
  virtual void ClosePeerPort() = 0;
  // As in PeerTransport. Called only after Attach.
  virtual void Suggest(NodeId member, const std::string& address) = 0;
  virtual void Approve(NodeId node, const std::string& address) = 0;
  virtual PeerReach ReachOf(NodeId member) const = 0;

  // These two need a rename, which a FileSystem does not have. Both are atomic and durable.
  virtual Result<void> ReplaceFile(const std::string& path, std::string_view content) = 0;
  // Like CreateNode, with etcd's data and ORIGIN. Keeps JOIN.
  virtual Result<void> ConvertEtcd(const Identity& identity, const ReplicaState& initial) = 0;
};

class MembershipRunner {
 public:
  using ChangeCallback = std::function<void(const MembershipReply&)>;
  // Whether the caller's certificate names the member at that address.
  using CertificateCheck = std::function<bool(NodeId, const std::string& address)>;

  // Reads the node's directory, which need not exist. `host` must outlive the runner.
  static Result<std::unique_ptr<MembershipRunner>> Open(MembershipSettings settings, NodeSetup node,
                                                        MembershipHost& host);

  // Handles all queued events. Blocks only for the disk. Returns when the next turn is due, by the
  // scheduler's clock.
  std::chrono::nanoseconds Turn() FIRN_EXCLUDES(mutex_);
  // Fails pending requests, and later ones at once. No Turn may follow.
  void Stop() FIRN_EXCLUDES(mutex_);

  void NoteClaim(const MemberClaim& claim);
  void NoteTlsFailure(const std::string& with);
  // Call once, in Phase::kOpening and between turns. Stop the replica before destroying the runner.
  void Attach(Replica& replica, const std::string& peer_address);

  // The rest requires Attach. Callbacks run exactly once, on any thread, and must be quick.

  void NoteUnregisteredDialler(NodeId node, const std::string& address);
  // The directory has got ARCHIVE-ENCRYPTED since.
  void NoteKeyMark() { has_key_mark_ = true; }
  // The answer to a probe.
  PeerReply View() const FIRN_EXCLUDES(mutex_);
  // What an operator should know about how the cluster was or would be created.
  std::vector<std::string> Warnings() const FIRN_EXCLUDES(mutex_);
  // Answers a call on the peer port. `is_from` is not used after the return.
  void Answer(const PeerRequest& request, const CertificateCheck& is_from,
              const std::function<void(PeerReply)>& done);
  // Makes a change that a client port has authorized, if this node is the leader.
  void Change(const MembershipRequest& change, ChangeCallback done);
  // The same on any member, which retries at the leader for a few seconds. Unless the change
  // removes this node, it is then usually visible in the replica's status.
  void ChangeAtLeader(const MembershipRequest& change, ChangeCallback done);

 private:
  struct Performer;
  // Which of the nodes that have answered have an archive key.
  struct ReportedKeys {
    void Note(const PeerReply& reply);
    bool Concern(std::uint64_t cluster) const;

    std::map<std::uint64_t, bool> by_cluster;
    std::set<std::uint64_t> waiting_settings;  // See PeerReply::settings_hash.
    std::uint64_t own_settings = 0;
  };
  using ReplyCallback = std::function<void(const action::Reply&)>;

  MembershipRunner(MembershipSettings settings, StoredMembership stored, NodeSetup node,
                   MembershipHost& host);

  void Post(MembershipEvent event) FIRN_EXCLUDES(mutex_);
  template <typename Event>
  void Request(Event request, ReplyCallback done) FIRN_EXCLUDES(mutex_);
  std::optional<MembershipEvent> NextEvent() FIRN_EXCLUDES(mutex_);
  Observation Observe() const;
  Result<void> Store(const action::StoreFile& file);
  Result<void> Create(const action::Create& node);

  const NodeSetup node_;
  MembershipHost& host_;
  const MembershipSettings settings_;
  MembershipMachine machine_;
  ReportedKeys keys_;
  // Set by Attach.
  std::atomic<bool> has_key_mark_ = false;
  Replica* replica_ = nullptr;
  std::string peer_address_;
  std::optional<EtcdPosition> origin_;

  mutable Mutex mutex_;
  Progress progress_ FIRN_GUARDED_BY(mutex_);
  std::deque<MembershipEvent> events_ FIRN_GUARDED_BY(mutex_);
  std::map<std::uint64_t, ReplyCallback> requests_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t last_request_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_stopped_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::cluster
