// SPDX-License-Identifier: Apache-2.0
//
// A membership machine whose actions complete at once, with the outcomes that a test scripts.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/membership/membership_machine.h"

namespace firn::cluster {

struct ScriptedNode {
  void Start() { machine.emplace(settings, stored); }

  void Deliver(const MembershipEvent& first) {
    for (std::deque events{first}; !events.empty(); events.pop_front()) {
      for (const Action& each : machine->Step(events.front(), seen)) {
        history.push_back(each.what);
        if (ActionOutcome outcome = Perform(each.what); each.id != 0) {
          events.emplace_back(event::Completed{each.id, std::move(outcome)});
        }
      }
    }
  }

  void Run(std::chrono::milliseconds duration) {
    const std::chrono::nanoseconds end = seen.now + duration;
    while (machine->deadline() <= end) {
      seen.now = machine->deadline();
      Deliver(event::Timeout{});
    }
    seen.now = end;
  }

  template <typename What>
  std::vector<What> All() const {
    std::vector<What> found;
    for (const Action::What& each : history) {
      if (const auto* what = std::get_if<What>(&each)) {
        found.push_back(*what);
      }
    }
    return found;
  }

  ActionOutcome Perform(const Action::What& what) {
    if (const auto* call = std::get_if<Call>(&what)) {
      return answer(*call);
    }
    if (std::holds_alternative<action::ReadBarrier>(what)) {
      return read;
    }
    if (std::holds_alternative<action::Propose>(what)) {
      return std::exchange(next_proposal, std::nullopt).value_or(proposal);
    }
    if (std::holds_alternative<action::StoreFile>(what)) {
      return storing;
    }
    if (const auto* reported = std::get_if<Progress>(&what)) {
      progress = *reported;
    } else if (const auto* port = std::get_if<action::OpenPort>(&what)) {
      ports[port->port] = port->reply;
    } else if (std::holds_alternative<action::ClosePeerPort>(what)) {
      ports.erase(Port::kPeer);
    } else if (const auto* node = std::get_if<action::Create>(&what)) {
      created = *node;
    }
    return Result<void>();
  }

  // The script.
  MembershipSettings settings;
  StoredMembership stored;
  Observation seen{.cluster_level = kClusterLevel};
  std::function<Result<PeerReply>(const Call&)> answer = [](const Call&) {
    return Error{ErrorCode::kIo, "no answer"};
  };
  CommandStatus read = CommandStatus::kDone;
  MembershipReply proposal{CommandStatus::kDone};
  std::optional<MembershipReply> next_proposal;  // Overrides `proposal` once.
  Result<void> storing;

  // What has happened.
  std::optional<MembershipMachine> machine;
  std::vector<Action::What> history;
  Progress progress;
  std::map<Port, std::optional<PeerReply>> ports;
  std::optional<action::Create> created;
};

}  // namespace firn::cluster
