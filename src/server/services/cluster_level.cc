// SPDX-License-Identifier: Apache-2.0
#include "server/services/cluster_level.h"

#include <memory>
#include <optional>
#include <utility>

#include "rpc/support/log.h"

namespace firn::server {
namespace {

constexpr std::chrono::seconds kAskAgain{5};
// Timeout for the leader's reply: about two elections.
constexpr std::chrono::seconds kPatience{3};
constexpr std::chrono::milliseconds kLookInterval{50};

constexpr const char* kNoLeader = "no leader has answered in time";

// A request to the replica. The reply may arrive after the waiter has given up.
struct Request {
  void Answer(CommandStatus given) {
    {
      MutexLock lock(mutex);
      status = given;
    }
    answered.NotifyAll();
  }
  // Returns kUnknown on timeout or shutdown.
  CommandStatus Await(Scheduler& scheduler, const std::function<bool()>& is_stopping) {
    const std::chrono::nanoseconds limit = scheduler.clock().Now() + kPatience;
    MutexLock lock(mutex);
    while (!scheduler.WaitFor(mutex, answered, kLookInterval,
                              [this]() FIRN_REQUIRES(mutex) { return status.has_value(); })) {
      if (is_stopping() || scheduler.clock().Now() >= limit) {
        return CommandStatus::kUnknown;
      }
    }
    return *status;
  }

  const std::string operations = EncodeClusterLevel(kClusterLevel);
  Mutex mutex;
  ConditionVariable answered;
  std::optional<CommandStatus> status FIRN_GUARDED_BY(mutex);
};

}  // namespace

bool ClusterLevel::RaiseFor(Trigger trigger) {
  if (is_raised()) {
    return true;
  }
  const Clock& clock = setup_.clock;
  {
    MutexLock lock(mutex_);
    if (is_busy_ || clock.Now() < ask_again_at_[trigger]) {
      return false;
    }
    is_busy_ = true;
  }
  const std::string obstacle = TryToRaise();
  bool is_news = false;
  {
    MutexLock lock(mutex_);
    is_busy_ = false;
    ask_again_at_[trigger] = obstacle.empty() ? clock.Now() : clock.Now() + kAskAgain;
    is_news = std::exchange(obstacle_, obstacle) != obstacle;
  }
  if (obstacle.empty()) {
    Log(LogLevel::kInfo, "every member supports writes that carry their users, and large deletes");
  } else if (is_news) {
    Log(LogLevel::kInfo, "writes do not carry their users yet, and large deletes are refused",
        {{"why", obstacle},
         {"advice", "upgrade every member, and start or remove those that are down"}});
  }
  return obstacle.empty();
}

void ClusterLevel::Tend() {
  if (is_raised()) {
    return;
  }
  const EtcdNow now = setup_.replica.etcd();
  if ((setup_.serves_etcd || now.state != etcd::StoreState{}) &&
      now.leader == setup_.replica.identity().node) {
    setup_.workers.Post([this] { RaiseFor(Trigger::kTimer); });
  }
}

std::string ClusterLevel::TryToRaise() {
  if (!CatchUp()) {
    return kNoLeader;
  }
  if (is_raised()) {
    return "";
  }
  if (std::string member = WhoLacksIt(); !member.empty()) {
    return member;
  }
  return WriteRow() && CatchUp() && is_raised() ? "" : kNoLeader;
}

std::string ClusterLevel::WhoLacksIt() const {
  for (const MemberStatus& member : setup_.replica.Status().members) {
    if (member.id == setup_.replica.identity().node) {
      continue;
    }
    const Result<std::uint64_t> supported = setup_.ask(member);
    if (!supported || *supported < kClusterLevel) {
      return "member " + std::to_string(member.id.value) +
             (supported ? " runs an older release"
                        : " does not answer: " + supported.error().context);
    }
  }
  return "";
}

bool ClusterLevel::WriteRow() {
  const auto request = std::make_shared<Request>();
  const Command command{.condition = {.kind = Condition::Kind::kAbsent, .key = kClusterLevelKey},
                        .operations = request->operations};
  setup_.replica.Submit(command, true,
                        [request](const CommandReply& reply) { request->Answer(reply.status); });
  return request->Await(setup_.scheduler, setup_.is_stopping) == CommandStatus::kDone;
}

bool ClusterLevel::CatchUp() {
  const auto request = std::make_shared<Request>();
  setup_.replica.Read([request](CommandStatus status) { request->Answer(status); });
  return request->Await(setup_.scheduler, setup_.is_stopping) == CommandStatus::kDone;
}

}  // namespace firn::server
