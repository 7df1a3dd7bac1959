// SPDX-License-Identifier: Apache-2.0
#include "replica/requests.h"

#include <memory>
#include <utility>

namespace firn {

std::string_view Name(CommandStatus status) {
  switch (status) {
    case CommandStatus::kDone: return "done";
    case CommandStatus::kNotLeader: return "not leader";
    case CommandStatus::kOverloaded: return "overloaded";
    case CommandStatus::kUnknown: return "unknown";
    case CommandStatus::kStopped: return "stopped";
    case CommandStatus::kTooStale: return "too stale";
    case CommandStatus::kRefused: return "refused";
    case CommandStatus::kFull: return "disk full";
  }
  return "?";
}

Error MalformedMessage(std::string_view what, std::string_view bytes) {
  return {ErrorCode::kCorruption,
          "malformed " + std::string(what) + " (" + std::to_string(bytes.size()) + " bytes)"};
}

CommandWaiter& NewWaiter(CommandCallback callback) {
  struct Waiter final : CommandWaiter {
    void OnReply(const CommandReply& reply) override { std::unique_ptr<Waiter>(this)->run(reply); }
    CommandCallback run;
  };
  auto waiter = std::make_unique<Waiter>();
  waiter->run = std::move(callback);
  return *waiter.release();
}

}  // namespace firn
