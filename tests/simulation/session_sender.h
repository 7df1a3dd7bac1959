// SPDX-License-Identifier: Apache-2.0
// Sends one command at a time to random members, again and again under its session, until it knows
// the outcome. It discards some answers, as if they had been lost.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/random.h"
#include "simulation/database_context.h"

namespace firn::simulation {

inline constexpr std::uint64_t kAnswerStepsMax = 80;

class SessionSender {
 public:
  SessionSender(DatabaseContext& context, std::uint64_t seed) : context_(context), random_(seed) {}

  // The command's bytes must outlive the nodes. A hold is tried once, and its outcome is empty.
  // If `vary` is set, it returns the operations of each attempt.
  void Send(const Command& command, std::function<void(const Outcome&)> on_done,
            std::function<std::string_view()> vary = {});
  void OpenSession();
  void Step();

  bool has_session() const { return tag_.session != 0; }
  bool is_idle() const { return on_done_ == nullptr; }

 private:
  void TakeOutcome(const Outcome& outcome);

  DatabaseContext& context_;
  Random random_;
  RequestTag tag_;
  Command command_;
  std::function<void(const Outcome&)> on_done_;
  std::function<std::string_view()> vary_;
  std::shared_ptr<std::optional<CommandReply>> reply_;  // Null between attempts.
  std::uint64_t sent_ = 0;
  std::optional<Outcome> discarded_;
};

}  // namespace firn::simulation
