// SPDX-License-Identifier: Apache-2.0
// Ticks missed while the process was paused or starved are not replayed. Otherwise a node would
// wake up and conclude that its leader had been silent.
#include "replica/replica.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "env/deferral_scope.h"
#include "etcd/watch_hub.h"
#include "limits/limit.h"
#include "replica/backup/backup_source.h"
#include "replica/driver.h"
#include "replica/node/node_opener.h"
#include "replica/published_store.h"
#include "replica/replica_setup.h"
#include "replica/request_inbox.h"
#include "replica/state/store_view.h"
#include "replica/turn_arbiter.h"
#include "replica/types/lanes.h"

namespace firn {

using std::chrono::nanoseconds;
namespace {

// Limit on queued peer messages, which pile up while the node is busy with its disk.
constexpr std::size_t kReceivedBytesMax = std::size_t{32} << 20;

// A turn copies entries several times. Above this size, a guest's other work would notice.
constexpr std::size_t kGuestBytesMax = std::size_t{1} << 20;

void RequestTurn(TurnArbiter& arbiter, std::uint64_t input_bytes) {
  input_bytes > kGuestBytesMax ? arbiter.CallTask() : arbiter.Request();
}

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
  FIRN_TRY_ASSIGN(std::unique_ptr<Replica> replica, Open(std::move(setup)));
  replica->has_task_ = true;
  replica->AdmitGuests();
  replica->setup_->node.environment.scheduler->Submit(kReplicaLane,
                                                      [self = replica.get()] { self->Run(); });
  return replica;
}

Result<std::unique_ptr<Replica>> Replica::Open(ReplicaSetup setup) {
  const std::uint64_t quarter = setup.node.engine.memory_budget_bytes / 4;
  setup.driver.waiting_bytes_max = std::max(setup.driver.waiting_bytes_max, quarter);
  FIRN_TRY_ASSIGN(NodeParts parts, OpenNode(setup.node));
  setup.driver.id = parts.identity.node;
  std::uint64_t seed = setup.node.environment.seed;
  setup.driver.seed = SplitMix64(seed);
  setup.driver.boot = SplitMix64(seed);
  std::unique_ptr<Replica> replica(new Replica(std::move(setup), std::move(parts)));
  const ReplicaSetup& own = *replica->setup_;
  replica->OnStoreChanged(*replica->parts_->machine);
  FIRN_TRY_ASSIGN(replica->driver_,
                  Driver::Start({own.driver, own.node, *own.peers, *replica}, *replica->parts_));
  replica->lease_gate_ = replica->driver_->lease_gate();
  replica->Publish(std::nullopt);
  const nanoseconds now = own.node.environment.scheduler->clock().Now();
  replica->reported_until_ = now;
  // A single node elects itself at its first tick.
  replica->tick_due_ = HasOneMember(replica->driver_->replica_state()) ? now : now + own.tick;
  return replica;
}

Replica::Replica(ReplicaSetup setup, NodeParts parts)
    : setup_(std::make_unique<const ReplicaSetup>(std::move(setup))),
      parts_(std::make_unique<NodeParts>(std::move(parts))),
      store_(std::make_unique<PublishedStore>()) {
  const auto turn = [this](TurnArbiter::Runner runner) -> TurnArbiter::Next {
    last_turn_ = Turn(runner == TurnArbiter::Runner::kTask);
    if (!last_turn_) {
      arbiter_->Close();
    }
    return {.deadline = std::min(tick_due_, driver_->deadline()),
            .admits_guests = MayAdmitGuests()};
  };
  arbiter_ = std::make_shared<TurnArbiter>(*setup_->node.environment.scheduler, turn);
  requests_ = std::make_shared<RequestInbox>(
      [arbiter = arbiter_](std::uint64_t bytes) { RequestTurn(*arbiter, bytes); });
}

// NOLINTNEXTLINE(bugprone-exception-escape): the std::get in Dispatch cannot fail.
Replica::~Replica() { Stop(); }

const Identity& Replica::identity() const { return parts_->identity; }

const std::string& Replica::notice() const { return parts_->notice; }

void Replica::Stop() {
  arbiter_->Close();
  if (!has_task_) {
    if (driver_ != nullptr) {
      Finish();
    }
    return;
  }
  MutexLock lock(mutex_);
  setup_->node.environment.scheduler->Wait(mutex_, changed_,
                                           [this]() FIRN_REQUIRES(mutex_) { return has_ended_; });
}

void Replica::Wake() { arbiter_->Request(); }

bool Replica::Enqueue(Input input, std::size_t bytes) {
  {
    MutexLock lock(mutex_);
    if (stopped_) {
      return false;
    }
    inputs_.push_back(std::move(input));
  }
  RequestTurn(*arbiter_, bytes);
  return true;
}

void Replica::EnqueueRead(const ReadCallback& reply, std::optional<std::uint64_t> age_ms_max) {
  if (!requests_->Add(RequestInbox::Read{reply, age_ms_max})) {
    reply(CommandStatus::kStopped);
  }
}

void Replica::Dispatch() {
  {
    MutexLock lock(mutex_);
    received_bytes_ = 0;
    std::swap(dispatching_, inputs_);
    for (const NodeId peer : progressed_links_) {
      driver_->LinkProgressed(peer);
    }
    progressed_links_.clear();
  }
  for (Input& input : dispatching_) {
    if (const auto* message = std::get_if<PeerInput>(&input)) {
      driver_->Receive(message->from, message->kind, message->bytes);
    } else {
      std::get<Task>(input)();
    }
  }
  dispatching_.clear();
  DispatchRequests();
}

void Replica::DispatchRequests() {
  for (RequestInbox::Request& request : requests_->Take()) {
    if (const auto* write = std::get_if<RequestInbox::Write>(&request)) {
      const auto route = write->may_forward ? Driver::Route::kForwardable : Driver::Route::kLocal;
      driver_->Submit(write->command, route, *write->waiter);
    } else {
      auto& read = std::get<RequestInbox::Read>(request);
      DispatchRead(std::exchange(read.reply, nullptr), read.age_ms_max);
    }
  }
}

void Replica::DispatchRead(ReadCallback reply, std::optional<std::uint64_t> age_ms_max) {
  if (!age_ms_max) {
    driver_->Read(std::move(reply));
  } else if (*age_ms_max == 0 && catch_up_ != CatchUp::kDone) {
    ReadWhileCatchingUp(reply);
  } else {
    driver_->ReadStale(*age_ms_max, reply);
  }
}

void Replica::Submit(const Command& command, bool may_forward, CommandWaiter& waiter) {
  if (!requests_->Add(RequestInbox::Write{command, may_forward, &waiter})) {
    waiter.OnReply({.status = CommandStatus::kStopped});
  }
}

void Replica::Read(const ReadCallback& reply) {
  if (is_sole_member_ || lease_gate_->AdmitRead()) {
    reply(CommandStatus::kDone);
  } else {
    EnqueueRead(reply, std::nullopt);
  }
}

void Replica::ReadStale(std::uint64_t age_ms_max, const ReadCallback& reply) {
  EnqueueRead(reply, age_ms_max);
}

// Without a quorum a stale read is the only way to get at a member's data, so it has to work.
void Replica::ReadWhileCatchingUp(const ReadCallback& reply) {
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
  if (catch_up_ == CatchUp::kConfirming) {  // A refusal comes at once.
    Wake();
  }
}

std::chrono::milliseconds Replica::ClusterNow() const { return TimeAt(clock_offset_); }
std::chrono::milliseconds Replica::ClusterNowMax() const { return TimeAt(clock_offset_max_); }
std::chrono::milliseconds Replica::WallOffset() const { return store_->wall_offset(); }

std::chrono::milliseconds Replica::TimeAt(std::chrono::microseconds offset) const {
  const nanoseconds uptime = setup_->node.environment.scheduler->clock().SinceBoot();
  return std::chrono::floor<UnixTime>(std::chrono::floor<std::chrono::microseconds>(uptime) +
                                      offset);
}

StoreView Replica::OpenView() const { return store_->OpenView(ClusterNow(), ClusterNowMax()); }

// A leader with a full disk commits no mark, but no write that could contradict the read either.
void Replica::Refresh(const StoreView& view, ViewUse use,
                      const std::function<void(CommandStatus, const StoreView&)>& reply) {
  if (use == ViewUse::kStaleRead) {
    view.CatchUpWithClock();
    return reply(CommandStatus::kDone, view);
  }
  const auto finish = [this, view, use, reply](CommandStatus status) {
    if (status == CommandStatus::kFull) {
      return Refresh(view, ViewUse::kStaleRead, reply);
    }
    if (status == CommandStatus::kDone && use == ViewUse::kFirstRead) {
      return reply(status, store_->OpenView());
    }
    if (status == CommandStatus::kDone) {
      view.CatchUpWithLog();
    }
    reply(status, view);
  };
  if (!Enqueue(Task([this, finish] { driver_->AdvanceTime(finish); }))) {
    reply(CommandStatus::kStopped, view);
  }
}

void Replica::AwaitWrite(std::uint64_t revision, const std::function<void()>& wake) {
  const Task await = [this, revision, wake] {
    driver_->NoteReader();
    write_waiters_.emplace(revision, wake);
  };
  if (!Enqueue(await)) {
    wake();
  }
}

void Replica::WakeWriteWaiters(std::uint64_t latest) {
  while (!write_waiters_.empty() &&
         (write_waiters_.begin()->first < latest || latest == UINT64_MAX)) {
    write_waiters_.extract(write_waiters_.begin()).mapped()();
  }
}

void Replica::RetryLater(std::function<void()> retry) {
  {
    MutexLock lock(mutex_);
    if (!stopped_) {
      return retries_.push_back(std::move(retry));
    }
  }
  retry();
}

void Replica::RunRetries() {
  std::vector<Task> retries;
  {
    MutexLock lock(mutex_);
    std::swap(retries, retries_);
  }
  for (const Task& retry : retries) {
    retry();
  }
  WakeWriteWaiters(UINT64_MAX);
}

void Replica::ChangeMembership(const MembershipRequest& request,
                               const std::function<void(const MembershipReply&)>& reply) {
  const auto published = [this, reply](const MembershipReply& given) {
    if (given.status == CommandStatus::kDone) {
      Publish(std::nullopt);
    }
    reply(given);
  };
  if (!Enqueue([this, request, published] { driver_->ChangeMembership(request, published); })) {
    reply({.status = CommandStatus::kStopped, .node = request.node});
  }
}

void Replica::TransferLeadership(NodeId to) {
  Enqueue([this, to] { driver_->TransferLeadership(to); });
}

void Replica::AllowNewestLevel() {
  Enqueue([this] { driver_->AllowNewestLevel(); });
}

void Replica::Receive(NodeId from, PeerMessageKind kind, std::string bytes) {
  {
    MutexLock lock(mutex_);
    if (received_bytes_ > kReceivedBytesMax) {
      return NoteLimitReached(Limit::kPeerReceiveQueue);
    }
    received_bytes_ += bytes.size();
  }
  const std::size_t size = bytes.size();
  Enqueue(PeerInput{from, kind, std::move(bytes)}, size);
}

void Replica::MessagesLost(NodeId peer) {
  Enqueue([this, peer] { driver_->MessagesLost(peer); });
}

void Replica::PeerUnreachable(NodeId peer) {
  Enqueue([this, peer] { driver_->PeerUnreachable(peer); });
}

// This is frequent and can wait for the next tick, so it does not wake the task.
void Replica::LinkProgressed(NodeId peer) {
  MutexLock lock(mutex_);
  if (std::ranges::count(progressed_links_, peer) == 0) {
    progressed_links_.push_back(peer);
  }
}

void Replica::GiveUpWaiting() {
  Enqueue([this] {
    DispatchRequests();  // They may be older than this call.
    driver_->GiveUpWaiting();
  });
}

void Replica::OnStoreChanged(const StateMachine& machine) {
  store_->SetStore(machine);
  MutexLock lock(hub_mutex_);
  if (hub_ != nullptr) {
    hub_->NoteRevision();
  }
}

void Replica::OnMembersChanged(const ReplicaState& state) {
  MutexLock lock(mutex_);
  status_.members = DescribeMembers(state, driver_->progress());
  is_sole_member_ = is_sole_member_ && HasOneMember(state);
}

void Replica::SetWatchHub(etcd::WatchHub* hub) {
  MutexLock lock(hub_mutex_);
  hub_ = hub;
}

EtcdNow Replica::etcd() const { return store_->etcd(); }
std::shared_ptr<Engine> Replica::engine() const { return store_->engine(); }
bool Replica::is_auth_enabled() const { return store_->is_auth_enabled(); }
std::uint64_t Replica::cluster_level() const { return store_->cluster_level(); }
std::uint64_t Replica::origin() const { return store_->OriginOf(identity().cluster); }
std::size_t Replica::keyspace_count() const { return store_->keyspace_count(); }

Result<std::unique_ptr<BackupSource>> Replica::BeginBackup() const {
  const std::shared_ptr<Engine> store = engine();
  // A slow backup must not keep a replaced store open.
  const auto on_damage = [weak = std::weak_ptr(store)](TableNumber table, const Error& error) {
    if (const std::shared_ptr<Engine> live = weak.lock()) {
      live->for_replica().NoteDamagedTable(table, error);
    }
  };
  return BackupSource::Begin(*store, setup_->node.directory, identity().cluster, on_damage);
}

ReplicaStatus Replica::Status() const {
  MutexLock lock(mutex_);
  return status_;
}

// The members and their progress are copied only on a tick.
void Replica::Publish(std::optional<Error> failure) {
  const ReplicaState& state = driver_->replica_state();
  MutexLock lock(mutex_);
  const RaftState before = std::exchange(status_.raft, driver_->state());
  if (status_.raft.hard.term != before.hard.term || status_.raft.leader != before.leader) {
    store_->SetLeader(status_.raft.hard.term, status_.raft.leader);
  }
  status_.applied = state.index;
  status_.durable = driver_->durable_last();
  status_.waiting_bytes = driver_->waiting_bytes();
  status_.write_overdue_ticks = driver_->write_overdue_ticks();
  status_.needs_space = driver_->needs_space();
  status_.checksum = state.checksum;
  const Fitness fitness = driver_->fitness();
  status_.is_stale = fitness.stale_reason != StaleReason::kNone;
  status_.is_apply_stuck = fitness.is_apply_stuck;
  status_.write_obstacle = fitness.write_obstacle;
  status_.is_unfit = fitness.refusal != RefusalReason::kNone;
  const std::optional<Error>& damage = driver_->store_damage();
  status_.store_damage = damage ? std::string_view(damage->context) : "";
  status_.behind_for = driver_->behind_for();
  status_.awaits_cold_row = driver_->awaits_cold_row();
  status_.store_repairs = driver_->store_repairs();
  status_.clock = driver_->cluster_clock().status();
  clock_offset_.store(driver_->cluster_clock().offset(), std::memory_order_relaxed);
  status_.holds = driver_->hold_status();
  clock_offset_max_.store(driver_->cluster_clock().offset_max(), std::memory_order_relaxed);
  status_.doubts = driver_->doubts();
  status_.doubt = driver_->doubt() != nullptr ? std::string_view(*driver_->doubt()) : "";
  // A damaged store serves until its replacement is ready. An intact one is replaced because the
  // log cannot advance it.
  const bool awaits_snapshot =
      driver_->is_fetching() &&
      (status_.is_stale || (!damage && state.index < driver_->raft().known_commit()));
  status_.is_catching_up = catch_up_ != CatchUp::kDone || awaits_snapshot;
  is_sole_member_ =
      !status_.is_catching_up && !failure && driver_->is_leader() && HasOneMember(state);
  status_.failure = std::move(failure);
  if (are_members_stale_) {
    are_members_stale_ = false;
    status_.members = DescribeMembers(state, driver_->progress());
  }
}

void Replica::Run() {
  while (arbiter_->Await()) {
    arbiter_->RunIfDue();
  }
  Finish();
}

Result<bool> Replica::Poll() {
  const bool has_run = arbiter_->RunIfDue();
  FIRN_TRY(last_turn_);
  return has_run;
}

void Replica::Finish() {
  Result<void> ran = last_turn_;
  Publish(ran ? std::nullopt : std::optional(ran.error()));
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    is_sole_member_ = false;
  }
  requests_->Close();
  Dispatch();  // The driver's destructor replies to late requests.
  driver_.reset();
  RunRetries();
  if (ran) {
    ran = CloseNode(setup_->node, *parts_);
  }
  if (!ran && setup_->on_failure) {
    setup_->on_failure(ran.error());
  }
  MutexLock lock(mutex_);
  has_ended_ = true;
  changed_.NotifyAll();
}

