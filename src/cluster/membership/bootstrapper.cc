// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/bootstrapper.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "cluster/membership/founding_state.h"
#include "cluster/membership/release_check.h"
#include "cluster/membership/rival_detector.h"
#include "cluster/takeover/origin_file.h"
#include "net/endpoint.h"
#include "replica/node/node_directory.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

constexpr NodeId kFirstNode{1};
// How long a node waits for unreachable nodes before founding without them.
constexpr std::chrono::seconds kDiscoveryTimeout{5};
constexpr std::chrono::milliseconds kPeerProbeInterval{50};
// These bits of an initial cluster's id come from its token. The others are random.
constexpr std::uint64_t kTokenBits = 0xFFFF;

// "a:7101 is unreachable, b:7101 is also waiting"
std::string Describe(const std::vector<ProbeResult>& probes) {
  std::string text;
  for (const ProbeResult& other : probes) {
    const char* what = other.kind == ProbeResult::Kind::kUnreachable ? " is unreachable"
                       : other.kind == ProbeResult::Kind::kTlsFailed ? " is up, but TLS fails"
                       : other.kind == ProbeResult::Kind::kSelf      ? " is this node"
                                                                     : " is also waiting";
    text += (text.empty() ? "" : ", ") + other.address + what;
    text += other.error.empty() ? "" : " (" + other.error + ")";
  }
  return text;
}

ProbeResult Classify(const std::string& address, const Result<PeerReply>& reply,
                     const std::string& own_directory) {
  using enum ProbeResult::Kind;
  if (!reply) {
    const ErrorCode code = reply.error().code;
    return {.address = address,
            .kind = code == ErrorCode::kIo            ? kUnreachable
                    : code == ErrorCode::kUnavailable ? kTlsFailed
                                                      : kMember,
            .error = reply.error().context};
  }
  ProbeResult result{.address = address, .kind = kMember, .reply = *reply};
  if (reply->cluster == 0) {
    result.kind = result.member().directory == own_directory ? kSelf : kWaiting;
  }
  return result;
}

}  // namespace

void Bootstrapper::Start() {
  started_at_ = context_.seen.now;
  if (const Result<void> read = ReadSettings(); !read) {
    return context_.Fail(read.error());
  }
  if (is_alone()) {
    context_.stored.join.reset();
    return Probe();
  }
  if (const std::optional<JoinAttempt>& earlier = context_.stored.join;
      earlier && HashOfJoinList(SplitAddresses(earlier->join_list)) ==
                     HashOfJoinList(SplitAddresses(attempt_.join_list))) {
    attempt_.defers_to = earlier->defers_to;
  }
  SaveAttempt([this] {
    context_.Log(net::LogLevel::kInfo, "joining a cluster", {{"through", attempt_.join_list}});
    context_.Enter(Phase::kDiscovering, "contacting " + attempt_.join_list);
    if (join_list_.size() == 1) {  // No other node waits for this one.
      return Probe();
    }
    // Opening the peer port also checks the certificate, before this node takes a place with it.
    context_.Require(initial_ ? PeerPort() : ClientPort(), [this] { Probe(); });
  });
}

Result<void> Bootstrapper::ReadSettings() {
  const std::optional<JoinAttempt>& earlier = context_.stored.join;
  attempt_ = {.directory = earlier ? earlier->directory : settings_.new_directory,
              .join_list = settings_.join.empty() && earlier ? earlier->join_list : settings_.join,
              .client_address = settings_.advertised.client,
              .peer_address = settings_.advertised.peer};
  if (!settings_.uses_peer_urls) {
    join_list_ = context_.JoinList();
    if (settings_.needs_majority && join_list_.size() > 1 && settings_.certificate_error) {
      return *settings_.certificate_error;
    }
    if (!join_list_.empty() || attempt_.join_list.empty()) {
      return {};
    }
    return Error{ErrorCode::kInvalidArgument,
                 settings_.join.empty()
                     ? settings_.data +
                           " has begun to join a cluster: restart with --initial-cluster " +
                           attempt_.join_list
                     : "--join lists no address: add the client address of a member"};
  }
  FIRN_TRY_ASSIGN(initial_, InitialMembers::Of(settings_));
  if (!is_alone() && settings_.certificate_error) {
    return *settings_.certificate_error;
  }
  attempt_.join_list = initial_->list();
  if (is_alone() && earlier && !settings_.etcd) {
    return Error{ErrorCode::kInvalidArgument,
                 settings_.data + " has begun to join " + earlier->join_list +
                     ": restore those settings, or empty it to create a new cluster"};
  }
  return {};
}

