// SPDX-License-Identifier: Apache-2.0
#include "client/calls/endpoints.h"

#include <algorithm>
#include <utility>

namespace firn::client {
namespace {

constexpr std::chrono::seconds kDistanceLifetime{10};
// A leader that answers probes is only slow, as behind a hold.
constexpr std::chrono::milliseconds kSlowLeaderProbeInterval{500};

bool HasCurrentDistance(const KnownAddress& known, Endpoints::Time now) {
  return known.answered_probe_at && now - *known.answered_probe_at < kDistanceLifetime;
}

}  // namespace

Endpoints::Endpoints(const std::vector<std::string>& named, bool can_probe)
    : can_probe_(can_probe) {
  SetAddresses(named);
  for (KnownAddress& known : known_) {
    known.is_named = true;
  }
}

const KnownAddress* Endpoints::Find(const std::string& address) const {
  const auto found = std::ranges::find(known_, address, &KnownAddress::address);
  return found == known_.end() ? nullptr : &*found;
}

KnownAddress* Endpoints::Edit(const std::string& address) {
  return const_cast<KnownAddress*>(Find(address));
}

std::size_t Endpoints::Turn() const {
  std::size_t best = turn_;
  for (std::size_t step = 1; can_probe_ && step < known_.size(); ++step) {
    const std::size_t each = (turn_ + step) % known_.size();
    best = RankOf(known_[each]) < RankOf(known_[best]) ? each : best;
  }
  return best;
}

// A proxy may supply the client's identity, or be the only permitted way. So the client leaves it
// for the members' own addresses only when it fails, and never merely to be faster.
bool Endpoints::MayPrefer(const KnownAddress& known) const { return known.is_named || is_direct_; }

bool Endpoints::HasChoice() const {
  return std::ranges::count_if(known_, [this](const auto& each) { return MayPrefer(each); }) > 1;
}

bool Endpoints::ShouldForward(Time now) const {
  return forwarding_.IsOn(now) || (cluster_id_ != 0 && !HasChoice());
}

bool Endpoints::HasUntried(const std::string& current, const std::set<std::string>& tried) const {
  return std::ranges::any_of(known_, [&](const KnownAddress& each) {
    return RankOf(each) != AddressRank::kUnproven && each.address != current &&
           !tried.contains(each.address);
  });
}

bool Endpoints::IsAtLeader() const {
  const KnownAddress* current = Find(Next());
  return current != nullptr && current->is_direct && current == FindLeader();
}

// Of several addresses that lead to the leader, its own is best, and then the one in use.
const KnownAddress* Endpoints::FindLeader() const {
  const auto merit = [this](const KnownAddress& known) {
    return std::pair(known.is_direct, known.address == leader_);
  };
  const KnownAddress* best = nullptr;
  for (const KnownAddress& each : known_) {
    const bool is_leader =
        each.leads() && each.cluster_id == cluster_id_ && each.term >= leadership_.term;
    const bool is_usable = each.works() && !each.is_avoided && !each.is_shared && MayPrefer(each);
    if (is_leader && is_usable && (best == nullptr || merit(each) > merit(*best))) {
      best = &each;
    }
  }
  return best;
}

void Endpoints::SetAddresses(const std::vector<std::string>& addresses) {
  std::vector<KnownAddress> known;
  known.reserve(addresses.size());
  for (const std::string& address : addresses) {
    const KnownAddress* old = Find(address);
    known.push_back(old != nullptr ? *old : KnownAddress{.address = address});
  }
  known_ = std::move(known);
  addresses_ = addresses;
  turn_ %= addresses_.size();
  if (Find(nearest_) == nullptr) {
    nearest_.clear();
  }
}

void Endpoints::AddAddresses(const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) {
    if (Find(address) == nullptr) {
      addresses_.push_back(address);
      known_.push_back({.address = address});
    }
  }
}

void Endpoints::SetCluster(std::uint64_t cluster_id) {
  if (std::exchange(cluster_id_, cluster_id) == cluster_id) {
    return;
  }
  leadership_ = {};
  nearest_.clear();
  for (KnownAddress& known : known_) {
    known.is_down = known.is_down || (known.cluster_id != 0 && known.cluster_id != cluster_id);
  }
}

void Endpoints::MoveToCluster(std::uint64_t cluster_id, const std::string& address) {
  SetCluster(cluster_id);
  leader_ = address;
}

void Endpoints::SetRoutes(const Routes& routes, Time now) {
  if (!routes.endpoints.empty()) {
    SetAddresses(routes.endpoints);
  }
  if (routes.source.empty() || routes.cluster_id == 0) {
    return;
  }
  if (routes.cluster_id != cluster_id_) {
    MoveToCluster(routes.cluster_id, routes.source);
  }
  ForgetFailures();
  OnStatus(routes, true, now);
}

