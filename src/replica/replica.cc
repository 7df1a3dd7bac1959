// SPDX-License-Identifier: Apache-2.0
// Ticks missed while the process was paused or starved are not replayed. Otherwise a node would
// wake up and conclude that its leader had been silent.
#include "replica/replica.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/random.h"

namespace firn {

using std::chrono::nanoseconds;
namespace {

// Limit on queued peer messages, which pile up while the node is busy with its disk.
constexpr std::size_t kReceivedBytesMax = std::size_t{32} << 20;

// Maximum batching delay: one or two round trips, which larger batches soon win back. Commands that
// come one at a time are not delayed.
constexpr std::chrono::microseconds kGatherMax{2'000};

bool HasOneMember(const ReplicaState& state) {
  return state.membership.voters.size() == 1 && state.membership.learners.empty() &&
         !state.membership.is_joint();
}

std::vector<MemberStatus> DescribeMembers(const ReplicaState& state,
                                          const std::vector<PeerProgress>& progress) {
  std::vector<MemberStatus> members;
  for (const NodeId id : state.membership.AllMembers()) {
    MemberStatus status;
    status.id = id;
    status.is_learner = !state.membership.HasVoter(id);
    if (const auto member = state.members.find(id); member != state.members.end()) {
      status.member = member->second;
    }
    const auto peer = std::ranges::find(progress, id, &PeerProgress::id);
    if (peer != progress.end()) {
      status.match = peer->match;
      status.is_active = peer->recently_active;
      status.gets_snapshot = peer->pending_snapshot != LogIndex{};
    }
    members.push_back(std::move(status));
  }
  return members;
}

}  // namespace

Result<std::unique_ptr<Replica>> Replica::Start(ReplicaSetup setup) {
  const std::uint64_t quarter = setup.node.engine.memory_budget_bytes / 4;
  setup.driver.waiting_bytes_max = std::max(setup.driver.waiting_bytes_max, quarter);
  FIRN_TRY_ASSIGN(NodeParts parts, OpenNode(setup.node));
  setup.driver.id = parts.identity.node;
  setup.driver.gathers = true;
  std::uint64_t seed = setup.node.environment.seed;
  setup.driver.seed = SplitMix64(seed);
  setup.driver.boot = SplitMix64(seed);
  std::unique_ptr<Replica> replica(new Replica(std::move(setup), std::move(parts)));
  const DriverParts driver{
      .node = replica->parts_,
      .setup = replica->setup_.node,
      .peers = *replica->setup_.peers,
      .scheduler = *replica->setup_.node.environment.scheduler,
      .wake = [own = replica.get()] { own->Wake(); },
      .on_store = [own = replica.get()](const StateMachine& machine) { own->Show(machine); },
  };
  driver.on_store(*replica->parts_.machine);
  FIRN_TRY_ASSIGN(replica->driver_, Driver::Start(replica->setup_.driver, driver));
  replica->Publish(std::nullopt);
  {
    const MutexLock lock(replica->mutex_);
    replica->has_ended_ = false;  // Only now is there a task for the destructor to wait for.
  }
  replica->setup_.node.environment.scheduler->Submit(Lane::kReplica,
                                                     [own = replica.get()] { own->Run(); });
  return replica;
}

Replica::~Replica() {
  MutexLock lock(mutex_);
  stopping_ = true;
  changed_.NotifyAll();
  setup_.node.environment.scheduler->Wait(mutex_, changed_,
                                          [this]() FIRN_REQUIRES(mutex_) { return has_ended_; });
}

// Coalesces wakeups, and notifies after unlocking so that the task does not block on the mutex. The
// caller keeps the replica alive.
void Replica::Wake() {
  bool sleeps = false;
  {
    MutexLock lock(mutex_);
    sleeps = !std::exchange(woken_, true);
  }
  if (sleeps) {
    changed_.NotifyOne();
  }
}

bool Replica::Enqueue(Input input, Kind kind) {
  bool sleeps = false;
  {
    MutexLock lock(mutex_);
    if (stopped_) {
      return false;
    }
    inputs_.push_back(std::move(input));
    sleeps = !IsWaitedFor(kind) && !std::exchange(woken_, true);
  }
  if (sleeps) {
    changed_.NotifyOne();
  }
  return true;
}

// Counts a request toward its batch. Returns true if the wakeup can wait for more.
bool Replica::IsWaitedFor(Kind kind) {
  std::size_t none = 0;
  std::size_t& missing = kind == Kind::kCommand ? missing_.commands
                         : kind == Kind::kRead  ? missing_.reads
                                                : none;
  missing -= missing > 0 ? 1 : 0;
  return missing > 0;
}

void Replica::Submit(const Command& command, bool may_forward,
                     const std::function<void(const CommandReply&)>& reply) {
  const auto input = [command, may_forward, reply](Driver& driver) {
    driver.Submit(command, may_forward, reply);
  };
  if (!Enqueue(input, Kind::kCommand)) {
    reply({.status = CommandStatus::kStopped, .outcome = {}});
  }
}

void Replica::Read(const std::function<void(CommandStatus)>& reply) {
  if (is_sole_member_) {
    reply(CommandStatus::kDone);
  } else if (!Enqueue([reply](Driver& driver) { driver.Read(reply); }, Kind::kRead)) {
    reply(CommandStatus::kStopped);
  }
}

void Replica::ReadStale(std::uint64_t age_ms_max, const std::function<void(CommandStatus)>& reply) {
  const auto input = [this, age_ms_max, reply](Driver& driver) {
    if (age_ms_max == 0 && catch_up_ != CatchUp::kDone) {
      ReadWhileCatchingUp(reply);
    } else {
      driver.ReadStale(age_ms_max, reply);
    }
  };
  if (!Enqueue(input)) {
    reply(CommandStatus::kStopped);
  }
}

// Without a quorum a stale read is the only way to get at a member's data, so it has to work.
void Replica::ReadWhileCatchingUp(const std::function<void(CommandStatus)>& reply) {
  const auto is_stranded = [this] {
    return driver_->state().leader == NodeId{} && driver_->applied() != LogIndex{};
  };
  if (has_awaited_leader_ && is_stranded()) {
    return reply(CommandStatus::kDone);
  }
  driver_->Read([this, is_stranded, reply](CommandStatus status) {
    if (status == CommandStatus::kUnknown) {
      has_awaited_leader_ = true;
      status = is_stranded() ? CommandStatus::kDone : CommandStatus::kTooStale;
    }
    reply(status);
  });
}

// The first quorum read proves that the member has caught up. It waits for an entry of the current
// term, because a new leader answers no reads before that. A full disk may never get that entry.
void Replica::CheckCatchUp() {
  const RaftState& raft = driver_->state();
  if (catch_up_ != CatchUp::kBehind || raft.leader == NodeId{} ||
      (driver_->replica_state().term != raft.hard.term && !driver_->needs_space())) {
    return;
  }
  catch_up_ = CatchUp::kConfirming;
  driver_->Read([this](CommandStatus status) {
    catch_up_ = status == CommandStatus::kDone ? CatchUp::kDone : CatchUp::kBehind;
  });
  Wake();
}

void Replica::ChangeMembership(const MembershipRequest& request,
                               const std::function<void(const MembershipReply&)>& reply) {
  const auto published = [this, reply](const MembershipReply& given) {
    if (given.status == CommandStatus::kDone) {
      is_members_due_ = true;
      Publish(std::nullopt);
    }
    reply(given);
  };
  if (!Enqueue(
          [request, published](Driver& driver) { driver.ChangeMembership(request, published); })) {
    reply({.status = CommandStatus::kStopped, .node = request.node, .reason = {}});
  }
}

void Replica::TransferLeadership(NodeId to) {
  Enqueue([to](Driver& driver) { driver.TransferLeadership(to); });
}

void Replica::Receive(NodeId from, PeerMessageKind kind, std::string bytes) {
  {
    MutexLock lock(mutex_);
    if (received_bytes_ > kReceivedBytesMax) {
      return;
    }
    received_bytes_ += bytes.size();
  }
  Enqueue([from, kind, bytes = std::move(bytes)](Driver& driver) {
    driver.Receive(from, kind, bytes);
  });
}

void Replica::PeerUnreachable(NodeId peer) {
  Enqueue([peer](Driver& driver) { driver.PeerUnreachable(peer); });
}

void Replica::GiveUpWaiting() {
  Enqueue([](Driver& driver) { driver.GiveUpWaiting(); });
}

void Replica::Show(const StateMachine& machine) {
  {
    MutexLock lock(mutex_);
    engine_ = machine.shared_engine();
    etcd_ = machine.state().etcd;
    is_auth_enabled_ = etcd_.auth_enabled;
    cluster_level_ = machine.cluster_level();
    if (membership_ != machine.state().membership) {  // Before any read that follows the change.
      membership_ = machine.state().membership;
      status_.members = DescribeMembers(
          machine.state(), driver_ ? driver_->progress() : std::vector<PeerProgress>());
    }
    is_sole_member_ = is_sole_member_ && HasOneMember(machine.state());
  }
  if (setup_.on_etcd) {
    setup_.on_etcd();
  }
}

EtcdNow Replica::etcd() const {
  MutexLock lock(mutex_);
  return {.engine = engine_,
          .state = etcd_,
          .term = status_.raft.hard.term,
          .leader = status_.raft.leader};
}

std::shared_ptr<Engine> Replica::engine() const {
  MutexLock lock(mutex_);
  return engine_;
}

ReplicaStatus Replica::Status() const {
  MutexLock lock(mutex_);
  return status_;
}

// The member list rarely changes, so it is copied only on a tick and before replying to a
// membership change.
void Replica::Publish(std::optional<Error> failure) {
  const ReplicaState& state = driver_->replica_state();
  MutexLock lock(mutex_);
  status_.raft = driver_->state();
  status_.applied = state.index;
  status_.durable = driver_->durable_last();
  status_.waiting_bytes = driver_->waiting_bytes();
  status_.write_overdue_ticks = driver_->write_overdue_ticks();
  status_.needs_space = driver_->needs_space();
  status_.checksum = state.checksum;
  status_.is_catching_up = catch_up_ != CatchUp::kDone;
  is_sole_member_ =
      !status_.is_catching_up && !failure && driver_->is_leader() && HasOneMember(state);
  status_.failure = std::move(failure);
  if (is_members_due_) {
    is_members_due_ = false;
    status_.members = DescribeMembers(state, driver_->progress());
  }
}

void Replica::Run() {
  Result<void> ran = RunUntilStopped();
  Publish(ran ? std::nullopt : std::optional(ran.error()));
  End();
  if (ran) {
    ran = CloseNode(setup_.node, parts_);
  }
  if (!ran && setup_.on_failure) {
    setup_.on_failure(ran.error());
  }
  MutexLock lock(mutex_);
  has_ended_ = true;
  changed_.NotifyAll();
}

// Late inputs still go to the driver, whose destructor replies to them.
void Replica::End() {
  std::vector<Input> late;
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    is_sole_member_ = false;
    late = std::exchange(inputs_, {});
  }
  for (const Input& input : late) {
    input(*driver_);
  }
  driver_.reset();
}

Result<void> Replica::RunUntilStopped() {
  const Clock& clock = setup_.node.environment.scheduler->clock();
  reported_until_ = clock.Now();
  nanoseconds tick_due = reported_until_ + setup_.tick;
  std::vector<Input> inputs;
  nanoseconds gathered_due = nanoseconds::max();
  while (Await(std::min(tick_due, gathered_due), inputs)) {
    for (const Input& input : inputs) {
      input(*driver_);
    }
    inputs.clear();
    FIRN_TRY(TickWhenDue(tick_due));
    if (gathered_due <= clock.Now()) {
      driver_->StopBatching();
    }
    FIRN_TRY(driver_->Turn());
    CheckCatchUp();
    Publish(std::nullopt);
    if (!driver_->missing().any()) {
      gathered_due = nanoseconds::max();
    } else if (gathered_due == nanoseconds::max()) {
      gathered_due = clock.Now() + kGatherMax;
    }
  }
  return {};
}

bool Replica::Await(nanoseconds due, std::vector<Input>& inputs) {
  Scheduler& scheduler = *setup_.node.environment.scheduler;
  MutexLock lock(mutex_);
  missing_ = inputs_.empty() ? driver_->missing() : Driver::Missing();
  const nanoseconds limit = std::max(due - scheduler.clock().Now(), nanoseconds(0));
  scheduler.WaitFor(mutex_, changed_, limit,
                    [this]() FIRN_REQUIRES(mutex_) { return stopping_ || woken_; });
  if (stopping_) {
    return false;
  }
  woken_ = false;
  missing_ = {};
  std::swap(inputs, inputs_);
  received_bytes_ = 0;
  return true;
}

Result<void> Replica::TickWhenDue(nanoseconds& tick_due) {
  const nanoseconds now = setup_.node.environment.scheduler->clock().Now();
  if (now < tick_due) {
    return {};
  }
  const auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(now - reported_until_);
  reported_until_ += elapsed;
  FIRN_TRY(driver_->Tick(static_cast<std::uint64_t>(elapsed.count())));
  is_members_due_ = true;
  tick_due = std::max(tick_due + setup_.tick, now);
  return {};
}

}  // namespace firn
