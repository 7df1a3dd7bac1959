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

// Whether all members have addresses of the rival's members, but not most of those.
bool IsMinorityOf(const PeerReply& rival, const ReplicaStatus& status) {
  const auto is_rivals = [&rival](const MemberStatus& own) {
    return std::ranges::any_of(rival.members, [&own](const auto& other) {
      return other.second.peer_address == own.member.peer_address;
    });
  };
  return std::ranges::all_of(status.members, is_rivals) &&
         !IsMajority(status.members.size(), rival.members.size());
}

}  // namespace

void RecordFirstStart(MachineContext& context, const std::string& list, const NextStep& next) {
  context.stored.first_start = {list, context.settings.join, context.settings.advertised.peer};
  context.Record({kFirstStartFileName, Encode(*context.stored.first_start)}, next);
}

// An operator who has changed --join since may have given the old addresses to another cluster.
void ReportFirstStart(MachineContext& context) {
  const std::optional<FirstStart>& record = context.stored.first_start;
  context.progress.may_be_second = record.has_value();
  if (record && !record->list.empty()) {
    const std::string& join = context.settings.join;
    const std::string& list = join == record->join ? record->list : join;
    context.progress.provisional_list = SplitAddresses(list).size() > 1 ? list : "";
  }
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
    list_.clear();
    context_.stored.first_start->list.clear();
    context_.progress.provisional_list.clear();
    context_.Emit(context_.progress);
    return context_.Record({kFirstStartFileName, Encode(*context_.stored.first_start)}, [] {});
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
  const std::optional<FirstStart>& record = context_.stored.first_start;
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

void RivalDetector::AssessClaim(const MemberClaim& claim, const Result<PeerReply>& view) {
  if (view && view->cluster == claim.cluster && !context_.has_ended()) {
    if (!view->members.contains(claim.claimed) ||
        !DescribesThisNode(view->members.at(claim.claimed))) {
      return context_.Log(
          net::LogLevel::kWarning, "another cluster dials this node's address",
          {{"from", claim.Describe()},
           {"advice", "remove " + NodeLabel(claim.claimed) + " from that cluster"}});
    }
    if (context_.seen.status.members.size() == 1 || !list_.empty()) {
      return Yield(claim.Describe());
    }
    if (view->leader != NodeId{} && IsMinorityOf(*view, context_.seen.status)) {
      return context_.Fence("its cluster " + FormatId(context_.self().cluster) +
                            " was created at the addresses of a minority of cluster " +
                            FormatId(claim.cluster));
    }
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