Result<void> Replica::Turn(bool may_tick) {
  const Clock& clock = setup_->node.environment.scheduler->clock();
  const NodeId leader_before = driver_->state().leader;
  Dispatch();
  const nanoseconds now = clock.Now();
  const bool is_tick = may_tick && now >= tick_due_;
  if (is_tick) {
    const DeferralScope heartbeats;  // They leave before the rest of the turn.
    const auto elapsed = std::chrono::floor<std::chrono::milliseconds>(now - reported_until_);
    reported_until_ += elapsed;
    FIRN_TRY(driver_->Tick(static_cast<std::uint64_t>(elapsed.count())));
    are_members_stale_ = true;
    tick_due_ = std::max(tick_due_ + setup_->tick, now);
  }
  FIRN_TRY(driver_->Turn());
  CheckCatchUp();
  Publish(std::nullopt);
  const NodeId leader = driver_->state().leader;
  if (is_tick || (leader != leader_before && leader != NodeId{})) {
    RunRetries();
  }
  if (!write_waiters_.empty()) {
    WakeWriteWaiters(engine()->LatestSequence().value);
  }
  return {};
}

// A guest may be an event loop, which must not wait for a disk. A short backlog is in the log's
// cache.
bool Replica::MayAdmitGuests() const {
  return admits_guests_ && catch_up_ == CatchUp::kDone && !driver_->may_use_files() &&
         driver_->waiting_bytes() + driver_->unapplied_bytes() <= kGuestBytesMax;
}

}  // namespace firn
