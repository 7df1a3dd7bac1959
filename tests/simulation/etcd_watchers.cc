// SPDX-License-Identifier: Apache-2.0
#include "simulation/etcd_watchers.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "replica/state/historical_reader.h"

namespace firn::simulation {
namespace {

constexpr int kWatchers = 3;
constexpr std::chrono::milliseconds kProgressInterval{500};
constexpr std::string_view kFirstKey("\0", 1);
constexpr std::string_view kOpenEnd("\0", 1);

}  // namespace

class EtcdWatchers::Watcher final : public etcd::WatchReceiver {
 public:
  explicit Watcher(EtcdWatchers& owner) : owner_(owner) {}

  void Take(etcd::WatchNotification news) override {
    if (news.watch == etcd::kAllWatches && (!watcher_ || news.question != begun_)) {
      return;  // A progress reply for an earlier watch.
    }
    if (!watcher_) {
      Violation("received a notification after its end");
    } else if (!news.failure.empty()) {  // The hub has reported the error.
      Leave();
    } else if (news.compacted != 0) {
      TakeCompaction(news.compacted);
    } else if (news.events.empty()) {
      TakeProgress(news.revision);
    } else {
      TakeEvents(news.events);
    }
  }
  bool HasRoom() const override { return has_room_; }

  void Step(bool is_ending) {
    if (watcher_ && (is_ending ? IsCutOff() : owner_.random_.OneIn(150))) {
      Leave();
    }
    if (!watcher_) {
      Begin();
      return;
    }
    if (has_room_ ? !is_ending && owner_.random_.OneIn(25)
                  : is_ending || owner_.random_.OneIn(10)) {
      has_room_ = !has_room_;
      if (has_room_) {
        hub().NoteRoom();
      }
    }
    if (owner_.random_.OneIn(20)) {
      hub().AskProgress(self_.lock(), {watcher_}, begun_);
    }
  }

  void Leave() {
    if (watcher_) {
      hub().Remove(*std::exchange(watcher_, nullptr));
    }
  }
  void LeaveIfAt(NodeId node) {
    if (node_ == node) {
      Leave();
    }
  }
  void SetSelf(const std::shared_ptr<Watcher>& self) { self_ = self; }
  std::uint64_t next() const { return next_; }

 private:
  etcd::WatchHub& hub() { return *owner_.hubs_.at(node_).hub; }
  // Whether its node is outside the current membership.
  bool IsCutOff() const {
    TestReplica* leader = owner_.cluster_.Leader();
    return leader != nullptr &&
           !leader->machine().state().members.contains(owner_.cluster_.node(node_.value).id());
  }
  void Violation(const std::string& text) {
    owner_.setup_.violation("a watcher at revision " + std::to_string(next_) + " " + text);
  }

  void Begin() {
    const NodeId node{1 + owner_.random_.Below(owner_.cluster_.size())};
    if (!owner_.hubs_.contains(node)) {
      return;
    }
    node_ = node;
    ++begun_;
    watcher_ = hub().Add(self_.lock(), {.id = 1,
                                        .key = std::string(kFirstKey),
                                        .end = std::string(kOpenEnd),
                                        .start = next_,
                                        .wants_previous = true,
                                        .wants_progress = true});
  }

  void TakeEvents(const std::vector<etcd::SharedEvent>& events) {
    std::map<std::uint64_t, std::vector<DeliveredEvents::Event>> revisions;
    for (const etcd::SharedEvent& encoded : events) {
      const DeliveredEvents::Event event = DeliveredEvents::Decode(encoded->bytes);
      if (!revisions.empty() && event.revision < revisions.rbegin()->first) {
        Violation("received revisions out of order");
      }
      revisions[event.revision].push_back(event);
    }
    const LogIndex applied = owner_.cluster_.node(node_.value).inspect().applied();
    for (const auto& [revision, of_revision] : revisions) {
      if (revision != next_) {
        Violation((revision < next_ ? "received a duplicate of " : "skipped ahead to ") +
                  std::to_string(revision));
      }
      next_ = revision + 1;
      if (owner_.delivered_.Note(revision, of_revision)) {
        for (const DeliveredEvents::Event& event : of_revision) {
          owner_.setup_.on_event(event, applied);
        }
      }
    }
  }

