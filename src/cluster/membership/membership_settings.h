// SPDX-License-Identifier: Apache-2.0
//
// What the membership machine knows at a start: the node's settings and its small files.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "cluster/membership/join_file.h"
#include "cluster/membership/standing_files.h"
#include "cluster/takeover/takeover_rules.h"
#include "firn/result.h"
#include "replica/types/identity.h"
#include "replica/types/member.h"

namespace firn::cluster {

struct AdvertisedAddresses {
  std::string client;
  std::string peer;
};

// The part of an EtcdDirectory that decides who founds the cluster.
struct EtcdMember {
  NodeId self{};
  std::map<NodeId, Member> members{};  // Unstarted. Voters have `wants_vote`.
  EtcdPosition position{};
  std::string fingerprint{};
  bool is_restored = false;
  std::set<std::uint64_t> joined_clusters{};
};

// A field without a comment holds the server's setting of that name.
struct MembershipSettings {
  std::string data{};
  std::string name{};
  std::string join{};
  std::string initial_cluster{};
  std::string initial_cluster_token{};
  bool needs_majority = false;      // --bootstrap majority
  bool is_new_cluster = true;       // --initial-cluster-state
  bool uses_peer_urls = false;      // The node reaches the others through their peer ports alone.
  bool stays_learner = false;       // --learner
  bool acts_as_etcd = false;        // Started by `firn etcd serve`.
  bool peer_port_has_tls = false;   // The advertised peer address requires TLS.
  bool has_fixed_peer_port = true;  // Otherwise no former peer can know it.
  bool has_archive_key = false;
  AdvertisedAddresses advertised{};
  std::optional<EtcdMember> etcd{};  // Set if a new node takes etcd's data over.
  // Set if other members would reject the peer certificate. The node can then only run alone.
  std::optional<Error> certificate_error{};
  // Random ids as from NewId, in case the node needs them.
  std::uint64_t new_cluster = 0;
  std::uint64_t new_directory = 0;
  std::uint64_t process = 0;  // Tells this run from that of a copy.
};

inline constexpr std::string_view kAdvertisedFileName = "ADVERTISED";

// See docs/internals/format/raft-log.md.
struct StoredMembership {
  std::optional<Identity> identity{};
  std::optional<JoinAttempt> join{};
  std::string advertised{};
  std::optional<FirstStart> first_start{};
  std::optional<std::string> fence{};  // Why the node has stopped for good.
  bool is_claimed = false;
  bool has_origin = false;
  std::map<NodeId, Member> members_to_check{};  // See MembersBelowBaseLevel.
};

}  // namespace firn::cluster
