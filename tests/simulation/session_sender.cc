// SPDX-License-Identifier: Apache-2.0
#include "simulation/session_sender.h"

#include <utility>

#include "simulation/users.h"

namespace firn::simulation {

constexpr std::uint64_t kSessionOffset = 0x9e37'79b9'7f4a'7c15;

void SessionSender::Send(const Command& command, std::function<void(const Outcome&)> on_done,
                         std::function<std::string_view()> vary) {
  command_ = command;
  if (has_session() && command.kind != Command::Kind::kHold) {
    ++tag_.sequence;
    command_.tag = tag_;
  }
  on_done_ = std::move(on_done);
  vary_ = std::move(vary);
  discarded_.reset();
}

void SessionSender::OpenSession() {
  Send({.kind = Command::Kind::kOpenSession}, [this](const Outcome& outcome) {
    tag_.session = SessionIdOf(command_.tag.sequence, outcome.revision);
  });
}

void SessionSender::Step() {
  if (reply_ == nullptr) {
    if (TestReplica* node = context_.DrawNode(random_)) {
      reply_ = std::make_shared<std::optional<CommandReply>>();
      sent_ = context_.cluster.now();
      if (command_.kind == Command::Kind::kOpenSession) {
        command_.tag.sequence = kSessionOffset;
      }
      if (vary_) {
        command_.operations = vary_();
      }
      command_.author = AuthorAt(*node, "transactions");
      node->replica().Submit(command_, true,
                             [slot = reply_](const CommandReply& reply) { *slot = reply; });
    }
    return;
  }
  if (!reply_->has_value() && context_.cluster.now() - sent_ <= kAnswerStepsMax) {
    return;
  }
  const CommandReply reply = std::exchange(reply_, nullptr)->value_or(CommandReply{});
  if (reply.status == CommandStatus::kRefused) {
    context_.violation("a valid command is refused");
  } else if (command_.kind == Command::Kind::kHold) {
    context_.CountIf(reply.status == CommandStatus::kDone, "holds");
    std::exchange(on_done_, nullptr)({});
  } else if (reply.status == CommandStatus::kDone &&
             reply.outcome.code != Outcome::Code::kAuthChanged) {
    TakeOutcome(reply.outcome);
  }
}

// The check of the history finds a command that was applied twice.
void SessionSender::TakeOutcome(const Outcome& outcome) {
  if (discarded_ && discarded_->code != Outcome::Code::kApplied && discarded_ != outcome) {
    context_.violation("a refused command gets another result when it is sent again");
  }
  if (has_session() && random_.OneIn(8)) {
    ++context_.counts["resent commands"];
    discarded_ = outcome;
  } else {
    context_.on_acknowledged(outcome);
    std::exchange(on_done_, nullptr)(outcome);
  }
}

}  // namespace firn::simulation
