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

#include "cluster/cluster_settings.h"
#include "cluster/peer_calls.h"
#include "firn/result.h"
#include "replica/types/member.h"

namespace firn::cluster {

class InitialMembers {
 public:
  // `config` must outlive the result. kInvalidArgument.
  static Result<InitialMembers> Of(const ClusterSettings& config);

  std::size_t size() const { return entries_.size(); }
  std::map<NodeId, Member> ById() const;
  NodeId own_id() const { return own().id; }
  // What this node is called while it waits.
  NodeId own_number() const { return own().number; }
  const std::string& own_name() const { return own_name_; }
  // For JOIN. A deferral holds only as long as this stays the same.
  const std::string& list() const { return list_; }

  PeerReply WaitingReply(const std::string& defers_to) const;

  struct Survey {
    std::optional<PeerReply> cluster;  // The view of a leader, or else of any member.
    std::string address;               // Where that member is.
    std::string first;  // The smallest name of a waiting node, unless this one must not take part.
    bool may_found = false;
    std::string problems;
  };
  // Asks each of the others once.
  Survey Probe(const std::string& defers_to) const;

  // Returns this node's place among the members of a running cluster, or kBusy if it has none yet.
  Result<NodeId> PlaceAmong(const std::map<NodeId, Member>& members) const;

 private:
  struct Entry {
    NodeId id;
    NodeId number;  // In replies to probes.
    Member member;
    std::string other_address{};  // Where the flags say that a member of etcd's files is.
  };
  struct Waiting;

  explicit InitialMembers(const ClusterSettings& config) : config_(&config) {}

  Result<void> ReadFlags(const std::vector<Member>& listed);
  void ReadEtcdFiles(const std::vector<Member>& listed);
  const Entry& own() const { return entries_[own_]; }
  Result<PeerReply> Ask(const Entry& other, std::string& address) const;
  // Says why this node has nothing to do with the one that replied, or returns "".
  std::string WhyUnrelated(const Entry& other, const PeerReply& reply) const;
  void Decide(const Waiting& waiting, Survey& survey) const;

  const ClusterSettings* config_;
  const EtcdDirectory* etcd_ = config_->etcd_directory.get();
  std::vector<Entry> entries_;
  std::size_t own_ = 0;
  std::string own_name_;
  std::string list_;
  std::uint64_t settings_hash_ = 0;  // 0 unless this node may found a cluster without data.
};

}  // namespace firn::cluster
