// SPDX-License-Identifier: Apache-2.0
//
// The phases before a node has an identity: it founds a cluster or joins one. To tell a new cluster
// from a lost disk, it probes the listed nodes and listens for former peers
// (docs/internals/decisions/0027-cluster-bootstrap.md).
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/membership/founding_rules.h"
#include "cluster/membership/initial_members.h"
#include "cluster/membership/machine_context.h"

namespace firn::cluster {

// How long a node listens for former peers. The short time covers two connect intervals and a
// handshake; the long one also covers TLS on a busy machine, and older releases, which redial once
// a second.
inline constexpr std::chrono::milliseconds kShortListen{150};
inline constexpr std::chrono::milliseconds kLongListen{1'500};

class Bootstrapper {
 public:
  explicit Bootstrapper(MachineContext& context) : context_(context) {}

  // Leads to Phase::kOpening, kRefusing or kFailed.
  void Start();
  void OnClaim(const std::string& by);
  void OnTlsFailure(const std::string& with);

 private:
  Result<void> ReadSettings();
  bool is_alone() const;
  bool has_initial_peers() const { return initial_ && !is_alone(); }
  void SaveAttempt(const NextStep& next);
  action::OpenPort PeerPort() const;
  action::OpenPort ClientPort() const;

  void Probe();
  void CheckOtherMembers();
  void ProbeLater(const std::string& why);
  std::vector<ProbeResult> ProbesOfJoinList() const;
  void AssessJoinList();
  void AssessInitialMembers();

  void Defer(const std::string& to, const std::string& why);
  void Found(std::map<NodeId, Member> members);
  void Listen();
  void NoteRefusal(const std::string& why);
  void RefuseToFound();

  void JoinListedCluster(const std::vector<ProbeResult>& probes);
  void TakePlace(const PeerReply& seen, const std::vector<std::string>& addresses);
  void AskForPlace(const PeerReply& view, const std::vector<std::string>& addresses);
  void AskForAdmission(const Call& call);
  void Join(NodeId place, const PeerReply& view);
  void Create(const action::Create& node, StartKind kind);

  MachineContext& context_;
  const MembershipSettings& settings_ = context_.settings;
  JoinAttempt attempt_;
  std::vector<std::string> join_list_;
  std::optional<InitialMembers> initial_;   // Set instead of the join list.
  std::vector<Result<PeerReply>> replies_;  // To the current round of probes.
  std::chrono::nanoseconds started_at_{0};
  bool has_seen_cluster_ = false;  // It then never founds one, or helps to.
  bool has_tls_failed_ = false;  // With a listed node, which may be a member. All must then answer.
  bool may_be_second_ = false;   // See Progress. A recovered cluster is never a second one.
  bool has_listened_ = false;    // Right before the current round.
  std::string refusal_;          // Why it must not found, from what it has heard while listening.
  std::optional<EtcdPosition> origin_;  // A leader that joined without etcd's files reports none.
};

}  // namespace firn::cluster
