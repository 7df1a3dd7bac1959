// SPDX-License-Identifier: Apache-2.0
#include "simulation/etcd_clients.h"

#include <algorithm>
#include <utility>

#include "replica/state/historical_reader.h"

namespace firn::simulation {
namespace {

constexpr int kWriters = 2;
constexpr int kHolders = 2;
constexpr std::uint64_t kKeysOfWriters = 5;
constexpr std::uint64_t kRevisionsKept = 60;  // The most that a compaction keeps.
constexpr std::uint64_t kStepsPerSecond = 100;
constexpr const char* kLeased = "lease/";

std::string KeyOf(std::uint64_t number) { return "etcd/" + std::to_string(number); }

}  // namespace

// Sends one request at a time.
class EtcdClients::Writer : public std::enable_shared_from_this<Writer> {
 public:
  explicit Writer(EtcdClients& owner) : owner_(owner) {}

  void Step() {
    if (is_waiting_ || !owner_.random_.OneIn(4)) {
      return;
    }
    const std::uint64_t kind = owner_.random_.Below(40);
    if (kind == 0) {
      Compact();
    } else if (kind < 8) {
      Delete();
    } else {
      Put(kind < 14 ? 2 : 1);
    }
  }
  bool is_idle() const { return !is_waiting_; }

 private:
  void Put(std::uint64_t count) {
    std::map<std::string, std::string> puts;
    const std::uint64_t first = owner_.random_.Below(kKeysOfWriters);
    for (std::uint64_t i = 0; i < count; ++i) {
      puts[KeyOf((first + i) % kKeysOfWriters)] = std::to_string(++owner_.values_);
    }
    etcd::Txn txn;
    for (const auto& [key, value] : puts) {
      txn.success.push_back({etcd::Put{.key = key, .value = value}});
    }
    Send(txn, puts);
  }
  void Delete() {
    const std::string from = KeyOf(owner_.random_.Below(kKeysOfWriters));
    const std::string to = KeyOf(kKeysOfWriters);
    etcd::Txn txn;
    txn.success.push_back({etcd::Delete{
        .keys = {.key = from, .end = owner_.random_.OneIn(4) ? to : std::string_view()}}});
    Send(txn, {});
  }
  void Compact() {
    const std::uint64_t revision =
        owner_.acknowledged_ - std::min(owner_.acknowledged_, owner_.random_.Below(kRevisionsKept));
    if (revision > owner_.delivered_.compacted()) {
      owner_.delivered_.NoteCompaction(revision);
      Send(etcd::Compact{.revision = static_cast<std::int64_t>(revision)}, {});
    }
  }

  void Send(const etcd::Command& command, std::map<std::string, std::string> puts) {
    is_waiting_ = owner_.Send(
        command, [self = shared_from_this(), puts = std::move(puts), before = owner_.acknowledged_](
                     const CommandReply& reply) { self->Take(reply, puts, before); });
  }

  void Take(const CommandReply& reply, const std::map<std::string, std::string>& puts,
            std::uint64_t before) {
    is_waiting_ = false;
    if (reply.status != CommandStatus::kDone) {
      return;
    }
    const etcd::TxnResult result = etcd::DecodeResult(reply.outcome.details).value();
    if (result.error != etcd::TxnError::kNone) {
      return;
    }
    if (result.revision < before + (puts.empty() ? 0 : 1)) {
      owner_.setup_.violation("revision " + std::to_string(result.revision) +
                              " was made after revision " + std::to_string(before));
    }
    owner_.acknowledged_ = std::max(owner_.acknowledged_, result.revision);
    if (!puts.empty()) {
      owner_.delivered_.NoteAcknowledged(result.revision, puts);
    }
  }

  EtcdClients& owner_;
  bool is_waiting_ = false;
};

// Acquires a lease, attaches a key and renews it for a while. Counts the TTL from when it sent the
// request.
class EtcdClients::LeaseHolder : public std::enable_shared_from_this<LeaseHolder> {
 public:
  explicit LeaseHolder(EtcdClients& owner) : owner_(owner) {}

  void Step(bool is_ending) {
    if (is_waiting_ || (is_ending && lease_ == 0)) {
      return;
    }
    if (lease_ == 0) {
      Grant();
    } else if (!has_key_) {
      PutKey();
    } else if (is_ending || is_leaving_) {
      lease_ = now() > held_until_ + kStepsPerSecond ? 0 : lease_;
    } else if (now() - asked_at_ > kStepsPerSecond / 4) {
      Renew();
      is_leaving_ = owner_.random_.OneIn(4);
    }
  }
  bool is_idle() const { return !is_waiting_; }

  // A watcher saw `key` deleted.
  void NoteDeleted(const std::string& key) {
    if (lease_ != 0 && key == this->key()) {
      CheckItsTime("has ended");
      lease_ = 0;
    }
  }

 private:
  std::uint64_t now() const { return owner_.cluster_.now(); }
  std::string key() const { return kLeased + std::to_string(lease_); }

  void CheckItsTime(const std::string& what) const {
    if (now() < held_until_) {
      owner_.setup_.violation("lease " + std::to_string(lease_) + " " + what + " " +
                              std::to_string(held_until_ - now()) + " steps before its time");
    }
  }