bool Bootstrapper::is_alone() const {
  return initial_ ? initial_->size() == 1 : join_list_.empty();
}

// No other node may learn of the directory id or of a deferral before it is durable.
void Bootstrapper::SaveAttempt(const NextStep& next) {
  context_.stored.join = attempt_;
  context_.Require(action::StoreFile{kJoinFileName, Encode(attempt_)}, next);
}

action::OpenPort Bootstrapper::PeerPort() const {
  action::OpenPort port{Port::kPeer, {0, kFirstNode, attempt_.directory}};
  if (has_initial_peers()) {
    port.reply = initial_->WaitingReply(attempt_);
    port.identity.node = port.reply->node;
  }
  return port;
}

action::OpenPort Bootstrapper::ClientPort() const {
  PeerReply reply{.members = {{NodeId{}, attempt_.member()}},
                  .peer_address = attempt_.peer_address,
                  .awaited_addresses = join_list_};
  if (settings_.needs_majority && !has_seen_cluster_) {
    reply.members.at({}).wants_vote = !settings_.stays_learner;
    reply.settings_hash = HashOfJoinList(join_list_);
    reply.defers_to = attempt_.defers_to;
  }
  return {Port::kClient, {0, {}, attempt_.directory}, std::move(reply)};
}

void Bootstrapper::Probe() {
  if (is_alone()) {
    return Found(initial_ ? initial_->ById() : std::map<NodeId, Member>());
  }
  std::vector<Call> calls = initial_ ? initial_->Probes() : std::vector<Call>();
  for (const std::string& address : join_list_) {
    if (address != attempt_.client_address) {
      calls.push_back({Port::kClient, {address}});
    }
  }
  replies_.clear();
  const auto note = [this, calls](std::size_t probe, const Result<PeerReply>& reply) {
    replies_.push_back(reply);
    return !(reply && FailIfTooOld(context_, *reply, calls[probe].addresses.front())) &&
           (!initial_ || !initial_->IsDecisive(probe, reply, attempt_));
  };
  context_.CallInTurn({calls, note, [this] { CheckOtherMembers(); }});
}

// A member of this release has checked the others, but one of 0.6.0 also runs among older ones.
void Bootstrapper::CheckOtherMembers() {
  const NextStep assess = [this] { initial_ ? AssessInitialMembers() : AssessJoinList(); };
  const auto view = std::ranges::find_if(replies_, [](const Result<PeerReply>& reply) {
    return reply && reply->cluster != 0 && reply->supported_level < kClusterLevel;
  });
  if (context_.has_ended()) {
    return;
  }
  if (view == replies_.end()) {
    return assess();
  }
  CheckReleases(context_, {(*view)->cluster, (*view)->node, 0}, (*view)->members, assess);
}

void Bootstrapper::ProbeLater(const std::string& why) {
  has_listened_ = false;
  context_.Enter(Phase::kDiscovering, why);
  if (initial_) {
    context_.WarnOfWait("not in a cluster yet", {"why", why});
    return context_.After(kPeerProbeInterval, [this] { Probe(); });
  }
  context_.Require(ClientPort(), [this] { context_.After(kRetryInterval, [this] { Probe(); }); });
}

std::vector<ProbeResult> Bootstrapper::ProbesOfJoinList() const {
  const Result<PeerReply> own = *ClientPort().reply;
  std::vector<ProbeResult> probes;
  probes.reserve(join_list_.size());
  auto reply = replies_.begin();
  for (const std::string& address : join_list_) {
    probes.push_back(Classify(address, address == attempt_.client_address ? own : *reply++,
                              FormatId(attempt_.directory)));
  }
  return probes;
}

