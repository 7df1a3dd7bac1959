// SPDX-License-Identifier: Apache-2.0
#include "simulation/identity_trials.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "replica/client_testing.h"
#include "simulation/site.h"

namespace firn::simulation {
namespace {

constexpr std::uint64_t kPutStepsMax = 1'500;

class IdentityTrial {
 public:
  IdentityTrial(std::uint64_t seed, SimulationReport& report)
      : site_(seed, report), report_(report) {}

  void Run() {
    for (std::uint64_t size = random_.OneIn(2) ? 5 : 3; members_.size() < size;) {
      members_.push_back(&site_.Add("db" + std::to_string(members_.size() + 1)));
    }
    ShareList(members_);
    site_.Start(members_);
    AwaitWholeCluster();
    if (site_.has_failed()) {
      return;
    }
    cluster_id_ = members_.front()->node.identity().cluster;
    switch (random_.Below(6)) {
      case 0: ReuseAddress(); break;
      case 1:
      case 2: LoseDisksInOutage(); break;
      case 3: ConnectStagingLater(); break;
      default: CloneDisks();
    }
  }

 private:
  void ShareList(const SiteHosts& hosts) const {
    std::string list;
    for (const SiteHost* host : hosts) {
      list += (list.empty() ? "" : ",") + host->settings.advertised.client;
    }
    for (SiteHost* host : hosts) {
      host->settings.join = list;
      host->settings.needs_majority = needs_majority_;
    }
  }

  // Splits the members at random, keeping their order. The first part has `count` of them.
  std::pair<SiteHosts, SiteHosts> Split(std::size_t count, bool has_first) {
    std::pair<SiteHosts, SiteHosts> parts;
    for (std::size_t at = 0; at < members_.size(); ++at) {
      const bool is_chosen = (at == 0 && has_first) ||
                             random_.Below(members_.size() - at) < count - parts.first.size();
      (is_chosen ? parts.first : parts.second).push_back(members_[at]);
    }
    return parts;
  }

  void Write(SiteHost& through) {
    keys_.push_back("key" + std::to_string(keys_.size()));
    if (!site_.Put(through, keys_.back(), kPutStepsMax)) {
      site_.Violation("no write commits through " + through.settings.name);
    }
  }

  void AwaitWholeCluster() {
    const auto counts_all = [this](const SiteHost* host) {
      if (!host->serves()) {
        return false;
      }
      const Membership& membership = host->node.inspect().raft().membership();
      return std::ranges::all_of(
          members_, [&](const SiteHost* other) { return membership.HasVoter(other->node.id()); });
    };
    site_.Await([&] { return std::ranges::all_of(members_, counts_all); }, "a node gets no vote");
    for (SiteHost* host : members_) {
      Write(*host);
    }
    const auto has_all = [this](const SiteHost* host) {
      return host->serves() && std::ranges::all_of(keys_, [host](const std::string& key) {
               return ValueAt(host->node, key).has_value();
             });
    };
    site_.Await([&] { return std::ranges::all_of(members_, has_all); },
                "a member lacks acknowledged writes");
  }

  // A restart must fail at once, before any node can have answered.
  void CheckStayOut(const SiteHosts& hosts) {
    for (SiteHost* host : hosts) {
      site_.Start({host});
      if (!host->is_fenced) {
        site_.Violation("a node that has stopped for good starts again");
      }
    }
  }

  static void Wipe(const SiteHosts& hosts) {
    for (SiteHost* host : hosts) {
      host->node.Stop();
      host->node.SetDisk(std::make_shared<MemoryFileSystem>());
    }
  }

