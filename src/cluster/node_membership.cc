// SPDX-License-Identifier: Apache-2.0
#include "cluster/node_membership.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "cluster/srv_discovery.h"
#include "cluster/takeover/etcd_conversion.h"
#include "cluster/takeover/member_folder.h"
#include "cluster/takeover/origin_file.h"
#include "env/posix_file_system.h"
#include "net/tls/tls_context.h"
#include "replica/node/node_directory.h"
#include "replica/replica.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

// How often a starting node checks whether it is stopping.
constexpr std::chrono::milliseconds kStopPollInterval{10};

MembershipSettings SettingsOf(const ClusterSettings& config,
                              const AdvertisedAddresses& advertised) {
  MembershipSettings settings{.data = config.data,
                              .name = config.name,
                              .join = config.join,
                              .initial_cluster = config.initial_cluster,
                              .initial_cluster_token = config.initial_cluster_token,
                              .needs_majority = config.needs_majority,
                              .is_new_cluster = config.is_new_cluster,
                              .uses_peer_urls = config.uses_peer_urls(),
                              .stays_learner = config.learner,
                              .acts_as_etcd = config.acts_as_etcd,
                              .peer_port_has_tls = config.peer_port_has_tls,
                              .has_fixed_peer_port = !config.peer_listen.ends_with(":0"),
                              .has_archive_key = config.has_archive_key,
                              .advertised = advertised,
                              .new_cluster = NewId(),
                              .new_directory = NewId(),
                              .process = NewId()};
  if (const EtcdDirectory* etcd = config.etcd_directory.get()) {
    settings.etcd = {etcd->self,        etcd->members,     etcd->position,
                     etcd->fingerprint, etcd->is_restored, etcd->joined_clusters};
  }
  if (const Result<void> usable = config.peer_port_has_tls
                                      ? net::CheckPeerKeyUsage(*config.peer_tls.context())
                                      : Result<void>();
      !usable) {
    settings.certificate_error = usable.error();
    net::Log(net::LogLevel::kWarning, "this node cannot work with other members",
             {{"why", usable.error().context}});
  }
  return settings;
}

// Precedes the start of the replica, and so its first vote. JOIN exists until then.
Result<void> MarkEtcdFilesIfJoining(const NodeSetup& node, const Identity& identity) {
  FileSystem& files = *node.environment.files;
  const auto join = ReadJoinFile(files, node.directory);
  const bool is_joining = !join || join->has_value();
  return is_joining && ReadOrigin(files, node.directory)
             ? MarkAsJoined(node.directory, identity.cluster)
             : Result<void>();
}

Error StoppedIn(const Progress& progress) {
  return {ErrorCode::kClosed, "stopped before joining a cluster: " + progress.why};
}

}  // namespace

NodeMembership::NodeMembership(Setup setup) : setup_(std::move(setup)) {}

NodeMembership::~NodeMembership() { Stop(); }

Result<Progress> NodeMembership::Bootstrap() {
  ClusterSettings config = setup_.config;
  // Only a new member needs the name server or a token.
  if (const Result<Identity> known = IdentifyNode(setup_.node);
      !known && known.error().code == ErrorCode::kNotFound) {
    if (!config.discovery_srv.empty() && !config.etcd_directory) {
      FIRN_TRY_ASSIGN(config, DiscoverInitialCluster(setup_.config, setup_.advertised.peer));
    }
    FIRN_TRY(client_port_.CheckSettings());
  }
  FIRN_TRY_ASSIGN(
      runner_, MembershipRunner::Open(SettingsOf(config, setup_.advertised), setup_.node, *this));
  for (;;) {
    const std::chrono::nanoseconds due = runner_->Turn();
    const Progress progress = CurrentProgress();
    if (progress.phase >= Phase::kOpening) {
      waiting_port_.reset();
      FIRN_TRY(progress.failure ? *progress.failure
                                : MarkEtcdFilesIfJoining(setup_.node, progress.identity));
      return progress;
    }
    if (progress.phase != Phase::kListening && setup_.is_stopping()) {  // That one ends by itself.
      return StoppedIn(progress);
    }
    AwaitWake(due, kStopPollInterval);
  }
}

void NodeMembership::Attach(Replica& replica, PeerTransport& transport,
                            const std::string& peer_address) {
  replica_ = &replica;
  transport_ = &transport;
  runner_->Attach(replica, peer_address);
}

Result<void> NodeMembership::Start(const NodeProofs& proofs) {
  client_port_.Attach(*replica_, proofs);
  turns_.Submit([this] {
    while (!is_stopped_) {
      AwaitWake(runner_->Turn(), std::chrono::hours(1));
    }
  });
  const MutexLock lock(mutex_);
  const auto is_over = [this]()
                           FIRN_REQUIRES(mutex_) { return progress_.phase >= Phase::kServing; };
  while (!scheduler_.WaitFor(mutex_, changed_, kStopPollInterval, is_over)) {
    if (progress_.phase != Phase::kOpening && setup_.is_stopping()) {
      return progress_.phase == Phase::kCatchingUp ? StoppedIn(progress_) : Result<void>();
    }
  }
  return progress_.failure ? *progress_.failure : Result<void>();
}

void NodeMembership::AwaitWake(std::chrono::nanoseconds due, std::chrono::nanoseconds limit) {
  const MutexLock lock(mutex_);
  scheduler_.WaitFor(mutex_, changed_, std::clamp(due - scheduler_.clock().Now(), {}, limit),
                     [this]() FIRN_REQUIRES(mutex_) { return is_woken_; });
  is_woken_ = false;
}