void Bootstrapper::AssessJoinList() {
  const std::vector<ProbeResult> probes = ProbesOfJoinList();
  has_tls_failed_ |=
      std::ranges::count(probes, ProbeResult::Kind::kTlsFailed, &ProbeResult::kind) > 0;
  const bool has_timed_out =
      !has_tls_failed_ && context_.seen.now >= started_at_ + kDiscoveryTimeout;
  const BootstrapDecision decision = Decide(probes, FormatId(attempt_.directory), has_timed_out);
  if (decision == BootstrapDecision::kJoin) {
    has_seen_cluster_ = true;
    return JoinListedCluster(probes);
  }
  MajorityDecision majority{.why = refusal_};
  if (settings_.needs_majority && !has_seen_cluster_) {
    majority = DecideByMajority(probes, settings_, has_timed_out);
  } else if (decision == BootstrapDecision::kCreate && !has_seen_cluster_) {
    attempt_.provisional_list = join_list_.size() > 1 ? attempt_.join_list : "";
    return Found({});
  }
  if (!majority.voters.empty()) {
    return Found(std::move(majority.voters));
  }
  const std::string detail = majority.why.empty() ? "" : "; " + majority.why;
  context_.WarnOfWait(
      has_tls_failed_
          ? "no cluster member found yet: check the certificates and start all nodes of --join"
          : "no cluster member found yet: check --join",
      {"met", Describe(probes) + detail});
  const std::string why = "waiting for a cluster member at " + attempt_.join_list + detail;
  majority.defers_to.empty() ? ProbeLater(why) : Defer(majority.defers_to, why);
}

void Bootstrapper::AssessInitialMembers() {
  const InitialMembers::Survey survey = initial_->Assess(replies_, attempt_);
  if (survey.cluster) {
    if (!std::exchange(has_seen_cluster_, true)) {
      context_.Emit(action::ClosePeerPort{});
    }
    if (survey.may_join_unadmitted) {
      origin_ = survey.cluster->origin;
      return Join(initial_->own_id(), *survey.cluster);
    }
    TakePlace(*survey.cluster, survey.addresses);
  } else if (!has_seen_cluster_ && survey.may_found) {
    Found(survey.members);
  } else if (!has_seen_cluster_ && !survey.defers_to.empty()) {
    Defer(survey.defers_to, survey.why);
  } else {
    ProbeLater(survey.why);
  }
}

void Bootstrapper::Defer(const std::string& to, const std::string& why) {
  attempt_.defers_to = to;
  SaveAttempt([this, why] {
    context_.Require(initial_ ? PeerPort() : ClientPort(), [this, why] { ProbeLater(why); });
  });
}

void Bootstrapper::Found(std::map<NodeId, Member> members) {
  if (!refusal_.empty()) {  // A former peer has dialled during the last probes.
    return RefuseToFound();
  }
  // After a restore, members of the lost cluster may still run.
  const bool is_restored = settings_.etcd && settings_.etcd->is_restored;
  if (!has_listened_ && settings_.has_fixed_peer_port && !is_restored) {
    return Listen();
  }
  // A majority of an initial cluster and the data of etcd prove the cluster's identity.
  may_be_second_ = !has_initial_peers() && !settings_.etcd;
  const std::uint64_t fixed = initial_ ? kTokenBits : 0;
  const Identity identity{.cluster = (settings_.new_cluster & ~fixed) |
                                     (Hash64(settings_.initial_cluster_token) & fixed),
                          .node = initial_ ? initial_->own_id() : kFirstNode,
                          .directory = attempt_.directory};
  Member& self = members[identity.node];
  self.directory = FormatId(identity.directory);
  self.client_address = attempt_.client_address;
  self.peer_address =
      self.peer_address.empty()
          ? attempt_.peer_address
          : net::WithDefaultPort(self.peer_address, net::PortOf(attempt_.peer_address));
  context_.progress.has_earlier_founder = std::ranges::any_of(
      replies_, [](const auto& reply) { return reply && reply->supported_level < kClusterLevel; });
  Create({identity, FoundingState(identity.node, members), settings_.etcd.has_value()},
         StartKind::kFounded);
}

