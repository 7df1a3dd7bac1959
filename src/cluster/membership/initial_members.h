// SPDX-License-Identifier: Apache-2.0
//
// The members with which a node that has no identity yet forms or joins a cluster: those of
// --initial-cluster or, in a takeover, those in etcd's files. Once etcd has run, its flags no
// longer say who the members are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/membership/calls.h"
#include "cluster/membership/membership_settings.h"
#include "firn/result.h"
#include "replica/types/member.h"

namespace firn::cluster {

// The remedy for a founding that cannot finish.
std::string AdviceToStartOver(const MembershipSettings& settings);

class InitialMembers {
 public:
  // `config` must outlive the result. kInvalidArgument.
  static Result<InitialMembers> Of(const MembershipSettings& config);

  std::size_t size() const { return entries_.size(); }
  std::map<NodeId, Member> ById() const;
  NodeId own_id() const { return own().id; }
  // For JOIN. A deferral holds only as long as this stays the same.
  const std::string& list() const { return list_; }

  PeerReply WaitingReply(const JoinAttempt& attempt) const;
  std::vector<Call> Probes() const;

  struct Survey {
    // The view of a member that has admitted this node, or else of a leader, or else of any member.
    std::optional<PeerReply> cluster;
    std::vector<std::string> addresses;  // Where that member is.
    std::map<NodeId, Member> members;    // With the directories of those that wait.
    std::string defers_to;               // Set if this node should now defer.
    bool may_found = false;
    bool may_join_unadmitted = false;  // `cluster` has no leader, and may need this node's vote.
    std::string why;                   // What this node waits for otherwise.
  };
  // Whether the reply to that probe makes the later probes unnecessary.
  bool IsDecisive(std::size_t probe, const Result<PeerReply>& reply,
                  const JoinAttempt& attempt) const;
  // `replies` are in the order of Probes.
  Survey Assess(const std::vector<Result<PeerReply>>& replies, const JoinAttempt& attempt) const;

  // Returns this node's place among the members of a running cluster, or kBusy if it has none yet.
  Result<NodeId> PlaceAmong(const std::map<NodeId, Member>& members) const;
  // Whether that place belongs to this node's directory.
  bool IsAdmitted(const PeerReply& view, const JoinAttempt& attempt) const;

 private:
  struct Entry {
    NodeId id;
    NodeId number;  // In replies to probes.
    Member member;
    std::string other_address{};  // Where the flags say that a member of etcd's files is.
  };
  struct Target {
    std::size_t entry;
    std::vector<std::string> addresses;
  };
  struct Waiting;

  explicit InitialMembers(const MembershipSettings& config) : config_(&config) {}

  Result<void> ReadFlags(const std::vector<Member>& listed);
  void ReadEtcdFiles(const std::vector<Member>& listed);
  const Entry& own() const { return entries_[own_]; }
  // Says why this node has nothing to do with the one that replied, or returns "".
  std::string WhyUnrelated(const Entry& other, const PeerReply& reply) const;
  void NoteWaiting(const Entry& other, const PeerReply& reply, Waiting& waiting) const;
  // Returns the view with which this node may join before a leader has admitted it, or null.
  const PeerReply* FindVacantPlace(const std::vector<Result<PeerReply>>& replies,
                                   std::uint64_t cluster) const;
  void Decide(const Waiting& waiting, Survey& survey) const;

  const MembershipSettings* config_;
  const EtcdMember* etcd_ = config_->etcd ? &*config_->etcd : nullptr;
  std::vector<Entry> entries_;
  std::vector<Target> targets_;
  std::size_t own_ = 0;
  std::string own_name_;
  std::string list_;
  std::uint64_t settings_hash_ = 0;  // 0 unless this node may found a cluster without data.
};

}  // namespace firn::cluster
