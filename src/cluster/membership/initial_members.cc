// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/initial_members.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "cluster/membership/founder_election.h"
#include "cluster/membership/initial_cluster.h"
#include "cluster/takeover/etcd_directory.h"
#include "cluster/takeover/etcd_members.h"
#include "replica/types/identity.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

void AppendToList(std::string& list, const std::string& name, const Member& member) {
  std::vector<std::string> urls = SplitAddresses(member.peer_urls);
  std::ranges::sort(urls);
  for (const std::string& url : urls) {
    list.append(list.empty() ? "" : ",").append(name).append("=").append(url);
  }
}

std::string LabelOf(const Member& member) {
  return member.name.empty() ? member.peer_address : member.name;
}

}  // namespace

// The nodes that wait, this one among them.
struct InitialMembers::Waiting {
  std::map<NodeId, Member> members;  // All of them. Those that wait have their directories.
  // These two have only voters.
  Deferrals deferrals{};
  std::vector<EtcdPosition> positions{};
  std::map<NodeId, std::string> problems{};
  bool has_seen_data = false;  // Any node that responded has etcd's data.
};

std::string AdviceToStartOver(const MembershipSettings& settings) {
  return "if a member is lost and the cluster has never been ready, stop all members and delete " +
         settings.data + " on each";
}

Result<InitialMembers> InitialMembers::Of(const MembershipSettings& config) {
  FIRN_TRY_ASSIGN(const std::vector<Member> listed, ParseInitialCluster(config.initial_cluster));
  InitialMembers members(config);
  if (members.etcd_ != nullptr) {
    members.ReadEtcdFiles(listed);
  } else {
    FIRN_TRY(members.ReadFlags(listed));
  }
  for (std::size_t index = 0; index < members.size(); ++index) {
    const Entry& entry = members.entries_[index];
    for (const auto& addresses :
         {SplitAddresses(entry.other_address), PeerAddressesOf(entry.member)}) {
      if (index != members.own_ && !addresses.empty()) {
        members.targets_.push_back({index, addresses});
      }
    }
  }
  return members;
}

Result<void> InitialMembers::ReadFlags(const std::vector<Member>& listed) {
  own_name_ = config_->name;
  const auto self = std::ranges::find(listed, own_name_, &Member::name);
  if (self == listed.end() || own_name_.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 "couldn't find local name \"" + own_name_ +
                     "\" in the initial cluster configuration: set --name to one of its names"};
  }
  const bool is_new = config_->is_new_cluster;
  if (!is_new && listed.size() == 1) {
    return Error{
        ErrorCode::kInvalidArgument,
        "--initial-cluster lists no other member: add the members of the existing cluster"};
  }
  own_ = static_cast<std::size_t>(self - listed.begin());
  const std::string& token = config_->initial_cluster_token;
  for (const Member& member : listed) {
    const NodeId number{entries_.size() + 1};
    entries_.push_back(
        {config_->acts_as_etcd ? InitialMemberId(member, token) : number, number, member});
    AppendToList(list_, member.name, member);
  }
  settings_hash_ = is_new ? Mix64(Hash64(token), Hash64(list_)) : 0;
  return {};
}

void InitialMembers::ReadEtcdFiles(const std::vector<Member>& listed) {
  own_name_ = FoundingName(etcd_->self, etcd_->position);
  for (const auto& [id, member] : etcd_->members) {
    own_ = id == etcd_->self ? entries_.size() : own_;
    Entry& entry = entries_.emplace_back(Entry{id, id, member});
    for (const Member& each : listed) {  // A restore records no names.
      if (member.name.empty() && IsAtAnyOf(member, each.peer_urls)) {
        entry.member.name = each.name;
      }
    }
    const auto named = std::ranges::find(listed, member.name, &Member::name);
    if (named != listed.end() && named->peer_address != member.peer_address) {
      entry.other_address = named->peer_address;
    }
    AppendToList(list_, id == etcd_->self ? own_name_ : FormatId(id.value), member);
  }
}