  // A minority boots first, with empty disks. Nodes that are not listed may join what it founds.
  void LoseDisksInOutage() {
    ++report_.counts["outages with lost disks"];
    const auto [emptied, intact] = Split(members_.size() / 2, !random_.OneIn(4));
    site_.LosePower(members_);
    Wipe(emptied);
    SiteHosts early = emptied;
    for (std::uint64_t more = needs_majority_ ? 0 : random_.Below(3); more > 0; --more) {
      early.push_back(&site_.Add("new" + std::to_string(more)));
      early.back()->settings.join = emptied.front()->settings.advertised.client;
    }
    site_.Start(early);
    site_.Steps(500 + random_.Below(1'000));
    SiteHosts second;
    for (SiteHost* host : early) {
      if (host->node.is_up()) {
        second.push_back(host);
      }
    }
    if (needs_majority_ && !second.empty()) {
      return site_.Violation("a minority founds a cluster");
    }
    if (random_.OneIn(3)) {
      site_.LosePower(second);
      site_.Start(second);
    }
    site_.Start(intact);
    Write(*intact.front());
    site_.Steps(500);
    EndSecondCluster(early);
    AwaitWholeCluster();
  }

  void EndSecondCluster(const SiteHosts& suspects) {
    const auto is_second = [this](const SiteHost* host) {
      return host->node.is_up() && host->node.identity().cluster != cluster_id_;
    };
    site_.Await([&] { return std::ranges::none_of(suspects, is_second); },
                "a second cluster keeps running");
    for (SiteHost* host : suspects) {
      if (host->is_fenced) {
        ++report_.counts["fenced nodes of second clusters"];
        CheckStayOut({host});
        Wipe({host});
        site_.Start({host});
      }
    }
  }

  SiteHosts CopiesOf(const SiteHosts& originals) {
    SiteHosts copies;
    for (SiteHost* original : originals) {
      SiteHost& copy = *copies.emplace_back(&site_.Add("copy-" + original->settings.name));
      copy.node.SetDisk(original->node.disk().CloneAfterKill());
      site_.cluster.copies.insert(copy.node.host());
    }
    ShareList(copies);
    return copies;
  }

  void Separate(const SiteHosts& one_side, const SiteHosts& other_side) {
    for (const SiteHost* one : one_side) {
      for (const SiteHost* other : other_side) {
        site_.cluster.cut.insert({one->node.host(), other->node.host()});
        site_.cluster.cut.insert({other->node.host(), one->node.host()});
      }
    }
  }

  // Copies of a majority run on their own, so they register their addresses and reach a higher
  // term. They first get through to the members while one of those restarts.
  void ConnectStagingLater() {
    ++report_.counts["trials with a staging cluster"];
    const SiteHosts copies = CopiesOf(Split(members_.size() / 2 + 1, false).first);
    Separate(copies, members_);
    for (int starts = 0; starts < 3; ++starts) {
      site_.Start(copies);
      if (!site_.Put(*copies.front(), "staging", kPutStepsMax)) {
        site_.Violation("a majority that has moved commits no write");
      }
      site_.Steps(300);
    }
    Write(*members_.front());
    const SiteHosts restarted = Split(1, false).first;
    site_.LosePower(restarted);
    site_.cluster.cut.clear();
    site_.Steps(300);
    site_.Start(restarted);
    site_.Await([&] { return std::ranges::all_of(copies, &SiteHost::is_fenced); },
                "a copy keeps running");
    AwaitWholeCluster();
  }

  // Staging starts from some disks, with addresses and a list of its own. A firewall may hide the
  // originals from it. Later they restart, one by one.
  void CloneDisks() {
    ++report_.counts["trials with cloned disks"];
    const auto [originals, others] = Split(1 + random_.Below(members_.size()), false);
    const bool has_firewall = !others.empty() && random_.OneIn(2);
    const SiteHosts copies = CopiesOf(originals);
    if (has_firewall) {
      Separate(copies, originals);
    }
    for (int starts = 0; starts < 3; ++starts) {
      site_.LosePower(copies);
      site_.Start(copies);
      site_.Put(*copies.front(), "staging", 300);
      site_.Steps(300);
    }
    for (SiteHost* original : originals) {
      original->node.Stop();
      site_.Steps(100);
      site_.Start({original});
      Write(*original);
    }
    AwaitWholeCluster();
    if (!std::ranges::all_of(copies, &SiteHost::is_fenced)) {
      site_.Violation("a copy keeps running");
    }
    CheckStayOut(copies);
  }

  // A single node with data of its own gets a dead member's addresses. Or it is created at that
  // member's peer address, while the cluster is down.
  void ReuseAddress() {
    ++report_.counts["reused addresses"];
    const auto [dead, others] = Split(1, false);
    const cluster::AdvertisedAddresses reused = dead.front()->settings.advertised;
    SiteHost& single = site_.Add("single");
    const bool moves = random_.OneIn(2);
    site_.LosePower(members_);
    if (!moves) {
      single.settings.advertised.peer = reused.peer;
    }
    site_.Start({&single});
    bool serves = site_.Put(single, "own", kPutStepsMax);
    if (moves) {
      single.settings.advertised = reused;
      site_.Start({&single});
    }
    site_.Start(others);
    Write(*others.front());
    site_.Steps(200);
    serves = serves && site_.Put(single, "more", kPutStepsMax);
    if (!serves) {
      site_.Violation("a stranger shuts a node with its own history");
    }
  }

  Site site_;
  SimulationReport& report_;
  Random& random_ = site_.random;
  const bool needs_majority_ = random_.OneIn(2);
  SiteHosts members_;
  std::uint64_t cluster_id_ = 0;
  std::vector<std::string> keys_;  // Acknowledged by the members.
};

}  // namespace

void RunIdentityTrial(std::uint64_t seed, SimulationReport& report) {
  IdentityTrial(seed, report).Run();
}

}  // namespace firn::simulation