  void TakeProgress(std::uint64_t revision) {
    if (revision != next_ - 1) {
      Violation("received a false progress notification for " + std::to_string(revision));
    }
  }

  void TakeCompaction(std::uint64_t compacted) {
    if (compacted <= next_ || compacted > owner_.delivered_.compacted()) {
      Violation("has ended, since " + std::to_string(compacted) + " was compacted");
    }
    next_ = std::max(next_, compacted);
    Leave();
  }

  EtcdWatchers& owner_;
  std::weak_ptr<Watcher> self_;
  NodeId node_;
  etcd::WatcherPointer watcher_;
  std::uint64_t begun_ = 0;  // Watches started.
  bool has_room_ = true;
  std::uint64_t next_ = 2;  // Revision 1 has no writes.
};

EtcdWatchers::EtcdWatchers(TestCluster& cluster, DeliveredEvents& delivered,
                           EtcdWatchersSetup setup)
    : cluster_(cluster), delivered_(delivered), setup_(std::move(setup)), random_(setup_.seed) {
  for (int i = 0; i < kWatchers; ++i) {
    watchers_.push_back(std::make_shared<Watcher>(*this));
    watchers_.back()->SetSelf(watchers_.back());
  }
}

EtcdWatchers::~EtcdWatchers() = default;

void EtcdWatchers::BeginHub(TestReplica& node) {
  NodeHub& at = hubs_[node.host()];
  at.scheduler = std::make_shared<SteppedScheduler>(random_.Next());
  at.hub = std::make_unique<etcd::WatchHub>(etcd::WatchHub::Setup{
      .scheduler = at.scheduler,
      .store =
          [&node, &scheduler = *at.scheduler] {
            EtcdNow now = node.replica().etcd();
            return etcd::WatchedStore{
                .history = std::make_shared<EtcdHistory>(std::move(now.engine), scheduler),
                .state = now.state};
          },
      .encode =
          [](const etcd::Event& event) {
            return etcd::EncodedEvent{DeliveredEvents::Encode(event)};
          },
      .progress_interval = kProgressInterval,
      .on_error =
          [this, &node](const Error& error) {
            if (!node.Explains(error)) {
              setup_.violation(NodeLabel(node.id()) + " cannot read events: " + error.Describe());
            }
          }});
  node.replica().SetWatchHub(at.hub.get());
}

void EtcdWatchers::EndHub(NodeId host) {
  const auto found = hubs_.find(host);
  if (found == hubs_.end()) {
    return;
  }
  for (const std::shared_ptr<Watcher>& watcher : watchers_) {
    watcher->LeaveIfAt(host);
  }
  cluster_.node(host.value).replica().SetWatchHub(nullptr);
  found->second.hub.reset();
  hubs_.erase(found);
}

void EtcdWatchers::Step(bool is_ending) {
  for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
    TestReplica& node = cluster_.node(id);
    if (!node.is_up()) {
      continue;
    }
    if (!hubs_.contains(node.host())) {
      BeginHub(node);
    }
    NodeHub& at = hubs_.at(node.host());
    at.scheduler->Advance(kStep);
    for (std::uint64_t tasks = is_ending ? 8 : random_.Below(4); tasks > 0; --tasks) {
      at.scheduler->RunOne();
    }
  }
  for (const std::shared_ptr<Watcher>& watcher : watchers_) {
    watcher->Step(is_ending);
  }
}

bool EtcdWatchers::HaveHeard(std::uint64_t revision) const {
  return std::ranges::all_of(watchers_,
                             [&](const auto& watcher) { return watcher->next() > revision; });
}

}  // namespace firn::simulation
