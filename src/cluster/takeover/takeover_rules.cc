// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/takeover_rules.h"

#include <algorithm>

#include "replica/types/identity.h"

namespace firn::cluster {

std::string FoundingName(NodeId member, const EtcdPosition& position) {
  return FormatId(~position.applied) + "-" + FormatId(member.value);
}

bool HasEveryCommittedWrite(const EtcdPosition& candidate, std::span<const EtcdPosition> seen,
                            std::size_t voters) {
  const auto covered = std::ranges::count_if(
      seen, [&](const EtcdPosition& voter) { return voter.last_write <= candidate.applied; });
  return 2 * static_cast<std::size_t>(covered) > voters;
}

// A restore starts the log anew, so only the revision tells two snapshots apart.
std::string WhyNotFoundWith(const EtcdPosition& own, const EtcdPosition& other) {
  if (own.cluster != other.cluster) {
    return "has the data of another etcd cluster: restore every member with the same "
           "--initial-cluster and --initial-cluster-token";
  }
  if (own.applied == other.applied && own.revision != other.revision) {
    return "began with a snapshot at revision " + std::to_string(other.revision) + ", not " +
           std::to_string(own.revision) + ": restore every member from the same file";
  }
  return "";
}

std::string WhyNotJoin(const EtcdPosition& own, const EtcdPosition& origin) {
  std::string why = WhyNotFoundWith(own, origin);
  if (why.empty() && own.revision > origin.revision) {
    why = "took etcd's data over at revision " + std::to_string(origin.revision) +
          ", but this member is at revision " + std::to_string(own.revision) +
          ": to keep the cluster's data, move this member's folder `member` away";
  }
  return why;
}

}  // namespace firn::cluster
