// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/membership_runner.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/check.h"
#include "cluster/member/status_queries.h"
#include "cluster/membership/founding_rules.h"
#include "cluster/membership/rival_detector.h"
#include "cluster/takeover/origin_file.h"
#include "db/directory/plaintext_warning.h"
#include "env/scheduler.h"
#include "limits/limit.h"
#include "replica/node/node_directory.h"
#include "replica/replica.h"

namespace firn::cluster {

namespace {

// A caller on the peer port may disconnect while its request waits.
constexpr std::size_t kRequestsMax = 256;

Result<StoredMembership> ReadStoredMembership(const MembershipSettings& settings,
                                              const NodeSetup& node) {
  FileSystem& files = *node.environment.files;
  const auto read = [&](std::string_view name) {
    return ReadWholeFile(files, JoinPath(node.directory, name));
  };
  StoredMembership stored{.advertised = read(kAdvertisedFileName).value_or(std::string()),
                          .is_claimed = read(kClaimFileName).has_value(),
                          .has_origin = ReadOrigin(files, node.directory).has_value()};
  if (const Result<Identity> identity = IdentifyNode(node)) {
    stored.identity = *identity;
    stored.members_to_check = MembersBelowBaseLevel(node);
    stored.first_start = DecodeFirstStart(read(kFirstStartFileName).value_or(std::string()));
    if (const Result<std::string> fence = read(kFenceFileName)) {
      stored.fence = *fence;
    } else if (fence.error().code != ErrorCode::kNotFound) {
      return fence.error();
    }
  } else if (identity.error().code != ErrorCode::kNotFound) {
    return identity.error();
  }
  const Result<std::optional<JoinAttempt>> join = ReadJoinFile(files, node.directory);
  const std::string& list = settings.uses_peer_urls ? settings.initial_cluster : settings.join;
  if (!join && (!stored.identity || join.error().code != ErrorCode::kCorruption)) {
    return join.error();
  }
  if (join) {
    stored.join = *join;
  } else if (!list.empty()) {  // A member needs nothing of the file that its settings lack.
    stored.join = {stored.identity->directory, list, settings.advertised.client,
                   settings.advertised.peer};
  }
  return stored;
}

}  // namespace

struct MembershipRunner::Performer {
  auto Completion() const {
    return [to = &runner, action = id](ActionOutcome outcome) {
      to->Post(event::Completed{action, std::move(outcome)});
    };
  }

  void operator()(const Call& call) const { host.Send(call, Completion()); }
  void operator()(const Progress& progress) const {
    {
      const MutexLock lock(runner.mutex_);
      runner.progress_ = progress;
    }
    host.OnProgress(progress);
  }
  void operator()(action::OpenPort port) const {
    if (port.reply) {
      port.reply->has_archive_key = runner.settings_.has_archive_key;
      runner.keys_.own_settings = port.reply->settings_hash;
    }
    Completion()(host.OpenPort(port));
  }
  void operator()(const action::ClosePeerPort&) const { host.ClosePeerPort(); }
  void operator()(const action::StoreFile& file) const { Completion()(runner.Store(file)); }
  void operator()(const action::Create& node) const { Completion()(runner.Create(node)); }
  void operator()(const action::ReadBarrier&) const { runner.replica_->Read(Completion()); }
  void operator()(const action::Propose& proposal) const {
    runner.replica_->ChangeMembership(proposal.request, Completion());
  }
  void operator()(const action::Campaign&) const {
    runner.replica_->TransferLeadership(runner.replica_->identity().node);
  }
  void operator()(const action::AllowNewestLevel&) const { runner.replica_->AllowNewestLevel(); }
  void operator()(const action::Suggest& found) const { host.Suggest(found.member, found.address); }
  void operator()(const action::Approve& peer) const { host.Approve(peer.node, peer.address); }
  void operator()(const action::Log& log) const { host.Log(log.level, log.line); }
  void operator()(const action::Reply& reply) const {
    ReplyCallback done;
    {
      const MutexLock lock(runner.mutex_);
      done = std::move(runner.requests_.extract(reply.request).mapped());
    }
    done(reply);
  }

