// SPDX-License-Identifier: Apache-2.0
#include "simulation/simulated_connection.h"

#include "simulation/simulated_call.h"
#include "simulation/simulated_feed.h"
#include "simulation/simulated_read.h"
#include "simulation/view_responses.h"

namespace firn::simulation {

class SimulatedConnection::CommitCall final : public SimulatedCall<remote::CommitResponse> {
 public:
  CommitCall(SimulatedConnection& connection, const remote::CommitRequest& request,
             Callback callback)
      : SimulatedCall(connection.link_, std::move(callback)),
        connection_(connection),
        request_(request),
        observer_(std::exchange(connection.next_observer_, nullptr)) {}

 private:
  void Serve() override {
    if (sent_ == nullptr) {
      return Submit();
    }
    if (link().random.OneIn(150)) {
      ++link().context->counts["mirrors: unknown outcomes"];
      sent_->is_abandoned = true;
      link().unsettled_commits += sent_->outcome ? 0 : 1;
      End(Error{ErrorCode::kUnknownOutcome, "the response is lost"});
    } else if (sent_->outcome && sent_->outcome->code == Outcome::Code::kApplied) {
      End(remote::CommitResponse{.revision = sent_->outcome->revision});
    } else if (sent_->outcome) {
      const bool conflicts = sent_->outcome->code == Outcome::Code::kConditionFailed;
      End(Error{conflicts ? ErrorCode::kConflict : ErrorCode::kUnavailable,
                "the commit is refused"});
    }
  }

  void Submit() {
    DatabaseContext& context = *link().context;
    if (link().random.OneIn(50)) {
      return End(Error{ErrorCode::kUnavailable, "no member answers"});
    }
    if (const TestReplica* const node = context.DrawNode(link().random)) {
      const CommitCommand commit = CommandFor(request_, link().ClusterIdOf(*node), context.history);
      sent_ = std::make_shared<SentCommit>(
          SentCommit{context.history.Intern(Encode(commit)), observer_});
      connection_.commits_.push_back(sent_);
    }
  }

  SimulatedConnection& connection_;
  const remote::CommitRequest& request_;
  const CommitObserver observer_;
  std::shared_ptr<SentCommit> sent_;
};

SimulatedConnection::SimulatedConnection(DatabaseContext& context, std::uint64_t seed)
    : link_{&context, Random(seed)},
      sender_(std::make_unique<SessionSender>(context, link_.random.Next())) {}

void SimulatedConnection::Step() {
  for (auto user = link_.users.begin(); user != link_.users.end();) {
    const std::uint64_t id = user->first;
    user->second->Step();
    user = link_.users.upper_bound(id);
  }
  if (!has_commits()) {
    return;
  }
  if (sender_->is_idle() && !sender_->has_session()) {
    sender_->OpenSession();
  } else if (sender_->is_idle()) {
    sender_->Send({.kind = Command::Kind::kCommit, .operations = commits_.front()->encoded},
                  std::bind_front(&SimulatedConnection::TakeOutcome, this));
  }
  sender_->Step();
}

void SimulatedConnection::TakeOutcome(const Outcome& outcome) {
  SentCommit& commit = *commits_.front();
  commit.outcome = outcome;
  commit.observer(outcome);
  link_.unsettled_commits -= commit.is_abandoned ? 1 : 0;
  commits_.pop_front();
}

void SimulatedConnection::Disconnect(const TestReplica& node) {
  for (const auto& [id, user] : link_.users) {
    user->Disconnect(node);
  }
}

void SimulatedConnection::MoveTo(DatabaseContext& restored) {
  FIRN_CHECK(!has_commits());
  for (const TestReplica* node : link_.context->cluster.hosts()) {
    Disconnect(*node);
  }
  link_.context = &restored;
  ++link_.restores;
  sender_ = std::make_unique<SessionSender>(restored, link_.random.Next());
}

Result<std::unique_ptr<remote::PendingRead>> SimulatedConnection::StartRead(
    const remote::ReadRequest& request, remote::PendingRead::Callback callback) {
  return StartSimulatedRead(link_, request, std::move(callback));
}

Result<std::unique_ptr<remote::PendingCommit>> SimulatedConnection::StartCommit(
    const remote::CommitRequest& request, remote::PendingCommit::Callback callback) {
  return std::unique_ptr<remote::PendingCommit>(
      std::make_unique<CommitCall>(*this, request, std::move(callback)));
}

Result<std::unique_ptr<remote::ChangeFeed>> SimulatedConnection::Follow(
    const remote::ChangePosition& after, std::function<void()> wake) {
  return StartSimulatedFeed(link_, after, std::move(wake));
}

Error SimulatedConnection::Blocks() const {
  link_.context->violation("a client with a mirror makes a call that blocks");
  return {ErrorCode::kUnsupported, "the call would block"};
}

}  // namespace firn::simulation