// Members redial each other constantly. The probes are repeated afterwards, so that the first entry
// also has the nodes that have started meanwhile.
void Bootstrapper::Listen() {
  context_.Enter(Phase::kListening, "listening for members of an existing cluster");
  context_.Require(PeerPort(), [this] {
    // No claim can stop the node later while TLS fails.
    const bool is_long = !join_list_.empty() || (is_alone() && settings_.peer_port_has_tls);
    context_.After(is_long ? kLongListen : kShortListen, [this] {
      has_listened_ = true;
      refusal_.empty() ? Probe() : RefuseToFound();
    });
  });
}

void Bootstrapper::OnClaim(const std::string& by) {
  std::string why = by + " considers this node a member";
  if (join_list_.empty()) {
    why += ", but " + settings_.data +
           " is empty: mount the disk and restart, or if the data is lost, ";
    why += initial_
               ? "remove the member, add it again and restart with --initial-cluster-state existing"
               : "restart with --join, the members' client addresses and --bootstrap majority";
    why += settings_.etcd ? " and without etcd's outdated files" : "";
  } else {
    why += ": its disk is lost or not mounted";
  }
  NoteRefusal(why);
}

// The nodes of an initial cluster dial each other, and one bad certificate must not stop the rest.
void Bootstrapper::OnTlsFailure(const std::string& with) {
  if (!has_initial_peers()) {
    NoteRefusal("a node that failed TLS from " + with +
                " may belong to this node's former cluster: repair the certificates or, if the "
                "cluster is new, stop that node or health check; then restart this one");
  }
}

void Bootstrapper::NoteRefusal(const std::string& why) {
  if (context_.progress.phase == Phase::kListening && refusal_.empty()) {
    refusal_ = why;
  }
}

void Bootstrapper::RefuseToFound() {
  has_seen_cluster_ = true;
  context_.Emit(action::ClosePeerPort{});
  if (join_list_.empty()) {
    context_.Enter(Phase::kRefusing, refusal_);
    context_.Require(ClientPort(), [] {});
  } else {
    ProbeLater(refusal_);
  }
  context_.Log(net::LogLevel::kError, "refusing to create a new cluster", {{"why", refusal_}});
}

void Bootstrapper::JoinListedCluster(const std::vector<ProbeResult>& probes) {
  const PeerReply* chosen = ClusterToJoin(probes);
  const std::uint64_t cluster = chosen == nullptr ? 0 : chosen->cluster;
  attempt_.provisional_list = chosen == nullptr ? "" : chosen->provisional_list;
  may_be_second_ = chosen != nullptr && chosen->may_be_second;
  const Member self = attempt_.member();
  const auto is_self = [&self](const auto& entry) {
    return entry.second.directory == self.directory &&
           (entry.second.peer_address == self.peer_address ||
            entry.second.client_address == self.client_address);
  };
  std::vector<std::string> addresses;
  for (const ProbeResult& other : probes) {
    const PeerReply& view = other.reply;
    // The first entry lists this node, and the first leader needs its vote.
    if (const auto place = std::ranges::find_if(view.members, is_self);
        view.cluster != 0 && view.leader == NodeId{} && place != view.members.end()) {
      return Join(place->first, view);
    }
    if (other.kind == ProbeResult::Kind::kMember && view.cluster == cluster) {
      addresses.push_back(other.address);
    }
  }
  const MembershipRequest add{MembershipRequest::Kind::kAdd, {}, self};
  AskForAdmission({Port::kClient, addresses, {}, {{cluster, {}, attempt_.directory}, add}});
}

