// SPDX-License-Identifier: Apache-2.0
//
// The calls that this member has passed to their owners. It polls each one until it has the
// response, which also repeats a call that was lost. So a call may run several times, and must be
// harmless to repeat. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "server/relay/relay_transfer.h"

namespace firn::server {

enum class RelayEnding : std::uint8_t {
  kAnswered,
  kOwnerLost,  // It is unreachable or silent.
  kTooManyCalls,
  kNoMemory,  // `reserve` has failed.
  kAbandoned,
};

class RelayCaller {
 public:
  // None of these may call the RelayCaller.
  struct Waiter {
    std::function<bool()> is_abandoned;                           // Asked at each tick.
    std::function<bool(std::size_t response_bytes)> reserve;      // Asked before any byte is kept.
    std::function<void(RelayEnding, std::string response)> done;  // Called once.
  };

  // `boot` must differ from that of earlier starts.
  RelayCaller(RelayLink link, std::uint64_t boot) : link_(std::move(link)), boot_(boot) {}

  void Call(NodeId owner, std::string request, Waiter waiter);
  // Ignores the messages that are for an owner.
  void Receive(NodeId from, const RelayMessage& message);
  void Tick();
  void NoteUnreachable(NodeId owner);
  // Ends all calls as if their owners were lost.
  void Clear();

  bool is_idle() const { return calls_.empty(); }

 private:
  struct PendingCall {
    std::string request;
    Waiter waiter;
    std::uint64_t age_ticks = 0;
    std::uint64_t silent_ticks = 0;
    std::uint64_t run = 0;
    std::optional<InboundTransfer> response{};
  };
  using Calls = std::map<std::uint64_t, PendingCall>;  // By number.

  void ReceiveResponse(NodeId from, const RelayMessage& message, PendingCall& call);
  // Returns an ending if the call is over.
  std::optional<RelayEnding> TickCall(NodeId owner, RelayId id, PendingCall& call);
  void End(NodeId owner, std::uint64_t number, RelayEnding ending, std::string response = {});
  void PullResponses(NodeId owner);

  const RelayLink link_;
  const std::uint64_t boot_;
  std::uint64_t last_number_ = 0;
  std::map<NodeId, Calls> calls_;  // None is empty.
};

}  // namespace firn::server