std::map<NodeId, Member> InitialMembers::ById() const {
  std::map<NodeId, Member> members;
  for (const Entry& entry : entries_) {
    members[entry.id] = entry.member;
  }
  return members;
}

PeerReply InitialMembers::WaitingReply(const JoinAttempt& attempt) const {
  return {.node = own().number,
          .members = {{own().number, attempt.member()}},
          .settings_hash = settings_hash_,
          .defers_to = attempt.defers_to,
          .origin = etcd_ == nullptr ? std::nullopt : std::optional(etcd_->position)};
}

std::vector<Call> InitialMembers::Probes() const {
  std::vector<Call> probes;
  probes.reserve(targets_.size());
  for (const Target& target : targets_) {
    probes.push_back({Port::kPeer, target.addresses});
  }
  return probes;
}

std::string InitialMembers::WhyUnrelated(const Entry& other, const PeerReply& reply) const {
  const bool is_member = reply.cluster != 0;
  if (etcd_ == nullptr) {
    if (!is_member && reply.origin) {
      return "has etcd's data, and this node has none: restore it on a majority of the members";
    }
    const bool agrees = reply.node == other.number && reply.settings_hash == settings_hash_;
    return is_member || agrees ? "" : "has another name, initial cluster, state or token";
  }
  if (!reply.origin) {
    return "did not start from etcd's data: stop it, and restore it as this member was";
  }
  if (is_member) {
    return WhyNotJoin(etcd_->position, *reply.origin);
  }
  const std::string why = WhyNotFoundWith(etcd_->position, *reply.origin);
  return why.empty() && reply.node != other.number ? "has the data directory of another member"
                                                   : why;
}

bool InitialMembers::IsDecisive(std::size_t probe, const Result<PeerReply>& reply,
                                const JoinAttempt& attempt) const {
  return reply && reply->cluster != 0 &&
         WhyUnrelated(entries_[targets_[probe].entry], *reply).empty() &&
         (reply->leader == reply->node || IsAdmitted(*reply, attempt));
}

InitialMembers::Survey InitialMembers::Assess(const std::vector<Result<PeerReply>>& replies,
                                              const JoinAttempt& attempt) const {
  Survey survey;
  Waiting waiting{.members = ById()};
  NoteWaiting(own(), WaitingReply(attempt), waiting);
  for (std::size_t probe = 0; probe < replies.size(); ++probe) {
    const Result<PeerReply>& reply = replies[probe];
    const Target& target = targets_[probe];
    const Entry& other = entries_[target.entry];
    const auto [problem, is_first] = waiting.problems.try_emplace(other.id);
    if (!is_first && problem->second.empty() && !IsDecisive(probe, reply, attempt)) {
      continue;  // It has answered at its other address.
    }
    if (!reply) {
      problem->second += "; " + reply.error().context;
      continue;
    }
    waiting.has_seen_data = waiting.has_seen_data || reply->origin;
    if (const std::string why = WhyUnrelated(other, *reply); !why.empty()) {
      problem->second += "; " + LabelOf(other.member) + " " + why;
    } else if (reply->cluster == 0) {
      NoteWaiting(other, *reply, waiting);
    } else if (!survey.cluster || reply->members.contains(reply->leader) ||
               IsAdmitted(*reply, attempt)) {
      survey.cluster = *reply;
      survey.addresses = target.addresses;
    }
  }
  if (const PeerReply* view =
          survey.cluster ? FindVacantPlace(replies, survey.cluster->cluster) : nullptr) {
    survey.cluster = *view;
    survey.may_join_unadmitted = true;
  }
  Decide(waiting, survey);
  for (const auto& [id, problem] : waiting.problems) {
    survey.why += problem;
  }
  survey.members = std::move(waiting.members);
  return survey;
}