void NodeMembership::Wake() {
  const MutexLock lock(mutex_);
  is_woken_ = true;
  changed_.NotifyAll();
}

void NodeMembership::Stop() {
  is_stopped_ = true;
  Wake();
  turns_.Drain();
  if (runner_) {
    runner_->Stop();
  }
  client_port_.Cancel();
}

void NodeMembership::OnProgress(const Progress& progress) {
  setup_.on_progress(progress);
  const MutexLock lock(mutex_);
  progress_ = progress;
  changed_.NotifyAll();
  ReportRemoval();
}

Progress NodeMembership::CurrentProgress() {
  const MutexLock lock(mutex_);
  return progress_;
}

void NodeMembership::WhenRemoved(std::function<void()> on_removed,
                                 std::function<void()> on_released) {
  const MutexLock lock(mutex_);
  on_removed_ = std::move(on_removed);
  on_released_ = std::move(on_released);
  ReportRemoval();
}

void NodeMembership::ReportRemoval() {
  if (progress_.phase == Phase::kRemoved && on_removed_) {
    turns_.Submit(std::exchange(on_removed_, nullptr));
  }
  if (progress_.is_released && on_released_) {
    turns_.Submit(std::exchange(on_released_, nullptr));
  }
}

MembershipReply NodeMembership::ChangeAtLeader(const MembershipRequest& change) {
  std::optional<MembershipReply> reply;
  runner_->ChangeAtLeader(change, [this, &reply](const MembershipReply& given) {
    const MutexLock lock(mutex_);
    reply = given;
    changed_.NotifyAll();
  });
  const MutexLock lock(mutex_);
  scheduler_.Wait(mutex_, changed_, [&reply] { return reply.has_value(); });
  return *reply;
}

Result<PeerReply> NodeMembership::Probe(const MemberStatus& member) {
  const Call probe = ProbeOf(member, /*uses_peer_urls=*/true);
  FIRN_TRY_ASSIGN(PeerReply view, CallPort(probe));
  if (view.cluster != replica_->identity().cluster || view.node != member.id) {
    return Error{ErrorCode::kNotFound, member.member.peer_address + " now belongs to another node"};
  }
  return view;
}

Result<PeerReply> NodeMembership::CallPort(const Call& call) {
  if (call.port == Port::kClient) {
    return client_port_.Send(call);
  }
  return CallPeerPort(setup_.config, call,
                      call.member == NodeId{} ? PeerReach() : ReachOf(call.member), is_stopped_);
}

// A member of 0.6.0 reports its archive key only on the client port. A node that would upload
// plaintext does not join without that answer.
Result<PeerReply> NodeMembership::WithArchiveKey(PeerReply view) {
  const std::string& address = view.members[view.node].client_address;
  const Result<PeerReply> status = CallPort({Port::kClient, SplitAddresses(address)});
  if (status && status->cluster == view.cluster) {
    view.has_archive_key = status->has_archive_key;
  } else if (setup_.config.has_archive && !setup_.config.has_archive_key) {
    return Error{ErrorCode::kIo,
                 "it runs release 0.6.0, and its client port does not tell whether the data has an "
                 "archive key: upgrade it first, or join without an archive"};
  }
  return view;
}

void NodeMembership::Send(const Call& call, std::function<void(Result<PeerReply>)> done) {
  calls_.Submit([this, call, is_starting = replica_ == nullptr, done = std::move(done)] {
    Result<PeerReply> reply = CallPort(call);
    const bool may_hide_key = is_starting && call.port == Port::kPeer && reply &&
                              reply->cluster != 0 && reply->supported_level < kClusterLevel &&
                              reply->members.contains(reply->node) && !IdentifyNode(setup_.node);
    done(may_hide_key ? WithArchiveKey(*std::move(reply)) : std::move(reply));
  });
}

Result<void> NodeMembership::OpenPort(const action::OpenPort& port) {
  if (port.port == Port::kClient) {
    return setup_.serve_probes(*port.reply, CurrentProgress().why);
  }
  if (!waiting_port_) {
    waiting_port_.emplace();
  }
  return waiting_port_->Open(setup_.peer_config, port, *runner_);
}

void NodeMembership::ClosePeerPort() { waiting_port_.reset(); }

void NodeMembership::Log(net::LogLevel level, const std::string& line) { net::Log(level, line); }

void NodeMembership::Suggest(NodeId member, const std::string& address) {
  transport_->Suggest(member, address);
}

void NodeMembership::Approve(NodeId node, const std::string& address) {
  transport_->Approve(node, address);
}

PeerReach NodeMembership::ReachOf(NodeId member) const { return transport_->ReachOf(member); }

Result<void> NodeMembership::ReplaceFile(const std::string& path, std::string_view content) {
  return firn::ReplaceFile(path, content);
}

Result<void> NodeMembership::ConvertEtcd(const Identity& identity, const ReplicaState& initial) {
  const EtcdDirectory& etcd = *setup_.config.etcd_directory;
  net::Log(net::LogLevel::kInfo, "copying etcd's data",
           {{"from", etcd.database}, {"revision", std::to_string(etcd.position.revision)}});
  return CreateNodeFromEtcd(setup_.node, {etcd, identity, initial, setup_.is_stopping});
}

}  // namespace firn::cluster
