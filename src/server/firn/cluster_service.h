// SPDX-License-Identifier: Apache-2.0
//
// ClusterService (proto/firn/v1/cluster.proto) reports and changes membership and leadership.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/clock.h"
#include "cluster/member/node_proof.h"
#include "env/owned_lane.h"
#include "replica/archive/member_archive.h"
#include "replica/replica.h"
#include "server/access/access_control.h"
#include "server/config/limits.h"
#include "server/member/availability.h"
#include "server/member/shared_key_mark.h"
#include "server/member/status_watch.h"
#include "server/service/method.h"
#include "server/status/problem.h"

namespace firn::cluster {
class MembershipRunner;
}  // namespace firn::cluster

namespace firn::v1 {
class ProblemList;
}  // namespace firn::v1

namespace firn::server {

inline constexpr const char* kGetStatusPath = "/firn.v1.ClusterService/GetStatus";
inline constexpr const char* kAddMemberPath = "/firn.v1.ClusterService/AddMember";

// Status fields that the replica does not know.
struct NodeFacts {
  std::string version{};
  std::string durability{};
  std::string peer_address{};           // As advertised.
  std::chrono::nanoseconds started{0};  // As read from the node's clock.
  std::vector<std::string> etcd_urls{};
  // For an owner who has no credentials, and so gets in only over loopback.
  std::vector<std::string> loopback_etcd_urls{};
  std::shared_ptr<const MemberArchive> archive{};  // May be null.
  std::function<std::vector<HealthProblem>(Audience)> problems{};
};

void DescribeProblems(const std::vector<HealthProblem>& problems, v1::ProblemList& described);

struct ClusterService {
  static std::span<const Method> Methods();

  Replica& replica;
  const Limits& limits;
  const Availability& availability;
  OwnedLane& workers;
  StatusWatch& status_watch;
  const cluster::NodeProofs& proofs;
  cluster::MembershipRunner& membership;
  const Clock& clock;
  const AccessControl& access;
  const NodeFacts facts;
  const SharedKeyMark& key_mark;
};

}  // namespace firn::server