void Bootstrapper::TakePlace(const PeerReply& seen, const std::vector<std::string>& addresses) {
  if (!settings_.etcd && settings_.is_new_cluster &&
      ((seen.cluster ^ Hash64(settings_.initial_cluster_token)) & kTokenBits) != 0) {
    return context_.Fail(
        {ErrorCode::kInvalidArgument,
         "cluster ID mismatch: " + addresses.front() +
             " belongs to a cluster with another token; check "
             "--initial-cluster-token and --initial-cluster-state; to join a restored cluster, run "
             "`etcdctl member add` and start with --initial-cluster-state existing"});
  }
  origin_ = seen.origin;
  attempt_.provisional_list = seen.provisional_list;
  // A member lists only what is committed, so this needs no leader. The first one needs this vote.
  if (initial_->IsAdmitted(seen, attempt_)) {
    return Join(*initial_->PlaceAmong(seen.members), seen);
  }
  if (seen.leader == seen.node || !seen.members.contains(seen.leader)) {
    return AskForPlace(seen, addresses);
  }
  const Call probe{Port::kPeer, PeerAddressesOf(seen.members.at(seen.leader))};
  context_.Await<Result<PeerReply>>(probe, [this, probe, seen](const Result<PeerReply>& view) {
    if (!view || view->cluster != seen.cluster) {
      return ProbeLater("waiting for the cluster's leader: " +
                        (view ? "another cluster answers at its address" : view.error().context));
    }
    AskForPlace(*view, probe.addresses);
  });
}

void Bootstrapper::AskForPlace(const PeerReply& view, const std::vector<std::string>& addresses) {
  if (view.leader != view.node) {
    return ProbeLater(
        "the cluster has no leader to admit this node: start the members that have run before; " +
        AdviceToStartOver(settings_));
  }
  const Result<NodeId> place = initial_->PlaceAmong(view.members);
  if (!place) {
    return ProbeLater(place.error().context);
  }
  const MembershipRequest start{MembershipRequest::Kind::kStart, *place, attempt_.member()};
  AskForAdmission(
      {Port::kPeer, addresses, {}, {{view.cluster, *place, attempt_.directory}, start}});
}

void Bootstrapper::AskForAdmission(const Call& call) {
  if (settings_.certificate_error) {
    return context_.Fail(*settings_.certificate_error);
  }
  context_.Enter(Phase::kDiscovering, "waiting for the leader to admit this node");
  context_.Await<Result<PeerReply>>(call, [this](const Result<PeerReply>& reply) {
    if (reply && reply->change.status == CommandStatus::kDone) {
      return Join(reply->change.node, *reply);
    }
    if (reply ? reply->change.status == CommandStatus::kRefused
              : reply.error().code != ErrorCode::kIo) {
      return context_.Fail(reply ? Error{ErrorCode::kInvalidArgument, reply->change.reason}
                                 : reply.error());
    }
    context_.LogRetry(net::LogLevel::kWarning, reply ? "" : reply.error().context);
    ProbeLater("the leader has not admitted this node yet");
  });
}

// The state precedes the first entry and has no voters. So the node votes, but cannot campaign
// before a leader has sent it the data.
void Bootstrapper::Join(NodeId place, const PeerReply& view) {
  action::Create node{{view.cluster, place, attempt_.directory}, {}};
  node.initial.members = view.members;
  if (!settings_.etcd) {
    return Create(node, StartKind::kJoined);
  }
  const std::string origin = Encode(Origin{settings_.etcd->fingerprint, *origin_});
  context_.Require(action::StoreFile{kOriginFileName, origin}, [this, node, origin] {
    context_.Require(action::StoreFile{kOriginCopyFileName, origin},
                     [this, node] { Create(node, StartKind::kJoined); });
  });
}

void Bootstrapper::Create(const action::Create& node, StartKind kind) {
  context_.Enter(Phase::kCreating,
                 node.converts_etcd ? "copying etcd's data" : "creating the data directory");
  const NextStep open = [this, identity = node.identity, kind] {
    context_.stored.has_origin = settings_.etcd.has_value();
    context_.progress.identity = identity;
    context_.progress.start_kind = kind;
    ReportFirstStart(context_);
    context_.Enter(Phase::kOpening);
  };
  const NextStep mark = [this, open] {
    RecordFirstStart(context_, attempt_.provisional_list, open);
  };
  if (!attempt_.provisional_list.empty()) {
    return SaveAttempt([this, node, mark] { context_.Require(node, mark); });
  }
  context_.Require(node, may_be_second_ && settings_.has_fixed_peer_port ? mark : open);
}

}  // namespace firn::cluster