// etcd's files show that this node is the member, and the absence of a mark that it has never voted
// in this cluster. Restored files show neither, because a restore can be repeated on an empty disk.
const PeerReply* InitialMembers::FindVacantPlace(const std::vector<Result<PeerReply>>& replies,
                                                 std::uint64_t cluster) const {
  if (etcd_ == nullptr || etcd_->is_restored || etcd_->joined_clusters.contains(cluster) ||
      !own().member.wants_vote) {
    return nullptr;
  }
  const PeerReply* found = nullptr;
  for (const Result<PeerReply>& reply : replies) {
    if (!reply || reply->cluster != cluster || reply->members.empty()) {
      continue;
    }
    const auto place = reply->members.find(own_id());
    if (place == reply->members.end() || !place->second.is_unstarted() ||
        reply->leader == reply->node) {
      return nullptr;
    }
    found = reply->leader == NodeId{} && reply->origin ? &*reply : found;
  }
  return found;
}

void InitialMembers::NoteWaiting(const Entry& other, const PeerReply& reply,
                                 Waiting& waiting) const {
  if (const auto told = reply.members.find(reply.node); told != reply.members.end()) {
    const Member& record = told->second;
    if (std::ranges::any_of(waiting.members, [&](const auto& each) {
          return each.second.directory == record.directory;
        })) {
      waiting.problems[other.id] =
          "; " + LabelOf(other.member) + " has a copy of another member's file JOIN: delete it";
      return;
    }
    waiting.members[other.id].directory = record.directory;
    waiting.members[other.id].client_address = record.client_address;
  }
  waiting.problems[other.id].clear();
  if (etcd_ == nullptr) {
    waiting.deferrals[other.member.name] = reply.defers_to;
  } else if (other.member.wants_vote) {
    waiting.deferrals[FoundingName(other.id, *reply.origin)] = reply.defers_to;
    waiting.positions.push_back(*reply.origin);
  }
}

void InitialMembers::Decide(const Waiting& waiting, Survey& survey) const {
  const auto voters = static_cast<std::size_t>(
      std::ranges::count_if(entries_, [](const Entry& entry) { return entry.member.wants_vote; }));
  survey.why = std::string("waiting for the members of ") +
               (etcd_ == nullptr ? "--initial-cluster" : "etcd's cluster to start Firn");
  // Nodes without data must not outvote one that was restored.
  if (!IsMajority(waiting.deferrals.size(), voters) ||
      (etcd_ == nullptr && (settings_hash_ == 0 || waiting.has_seen_data))) {
    return;
  }
  if (etcd_ != nullptr) {
    const EtcdPosition best = std::ranges::max(waiting.positions, {}, &EtcdPosition::applied);
    if (!HasEveryCommittedWrite(best, waiting.positions, voters)) {
      survey.why = "the logs may have committed writes after entry " +
                   std::to_string(best.applied) + ", which no database has: " +
                   (waiting.positions.size() < voters ? "start the other members, or " : "") +
                   kApplyLogAdvice;
      return;
    }
  }
  survey.why = "waiting for the chosen member to create the cluster";
  if (IsFounderSilent(waiting.deferrals)) {
    survey.why += ", but it does not respond: start it, or wait while it copies its data; " +
                  AdviceToStartOver(*config_);
  }
  if (!own().member.wants_vote) {
    return;
  }
  survey.may_found =
      MayFound(own_name_, waiting.deferrals, voters) &&
      (etcd_ == nullptr || HasEveryCommittedWrite(etcd_->position, waiting.positions, voters));
  survey.defers_to = NextDeferral(own_name_, waiting.deferrals);
}

bool InitialMembers::IsAdmitted(const PeerReply& view, const JoinAttempt& attempt) const {
  const Result<NodeId> place = PlaceAmong(view.members);
  return place && view.members.at(*place).directory == FormatId(attempt.directory);
}

Result<NodeId> InitialMembers::PlaceAmong(const std::map<NodeId, Member>& members) const {
  if (etcd_ != nullptr && members.contains(own_id())) {
    return own_id();
  }
  const std::string& urls = own().member.peer_urls;
  const auto place = std::ranges::find_if(
      members, [&](const auto& entry) { return IsAtAnyOf(entry.second, urls); });
  if (place == members.end()) {  // Operators may start a node before they announce it.
    return Error{ErrorCode::kBusy, "the cluster has no member at " + urls +
                                       ": announce it with `etcdctl member add`"};
  }
  return place->first;
}

}  // namespace firn::cluster
