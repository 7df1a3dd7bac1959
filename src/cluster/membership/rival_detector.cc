// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/rival_detector.h"

#include <algorithm>
#include <chrono>

#include "cluster/membership/founder_election.h"
#include "cluster/takeover/member_folder.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

constexpr std::chrono::seconds kSurveyInterval{1};
constexpr std::size_t kClaimantsMax = 64;  // Beyond that, all are checked again.

}  // namespace

void MarkProvisional(MachineContext& context, const std::string& list, const NextStep& next) {
  context.stored.provisional = {list, context.settings.join, context.settings.advertised.peer};
  context.Record({kProvisionalFileName, Encode(*context.stored.provisional)}, next);
}

// An operator who has changed --join since may have given the old addresses to another cluster.
std::string ProvisionalList(const MachineContext& context) {
  const std::optional<Provisional>& record = context.stored.provisional;
  if (!record || record->list.empty()) {
    return "";
  }
  const std::string& join = context.settings.join;
  const std::string& list = join == record->join ? record->list : join;
  return SplitAddresses(list).size() > 1 ? list : "";
}

bool HasMajorityOf(const std::string& list, const ReplicaStatus& status) {
  std::vector<std::string> missing = SplitAddresses(list);
  const std::size_t size = missing.size();
  for (const MemberStatus& each : status.members) {
    std::erase(missing, each.member.client_address);
  }
  return IsMajority(size - missing.size(), size);
}

void RivalDetector::Start() {
  const std::vector<std::string> list = SplitAddresses(context_.progress.provisional_list);
  list_.insert(list.begin(), list.end());
  if (!list_.empty()) {
    Survey();
  }
}

// A node may advertise another name than the list has for it, so its answer counts too.
void RivalDetector::Survey() {
  const std::uint64_t own = context_.self().cluster;
  listed_.clear();
  for (const MemberStatus& each : context_.seen.status.members) {
    NoteListed(own, each.member.client_address);
  }
  std::vector<Call> probes;
  for (const std::string& address : list_) {
    if (address != context_.settings.advertised.client &&
        !IsMajority(listed_[own].size(), list_.size())) {
      probes.push_back({Port::kClient, {address}});
    }
  }
  const auto note = [this, probes](std::size_t probe, const Result<PeerReply>& view) {
    if (view && view->cluster != 0) {
      NoteListed(view->cluster, probes[probe].addresses.front());
      for (const auto& [id, member] : view->members) {
        NoteListed(view->cluster, member.client_address);
      }
    }
    return !context_.has_ended();
  };
  context_.CallInTurn({probes, note, [this] { Conclude(); }});
}

void RivalDetector::NoteListed(std::uint64_t cluster, const std::string& address) {
  if (list_.contains(address)) {
    listed_[cluster].insert(address);
  }
}

void RivalDetector::Conclude() {
  const std::uint64_t own = context_.self().cluster;
  if (context_.has_ended()) {
    return;
  }
  if (IsMajority(listed_[own].size(), list_.size()) ||
      HasMajorityOf(context_.progress.provisional_list, context_.seen.status)) {
    context_.stored.provisional.reset();
    context_.progress.provisional_list.clear();
    context_.Emit(context_.progress);
    return context_.Await<Result<void>>(action::StoreFile{kProvisionalFileName, std::nullopt},
                                        [](const Result<void>&) {});  // Or the next start does it.
  }
  for (const auto& [rival, addresses] : listed_) {
    if (IsMajority(addresses.size(), list_.size())) {
      return context_.Fence("its cluster " + FormatId(own) + " never had a majority of " +
                            context_.progress.provisional_list + ", and cluster " +
                            FormatId(rival) + " has one");
    }
  }
  context_.After(kSurveyInterval, [this] { Survey(); });
}

// A node that has moved since its first start cannot have lost a disk at this address.
void RivalDetector::OnClaim(const MemberClaim& claim) {
  const std::optional<Provisional>& record = context_.stored.provisional;
  if (!record || record->peer_address != context_.settings.advertised.peer ||
      !context_.progress.claimed_by.empty() || claimants_.contains(claim.cluster)) {
    return;
  }
  if (claimants_.size() == kClaimantsMax) {
    claimants_.clear();
  }
  claimants_.insert(claim.cluster);
  context_.Await<Result<PeerReply>>(
      Call{Port::kPeer, SplitAddresses(claim.address)},
      [this, claim](const Result<PeerReply>& view) { AssessClaim(claim, view); });
}

// A dialler that answers no probe may run the first release, so its claim stands.
void RivalDetector::AssessClaim(const MemberClaim& claim, const Result<PeerReply>& view) {
  const bool has_view = view && view->cluster == claim.cluster;
  if (!context_.stored.provisional || context_.has_ended()) {
    return;
  }
  if (has_view && !(view->members.contains(claim.claimed) &&
                    DescribesThisNode(view->members.at(claim.claimed)))) {
    return context_.Log(net::LogLevel::kWarning, "another cluster dials this node's address",
                        {{"from", claim.Describe()},
                         {"advice", "remove " + NodeLabel(claim.claimed) + " from that cluster"}});
  }
  const std::size_t size = context_.seen.status.members.size();
  if (size == 1 || !list_.empty()) {
    return Yield(claim.Describe());
  }
  // The others have joined through this node, and cannot tell. They lose its vote.
  if (has_view && view->leader != NodeId{} && !IsMajority(size, view->members.size())) {
    return context_.Fence("it created cluster " + FormatId(context_.self().cluster) +
                          " at the addresses of " + NodeLabel(claim.claimed) + " of cluster " +
                          FormatId(claim.cluster) + ", which has a majority");
  }
  context_.After(kSurveyInterval, [this, claim] { claimants_.erase(claim.cluster); });
}

// A node that has lost its disk still has its settings. With peer URLs its client port is often
// chosen at random.
bool RivalDetector::DescribesThisNode(const Member& member) const {
  const MembershipSettings& settings = context_.settings;
  if (member.directory == FormatId(context_.self().directory)) {
    return false;  // An administrator has added this very node.
  }
  if (member.peer_urls.empty()) {
    return member.client_address == settings.advertised.client;
  }
  return std::ranges::count(PeerAddressesOf(member), settings.advertised.peer) > 0 &&
         (member.name.empty() || member.name == settings.name ||
          member.client_address == settings.advertised.client);
}

void RivalDetector::Yield(const std::string& to) {
  if (!context_.progress.claimed_by.empty()) {
    return;
  }
  context_.progress.claimed_by = to;
  context_.Emit(context_.progress);
  const std::string why =
      to + " considers this node a member: if this node has the right data, remove that member " +
      "and restart this node; if it lost its disk, stop it, empty " +
      FolderToDiscard(context_.settings.data) +
      (context_.settings.acts_as_etcd ? " and add the member again"
                                      : " and start it with --join and --bootstrap majority");
  context_.Log(net::LogLevel::kError, "rejecting all requests", {{"why", why}});
  context_.Record({kClaimFileName, to}, [] {});
}

}  // namespace firn::cluster
