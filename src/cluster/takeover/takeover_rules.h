// SPDX-License-Identifier: Apache-2.0
//
// Which member of a stopped etcd cluster may found a Firn cluster with its data, and who may join
// it (I-S10). Every committed entry is in the logs of a majority of the voters. If some majority
// has no write after an index, a database that has applied that index has every committed write. A
// membership change counts as a write, so that database also knows the voters. Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "raft/types.h"

namespace firn::cluster {

// How far the files of one etcd member go.
struct EtcdPosition {
  std::uint64_t cluster = 0;     // etcd's cluster ID.
  std::uint64_t applied = 0;     // The database has every write up to this committed index.
  std::uint64_t last_write = 0;  // No later entry of the member's log changes data or members.
  std::uint64_t revision = 0;

  friend bool operator==(const EtcdPosition&, const EtcdPosition&) = default;
};

// The name under which a member takes part in the rules of initial_cluster.h. Members that have
// applied more have smaller names, so the others defer to them.
std::string FoundingName(NodeId member, const EtcdPosition& position);

// `seen` has the positions of some of the candidate's `voters`, usually its own among them.
bool HasEveryCommittedWrite(const EtcdPosition& candidate, std::span<const EtcdPosition> seen,
                            std::size_t voters);

// Says why a member at `other` cannot found a cluster together with this one, or returns "".
std::string WhyNotFoundWith(const EtcdPosition& own, const EtcdPosition& other);
// Says why this member cannot join a cluster that was founded at `origin`, or returns "".
std::string WhyNotJoin(const EtcdPosition& own, const EtcdPosition& origin);

}  // namespace firn::cluster
