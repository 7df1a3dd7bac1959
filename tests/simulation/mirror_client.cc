// SPDX-License-Identifier: Apache-2.0
#include "simulation/mirror_client.h"

#include <algorithm>
#include <array>
#include <utility>

#include "db/engine_mirror_store.h"
#include "db/open_remote.h"
#include "db/remote/remote_database.h"
#include "simulation/mirror_user.h"
#include "simulation/transaction_client.h"

namespace firn::simulation {
namespace {

constexpr Lane kLaneOfKeeper{.name = "firn-mirror"};
constexpr std::array kLagsMs = {100, 300, 1'000, 3'000};

}  // namespace

MirrorClient::MirrorClient(DatabaseContext& context, MirrorHistory& history, std::uint64_t seed)
    : random_(seed),
      lag_(kLagsMs[random_.Below(kLagsMs.size())]),
      scheduler_(std::make_shared<SteppedScheduler>(random_.Next())),
      store_scheduler_(std::make_shared<SteppedScheduler>(random_.Next())),
      connection_(std::make_shared<SimulatedConnection>(context, random_.Next())) {
  remote::MirrorSetup mirror{
      .lag = lag_,
      .memory_bytes = kMirrorMemoryMin,
      .make_scheduler = [this] { return scheduler_; },
      .make_seed = [this] { return random_.Next(); },
      .make_store = [this](std::size_t bytes) { return OpenMirrorStore(store_scheduler_, bytes); }};
  if (!random_.OneIn(3)) {
    mirror.keys.bounds = {std::string(kTransactionKeys[1]), std::string(kTransactionKeys[5])};
  }
  auto remote = std::make_shared<remote::RemoteDatabase>(remote::RemoteDatabase::Setup{
      .connection = connection_, .clock = {scheduler_, &scheduler_->clock()}, .mirror = mirror});
  keeper_ = remote->mirror_keeper();
  database_ = DatabaseOf(std::move(remote));
  using enum MirrorUser::Role;
  for (const MirrorUser::Role role : {kReader, kAllCalls, kReader, kAllCalls}) {
    users_.push_back(std::make_unique<MirrorUser>(role, database_, *connection_, history,
                                                  history.lags.size(), random_.Next()));
  }
  history.lags.push_back(lag_);
}

// Closing waits for the keeper's task.
MirrorClient::~MirrorClient() { scheduler_->ReleaseLanes(); }

bool MirrorClient::is_idle() const {
  return std::ranges::all_of(users_, &MirrorUser::is_idle) && !connection_->has_commits();
}

// Some trials step the cluster without its clients.
void MirrorClient::PassTime(bool is_paused) {
  scheduler_->HoldLane(kLaneOfKeeper, true);
  scheduler_->Advance(kStep * static_cast<std::int64_t>(context().cluster.now()) -
                      scheduler_->clock().Now());
  scheduler_->HoldLane(kLaneOfKeeper, is_paused);
  if (random_.OneIn(200)) {
    scheduler_->SetWallClockError(std::chrono::minutes(random_.Below(200)) -
                                  std::chrono::minutes(100));
  }
}

// Responses also arrive during a pause, and are handled after it.
void MirrorClient::Step(bool is_ending) {
  const std::uint64_t now = context().cluster.now();
  if (is_ending && is_idle() && !stays_awake_) {
    return;
  }
  if (now >= paused_until_ && !is_ending && random_.OneIn(400)) {
    const auto lag_steps = static_cast<std::uint64_t>(lag_ / kStep);
    paused_until_ = now + lag_steps / 2 + random_.Below(lag_steps + 20);
  }
  const bool is_paused = now < paused_until_ && !is_ending;
  PassTime(is_paused);
  connection_->Step();
  if (is_paused) {
    return;
  }
  for (const auto& user : users_) {
    for (std::uint64_t tasks = random_.Below(3); tasks > 0 && scheduler_->RunOne(); --tasks) {
    }
    user->Step(is_ending);
  }
  store_scheduler_->RunUntilIdle();
  for (const std::uint64_t copies = keeper_->mirror().GetStatus().copies; copies_ < copies;
       ++copies_) {
    ++context().counts["mirrors: copies made again"];
  }
}

std::string MirrorClient::Unrest(TestReplica& node) const {
  const remote::SharedMirrorState state = keeper_->mirror().LatestState();
  if (state == nullptr) {
    const MirrorStatus status = keeper_->GetStatus();
    return "it serves no reads, and is " + std::string(Name(status.state)) +
           (status.error ? ": " + status.error->Describe() : "");
  }
  const StoreView view = node.replica().OpenView();
  return state->point.revision != view.revision() ||
                 UnixTime(state->point.time_ms) != view.wall_time()
             ? "it has another revision or time"
             : "";
}

void MirrorClient::CompareCopy(TestReplica& node) const {
  const ScanBounds& bounds = keeper_->mirror().keys().bounds;
  const StoreView view = node.replica().OpenView();
  SeenRows stored =
      ReadSpan(view, Span::Range(kDefaultKeyspace, bounds.lower, bounds.upper)).value().rows;
  for (auto& [key, row] : stored) {
    row.revision = 0;
  }
  SeenRows copied;
  const auto add = [&copied](const remote::Entry& entry, std::uint64_t) {
    copied[{kDefaultKeyspace, std::string(entry.key)}] = {
        .value = std::string(entry.value),
        .expires = entry.expires_at_ms != 0 ? UnixTime(entry.expires_at_ms) : kNoExpiry};
    return true;
  };
  keeper_->mirror()
      .LatestState()
      ->rows->Scan({}, /*is_reverse=*/false, ReadMode::kValues, add)
      .value();
  ++context().counts[view.ReadDatabase().value().keeps_changes()
                         ? "mirrors: compared with kept changes"
                         : "mirrors: compared with recent changes"];
  if (copied != stored) {
    context().violation("a mirror at rest differs from the store");
  }
}

}  // namespace firn::simulation