  MembershipRunner& runner;
  MembershipHost& host;
  std::uint64_t id;
};

Result<std::unique_ptr<MembershipRunner>> MembershipRunner::Open(MembershipSettings settings,
                                                                 NodeSetup node,
                                                                 MembershipHost& host) {
  FIRN_TRY_ASSIGN(StoredMembership stored, ReadStoredMembership(settings, node));
  return std::unique_ptr<MembershipRunner>(
      new MembershipRunner(std::move(settings), std::move(stored), std::move(node), host));
}

MembershipRunner::MembershipRunner(MembershipSettings settings, StoredMembership stored,
                                   NodeSetup node, MembershipHost& host)
    : node_(std::move(node)),
      host_(host),
      settings_(settings),
      machine_(std::move(settings), std::move(stored)) {}

std::chrono::nanoseconds MembershipRunner::Turn() {
  if (machine_.deadline() <= node_.environment.scheduler->clock().Now()) {
    const MutexLock lock(mutex_);
    events_.emplace_back(event::Timeout{});
  }
  while (const std::optional<MembershipEvent> next = NextEvent()) {
    const auto* const completed = std::get_if<event::Completed>(&*next);
    if (const auto* reply =
            completed ? std::get_if<Result<PeerReply>>(&completed->outcome) : nullptr;
        reply != nullptr && *reply) {
      keys_.Note(**reply);
    }
    for (const Action& each : machine_.Step(*next, Observe())) {
      std::visit(Performer{*this, host_, each.id}, each.what);
    }
  }
  return machine_.deadline();
}

std::optional<MembershipEvent> MembershipRunner::NextEvent() {
  const MutexLock lock(mutex_);
  if (events_.empty()) {
    return std::nullopt;
  }
  std::optional<MembershipEvent> next = std::move(events_.front());
  events_.pop_front();
  return next;
}

Observation MembershipRunner::Observe() const {
  Observation seen{.now = node_.environment.scheduler->clock().Now()};
  if (replica_ != nullptr) {
    seen.status = replica_->Status();
    seen.cluster_level = replica_->cluster_level();
    for (const MemberStatus& member : seen.status.members) {
      seen.reach[member.id] = host_.ReachOf(member.id);
    }
  }
  return seen;
}

Result<void> MembershipRunner::Store(const action::StoreFile& file) {
  FileSystem& files = *node_.environment.files;
  const std::string path = JoinPath(node_.directory, file.name);
  if (!file.content) {
    Result<void> deleted = files.Delete(path);
    if (!deleted && deleted.error().code != ErrorCode::kNotFound) {
      return deleted;
    }
    return files.SyncDirectory(node_.directory);
  }
  Result<void> made = files.CreateDirectory(node_.directory);
  if (!made && made.error().code != ErrorCode::kAlreadyExists) {
    return made;
  }
  return host_.ReplaceFile(path, *file.content);
}

void MembershipRunner::ReportedKeys::Note(const PeerReply& reply) {
  if (reply.cluster != 0) {
    by_cluster[reply.cluster] |= reply.has_archive_key;
  } else if (reply.has_archive_key) {
    waiting_settings.insert(reply.settings_hash);
  }
}

// A cluster that has not answered is a new one. Nodes that wait with other settings will not be
// part of it.
bool MembershipRunner::ReportedKeys::Concern(std::uint64_t cluster) const {
  const auto running = by_cluster.find(cluster);
  return running != by_cluster.end() ? running->second : waiting_settings.contains(own_settings);
}

// The mark precedes all data, so a new member that lacks the key never uploads any (I-A28).
Result<void> MembershipRunner::Create(const action::Create& node) {
  if (keys_.Concern(node.identity.cluster)) {
    FIRN_TRY(Store({kEncryptionMarkName, std::string()}));
  }
  return node.converts_etcd ? host_.ConvertEtcd(node.identity, node.initial)
                            : CreateNode(node_, node.identity, node.initial);
}

void MembershipRunner::Stop() {
  std::map<std::uint64_t, ReplyCallback> pending;
  {
    const MutexLock lock(mutex_);
    is_stopped_ = true;
    std::swap(pending, requests_);
  }
  for (const auto& [id, done] : pending) {
    done({id, {CommandStatus::kUnknown}});
  }
}

void MembershipRunner::Post(MembershipEvent event) {
  {
    const MutexLock lock(mutex_);
    if (is_stopped_) {
      return;
    }
    events_.push_back(std::move(event));
  }
  host_.Wake();
}

template <typename Event>
void MembershipRunner::Request(Event request, ReplyCallback done) {
  MembershipReply refusal{CommandStatus::kNotLeader};
  {
    const MutexLock lock(mutex_);
    if (requests_.size() >= kRequestsMax) {
      NoteLimitReached(Limit::kMembershipQueue);
      refusal = {CommandStatus::kOverloaded, {}, "too many membership changes are waiting"};
    } else if (!is_stopped_) {
      request.id = ++last_request_;
      requests_[request.id] = std::exchange(done, nullptr);
    }
  }
  done ? done({0, refusal}) : Post(std::move(request));
}

void MembershipRunner::NoteClaim(const MemberClaim& claim) { Post(claim); }

void MembershipRunner::NoteTlsFailure(const std::string& with) { Post(event::TlsFailed{with}); }

void MembershipRunner::NoteUnregisteredDialler(NodeId node, const std::string& address) {
  Post(event::UnregisteredDialler{node, address});
}

void MembershipRunner::Attach(Replica& replica, const std::string& peer_address) {
  replica_ = &replica;
  peer_address_ = peer_address;
  has_key_mark_ = NeedsPlaintextWarning(*node_.environment.files, node_.directory);
  if (const Result<Origin> origin = ReadOrigin(*node_.environment.files, node_.directory)) {
    origin_ = origin->founder;
  }
  Post(event::ReplicaStarted{peer_address});
}

PeerReply MembershipRunner::View() const {
  const ReplicaStatus status = replica_->Status();
  PeerReply view{.cluster = replica_->identity().cluster,
                 .node = replica_->identity().node,
                 .leader = status.raft.leader,
                 .applied = status.applied,
                 .change = {CommandStatus::kNotLeader},
                 .origin = origin_,
                 .process = settings_.process,
                 .peer_address = peer_address_,
                 .has_archive_key = has_key_mark_};
  for (const MemberStatus& member : status.members) {
    view.members[member.id] = member.member;
  }
  const MutexLock lock(mutex_);
  view.may_be_second = progress_.may_be_second;
  if (!HasMajorityOf(progress_.provisional_list, status)) {  // The machine notices it later.
    view.provisional_list = progress_.provisional_list;
  }
  return view;
}

std::vector<std::string> MembershipRunner::Warnings() const {
  std::vector<std::string> warnings;
  const auto voters = static_cast<std::size_t>(
      std::ranges::count(replica_->Status().members, false, &MemberStatus::is_learner));
  if (std::string risk = RiskOfJoinList(settings_, voters); !risk.empty()) {
    warnings.push_back(std::move(risk));
  }
  if (const std::string list = View().provisional_list; !list.empty()) {
    warnings.push_back("the cluster has never had a majority of " + list +
                       ", and stops for good if another cluster has one: start the other nodes");
  }
  return warnings;
}

void MembershipRunner::Answer(const PeerRequest& request, const CertificateCheck& is_from,
                              const std::function<void(PeerReply)>& done) {
  const auto reply = [this, done](const action::Reply& outcome) {
    PeerReply view = View();
    view.change = outcome.reply;
    view.holder = outcome.holder;
    done(std::move(view));
  };
  if (!request.change) {
    return request.caller.cluster == replica_->identity().cluster
               ? Request(event::HolderRequested{.member = request.caller.node}, reply)
               : done(View());
  }
  PeerCaller caller{request.caller, std::nullopt};
  const ReplicaStatus status = replica_->Status();
  if (const MemberStatus* known = FindMember(status, request.caller.node)) {
    // After an update of its URL, a member stays at the old one until it restarts.
    const std::string connected = host_.ReachOf(known->id).address;
    caller.is_certified =
        is_from(known->id, connected.empty() ? known->member.peer_address : connected);
  }
  Request(event::Requested{.change = *request.change, .caller = caller}, reply);
}

void MembershipRunner::Change(const MembershipRequest& change, ChangeCallback done) {
  Request(event::Requested{.change = change},
          [done = std::move(done)](const action::Reply& outcome) { done(outcome.reply); });
}

void MembershipRunner::ChangeAtLeader(const MembershipRequest& change, ChangeCallback done) {
  Request(event::Requested{.change = change, .may_forward = true},
          [done = std::move(done)](const action::Reply& outcome) { done(outcome.reply); });
}

}  // namespace firn::cluster