void Endpoints::ForgetFailures() {
  for (KnownAddress& known : known_) {
    known.is_avoided = false;
    known.has_failed_read = false;
  }
}

void Endpoints::OnStatus(const Routes& routes, bool lists_members, Time now) {
  if (lists_members && !routes.endpoints.empty()) {
    SetAddresses(routes.endpoints);
    is_direct_ = routes.is_direct;
  }
  KnownAddress* known = Edit(routes.source);
  if (known == nullptr) {
    return;
  }
  known->has_answered = true;
  known->is_down = cluster_id_ != 0 && routes.cluster_id != cluster_id_;
  known->is_shared = !routes.is_direct && known->cluster_id == routes.cluster_id &&
                     (known->is_shared || known->node_id != routes.node_id);
  known->is_direct = routes.is_direct;
  known->cluster_id = routes.cluster_id;
  known->node_id = routes.node_id;
  known->leader_id = routes.leader_id;
  known->term = routes.term;
  if (routes.cluster_id != cluster_id_ || routes.leader_id == 0) {
    return;
  }
  if (routes.term > leadership_.term) {
    leadership_ = {routes.leader_id, routes.term, leadership_.term == 0 ? Time::min() : now};
    for (KnownAddress& each : known_) {
      each.failing_since.reset();
    }
    ForgetFailures();
  }
  if (const KnownAddress* leader = FindLeader()) {
    leader_ = leader->address;
    forwarding_.End();
  } else if (routes.source == Next()) {
    forwarding_.Begin(now);
  }
}

void Endpoints::AddProbe(KnownAddress& known, Time interval, Time now, Probes& probes) const {
  if (!can_probe_ || known.has_probe_in_flight ||
      (known.probed_at && now - *known.probed_at < interval)) {
    return;
  }
  if (!HasCurrentDistance(known, now)) {
    known.round_trip = Time::max();
    known.samples = 0;
  }
  known.has_probe_in_flight = true;
  known.probed_at = now;
  known.silent_since = known.silent_since.value_or(now);
  probes.push_back(known.address);
}

Endpoints::Probes Endpoints::Survey(Time now) {
  Probes probes;
  for (KnownAddress& known : known_) {
    if (MayPrefer(known) && HasChoice() && !HasCurrentDistance(known, now)) {
      AddProbe(known, kProbeInterval, now, probes);
    }
  }
  return probes;
}

// Only the address in use says which cluster is the client's and who its members are. Any other
// may lead to a stranger, and spells the addresses in its own way. But a member that has just
// failed a call may be the last known one, as when it is removed, so it may add addresses.
Endpoints::Probes Endpoints::OnProbeEnded(const std::string& address, const Attempt& attempt,
                                          const std::optional<Routes>& routes, Time now) {
  const bool is_in_use = address == Next();
  KnownAddress* known = Edit(address);
  if (known == nullptr || !std::exchange(known->has_probe_in_flight, false)) {
    return {};  // The member was removed meanwhile.
  }
  OnAttempt(address, attempt, now);
  if (!routes || routes->cluster_id == 0) {
    return {};
  }
  known->answered_probe_at = known->probed_at;
  known->round_trip = std::min(known->round_trip, now - known->probed_at.value_or(now));
  ++known->samples;
  if (is_in_use && cluster_id_ == 0) {
    SetCluster(routes->cluster_id);
  }
  const bool is_own = routes->cluster_id == cluster_id_;
  if (is_own && !is_in_use && known->is_avoided) {
    AddAddresses(routes->endpoints);
  }
  OnStatus(*routes, is_in_use && is_own, now);
  Probes probes = is_in_use ? Survey(now) : Probes();  // The status may have added addresses.
  ChooseNearest(now, probes);
  return probes;
}

// The last choice stands until the samples suffice for a new one.
void Endpoints::ChooseNearest(Time now, Probes& probes) {
  const KnownAddress* current = Find(Next());
  if (current == nullptr || !HasChoice()) {
    return nearest_.clear();
  }
  const auto may_read_at = [this](const KnownAddress& known) {
    return known.works() && !known.has_failed_read && !known.is_shared && MayPrefer(known) &&
           known.cluster_id == cluster_id_ && known.leader_id != 0 && known.samples > 0;
  };
  const KnownAddress* best = current;
  for (const KnownAddress& each : known_) {
    best = may_read_at(each) && each.round_trip < best->round_trip ? &each : best;
  }
  const int needed = SamplesNeeded(*best, *current);
  for (KnownAddress& each : known_) {
    const bool decides = &each == best || &each == current;
    if (may_read_at(each) && each.samples < (decides ? needed : kSamplesMin)) {
      AddProbe(each, Time(0), now, probes);
    }
  }
  if (std::min(best->samples, current->samples) >= needed) {
    nearest_ = IsClearlyNearer(*best, *current) ? best->address : "";
  }
}