  void Grant() {
    lease_ = ++owner_.values_;
    seconds_ = 1 + owner_.random_.Below(2);
    has_key_ = false;
    is_leaving_ = false;
    held_until_ = 0;
    Ask(etcd::Grant{.lease = lease_, .seconds = seconds_}, [this](const Outcome& outcome) {
      if (IsAuthChanged(outcome)) {
        lease_ = 0;
      } else {
        ExtendExpectedLifetime();
      }
    });
  }
  // If the put fails, the lease may have expired, so the holder stops tracking it.
  void PutKey() {
    const std::string name = key();
    etcd::Txn txn;
    txn.success.push_back({etcd::Put{.key = name, .value = "held", .lease = lease_}});
    Ask(txn, [this](const Outcome& outcome) {
      if (IsAuthChanged(outcome)) {
        return;
      }
      const etcd::TxnResult result = etcd::DecodeResult(outcome.details).value();
      has_key_ = result.error == etcd::TxnError::kNone;
      if (!has_key_) {
        CheckItsTime("was gone");
        lease_ = 0;
      }
    });
  }
  void Renew() {
    Ask(etcd::AskLease{.lease = lease_, .renews = true}, [this](const Outcome& outcome) {
      if (etcd::DecodeLeaseAnswer(outcome.details).value().exists) {
        ExtendExpectedLifetime();
      } else {
        CheckItsTime("was gone");
        lease_ = 0;
      }
    });
  }
  // The command was rejected because the node's auth revision was stale.
  static bool IsAuthChanged(const Outcome& outcome) {
    return etcd::DecodeResult(outcome.details).value().error == etcd::TxnError::kAuthChanged;
  }
  void ExtendExpectedLifetime() {
    held_until_ = std::max(held_until_, asked_at_ + seconds_ * kStepsPerSecond);
  }

  void Ask(const etcd::Command& command, std::function<void(const Outcome&)> take) {
    asked_at_ = now();
    is_waiting_ = owner_.Send(command, [self = shared_from_this(), lease = lease_,
                                        take = std::move(take)](const CommandReply& reply) {
      self->is_waiting_ = false;
      if (self->lease_ != lease) {
        return;
      }
      if (reply.status == CommandStatus::kDone) {
        take(reply.outcome);
      } else if (!self->has_key_) {
        self->lease_ = 0;
      }
    });
    if (!is_waiting_ && !has_key_) {
      lease_ = 0;
    }
  }

  EtcdClients& owner_;
  bool is_waiting_ = false;
  std::uint64_t lease_ = 0;  // 0: none.
  std::uint64_t seconds_ = 0;
  bool has_key_ = false;
  bool is_leaving_ = false;  // It has stopped renewing.
  std::uint64_t asked_at_ = 0;
  std::uint64_t held_until_ = 0;
};

EtcdClients::EtcdClients(TestCluster& cluster, EtcdClientsSetup setup)
    : cluster_(cluster),
      setup_(std::move(setup)),
      random_(setup_.seed),
      delivered_(setup_.violation),
      watchers_(cluster, delivered_,
                {.seed = random_.Next(),
                 .violation = setup_.violation,
                 .on_event = [this](const DeliveredEvents::Event& event, LogIndex applied) {
                   NoteEvent(event, applied);
                 }}) {
  for (int i = 0; i < kWriters; ++i) {
    writers_.push_back(std::make_shared<Writer>(*this));
  }
  for (int i = 0; i < kHolders; ++i) {
    holders_.push_back(std::make_shared<LeaseHolder>(*this));
  }
}

void EtcdClients::NoteEvent(const DeliveredEvents::Event& event, LogIndex applied) {
  setup_.on_delivered(applied);
  if (event.is_delete) {
    for (const std::shared_ptr<LeaseHolder>& holder : holders_) {
      holder->NoteDeleted(event.key);
    }
  }
}

bool EtcdClients::Send(const etcd::Command& command, Take take) {
  TestReplica& node = cluster_.node(1 + random_.Below(cluster_.size()));
  if (!node.is_up()) {
    return false;
  }
  // The callback keeps these bytes alive for the command.
  const auto bytes = std::make_shared<const std::string>(
      etcd::Encode(command, node.machine().state().etcd.auth_revision));
  auto was_answered = std::make_shared<bool>(false);
  node.replica().Submit({.kind = firn::Command::Kind::kEtcd, .operations = *bytes}, true,
                        [bytes, was_answered, take = std::move(take)](const CommandReply& reply) {
                          *was_answered = true;
                          take(reply);
                        });
  return !*was_answered;
}

void EtcdClients::Step(bool is_ending) {
  watchers_.Step(is_ending);
  if (!is_ending) {
    for (const std::shared_ptr<Writer>& writer : writers_) {
      writer->Step();
    }
  }
  for (const std::shared_ptr<LeaseHolder>& holder : holders_) {
    holder->Step(is_ending);
  }
}

std::string EtcdClients::Unrest(TestReplica& leader) const {
  const auto is_idle = [](const auto& client) { return client->is_idle(); };
  if (!std::ranges::all_of(writers_, is_idle) || !std::ranges::all_of(holders_, is_idle)) {
    return "a client of etcd's API waits for an answer";
  }
  if (!watchers_.HaveHeard(leader.machine().state().etcd.revision)) {
    return "a watcher did not receive the last revisions";
  }
  const bool has_leases = OpenRows(leader.machine().engine(), etcd::LeaseRows())->valid();
  return has_leases ? "a lease does not end" : "";
}

}  // namespace firn::simulation
