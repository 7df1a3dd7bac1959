// SPDX-License-Identifier: Apache-2.0
#include "cluster/initial_members.h"

#include <algorithm>

#include "base/check.h"
#include "base/hash.h"
#include "cluster/initial_cluster.h"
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

}  // namespace

// The voters that wait, this node among them.
struct InitialMembers::Waiting {
  Deferrals deferrals;
  std::vector<EtcdPosition> positions;
  bool has_seen_data = false;  // Any node that responded has etcd's data.
};

Result<InitialMembers> InitialMembers::Of(const ClusterSettings& config) {
  FIRN_TRY_ASSIGN(const std::vector<Member> listed, ParseInitialCluster(config.initial_cluster));
  InitialMembers members(config);
  if (members.etcd_ != nullptr) {
    members.ReadEtcdFiles(listed);
  } else {
    FIRN_TRY(members.ReadFlags(listed));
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

PeerReply InitialMembers::WaitingReply(const std::string& defers_to) const {
  return {.node = own_number(),
          .settings_hash = settings_hash_,
          .defers_to = defers_to,
          .origin = etcd_ == nullptr ? std::nullopt : std::optional(etcd_->position)};
}

Result<PeerReply> InitialMembers::Ask(const Entry& other, std::string& address) const {
  address = PeerAddressesOf(other.member);
  Result<PeerReply> reply = AskPeer(*config_, address);
  if ((reply && reply->node == other.number) || other.other_address.empty()) {
    return reply;
  }
  address = other.other_address;
  return AskPeer(*config_, address);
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

InitialMembers::Survey InitialMembers::Probe(const std::string& defers_to) const {
  Survey survey;
  Waiting waiting{.deferrals = {{own_name_, defers_to}}, .positions = {}};
  for (const Entry& other : entries_) {
    if (other.id == own_id()) {
      continue;
    }
    std::string address;
    const Result<PeerReply> reply = Ask(other, address);
    if (!reply) {
      survey.problems += "; " + reply.error().context;
      continue;
    }
    waiting.has_seen_data = waiting.has_seen_data || reply->origin;
    if (const std::string why = WhyUnrelated(other, *reply); !why.empty()) {
      survey.problems +=
          "; " + (other.member.name.empty() ? address : other.member.name) + " " + why;
    } else if (reply->cluster != 0) {
      if (!survey.cluster || reply->members.contains(reply->leader)) {
        survey.cluster = *reply;
        survey.address = address;
      }
      if (reply->leader == reply->node) {
        break;
      }
    } else if (etcd_ == nullptr) {
      waiting.deferrals[other.member.name] = reply->defers_to;
    } else if (other.member.wants_vote) {
      waiting.deferrals[FoundingName(other.id, *reply->origin)] = reply->defers_to;
      waiting.positions.push_back(*reply->origin);
    }
  }
  Decide(waiting, survey);
  return survey;
}

void InitialMembers::Decide(const Waiting& waiting, Survey& survey) const {
  // Nodes without data must not outvote one that was restored.
  if (etcd_ == nullptr ? settings_hash_ == 0 || waiting.has_seen_data : !own().member.wants_vote) {
    return;
  }
  const auto voters = static_cast<std::size_t>(
      std::ranges::count_if(entries_, [](const Entry& entry) { return entry.member.wants_vote; }));
  survey.first = waiting.deferrals.begin()->first;
  survey.may_found = MayFound(own_name_, waiting.deferrals, voters);
  if (etcd_ == nullptr || !survey.may_found) {
    return;
  }
  std::vector<EtcdPosition> positions = waiting.positions;
  positions.push_back(etcd_->position);
  if (!HasEveryCommittedWrite(etcd_->position, positions, voters)) {
    survey.may_found = false;
    survey.problems += "; the logs may have committed writes after entry " +
                       std::to_string(etcd_->position.applied) + ", which no database has: " +
                       (positions.size() < voters ? "start the other members, or " : "") +
                       kApplyLogAdvice;
  }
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