void Endpoints::OnAttempt(const std::string& address, const Attempt& attempt, Time now) {
  if (attempt.was_sent) {
    unreachable_.clear();
  } else {
    unreachable_since_ = unreachable_.empty() ? now : unreachable_since_;
    unreachable_.insert(address);
  }
  KnownAddress* known = Edit(address);
  if (known == nullptr || attempt.code == rpc::RpcCode::kCancelled || attempt.was_refused) {
    return;
  }
  known->is_down = !IsMembersAnswer(attempt);
  if (!known->is_down) {
    known->has_answered = true;
    known->silent_since.reset();
  }
}

void Endpoints::OnSuccess(const std::string& address) {
  if (KnownAddress* known = Edit(address)) {
    known->failing_since.reset();
  }
  if (leader_.empty()) {
    leader_ = address;
  }
}

Endpoints::Probes Endpoints::OnLongPoll(const std::string& address, Time now) {
  Probes probes;
  if (KnownAddress* known = Edit(address)) {
    AddProbe(*known, kProbeInterval, now, probes);
  }
  return probes;
}

Endpoints::Probes Endpoints::OnFailure(const std::string& address, bool is_read, Time now) {
  if (const std::size_t turn = addresses_[turn_] == address ? turn_ : Turn();
      addresses_[turn] == address) {
    turn_ = (turn + 1) % addresses_.size();
  }
  if (address == leader_) {
    leader_.clear();
    forwarding_.End();
  }
  if (address == nearest_) {
    nearest_.clear();
  }
  Probes probes;
  for (KnownAddress& known : known_) {
    if (known.address == address) {
      known.is_avoided = true;
      known.has_failed_read = known.has_failed_read || is_read;
      known.failing_since = known.failing_since.value_or(now);
      if (now - *known.failing_since >= kFailingTimeMax) {
        known.failed_at = now;
        known.failing_since.reset();
      }
    }
    if (known_.size() > 1 || is_direct_) {  // An only member may have been given successors.
      AddProbe(known, kProbeInterval, now, probes);
    }
  }
  return probes;
}

Endpoints::Probes Endpoints::OnRedirect(const std::string& address, const std::string& leader,
                                        bool needs_leader, Time now) {
  ForgetFailures();
  if (KnownAddress* follower = Edit(address)) {
    follower->leader_id = follower->leads() ? 0 : follower->leader_id;
  }
  const KnownAddress* target = Find(leader);
  if (!can_probe_ ||
      (target != nullptr && target->works() && MayPrefer(*target) && leader != address)) {
    leader_ = leader;
    forwarding_.End();
    return {};
  }
  const KnownAddress* found = FindLeader();
  if (needs_leader) {
    leader_ = found != nullptr ? found->address : leader;
  } else {
    leader_ = address;
    forwarding_.Begin(now);
  }
  Probes probes;
  for (KnownAddress& known : known_) {
    if (MayPrefer(known) || known.address == address) {
      AddProbe(known, kProbeInterval, now, probes);
    }
  }
  return probes;
}

// The others are asked only once the target has missed a probe too. A long wait needs no quick
// news, so the interval grows with it.
std::optional<Endpoints::Probes> Endpoints::OnOverdue(const std::string& address, bool is_shortcut,
                                                      Time sent_at, Time now) {
  KnownAddress* target = Edit(address);
  if (target == nullptr) {
    return Probes();
  }
  const KnownAddress* bypassed = is_shortcut && address != Next() ? Find(Next()) : nullptr;
  if (JudgeOverdue(*target, bypassed, sent_at, known_, leadership_) !=
      OverdueVerdict::kKeepWaiting) {
    return std::nullopt;
  }
  const Time interval = std::max<Time>(kProbeInterval, (now - sent_at) / 8);
  const bool is_silent = target->silent_since && now - *target->silent_since >= kProbeInterval;
  const bool is_slow_leader = target->leads() && target->answered_probe_at > sent_at;
  Probes probes;
  AddProbe(*target, is_slow_leader ? interval + kSlowLeaderProbeInterval : interval, now, probes);
  for (KnownAddress& known : known_) {
    if (is_silent || &known == bypassed) {
      AddProbe(known, interval, now, probes);
    }
  }
  return probes;
}

Endpoints::Time Endpoints::UnreachableFor(const std::string& address, Time now) const {
  const auto is_absent = [this](const KnownAddress& known) {
    return RankOf(known) == AddressRank::kUnproven || unreachable_.contains(known.address);
  };
  const bool all_down =
      address.empty() ? std::ranges::all_of(known_, is_absent) : unreachable_.contains(address);
  return all_down ? now - unreachable_since_ : Time(0);
}

}  // namespace firn::client
