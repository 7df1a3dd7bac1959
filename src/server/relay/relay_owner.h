// SPDX-License-Identifier: Apache-2.0
//
// The calls that other members have passed to this one. It keeps each until its caller has the
// response, ends the call, or falls silent. Not thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/relay/relay_transfer.h"

namespace firn::server {

class RelayOwner {
 public:
  // Counts bytes in a budget until its last copy is destroyed.
  using Memory = std::shared_ptr<const void>;
  struct Ticket {
    NodeId caller;
    RelayId id;
    std::shared_ptr<const std::atomic<bool>> is_abandoned;  // Any thread may read it.
  };
  // These must not call the RelayOwner.
  struct Host {
    // Returns null if there is no room. Otherwise the result is kept until the call has run.
    std::function<Memory(std::size_t request_bytes)> admit;
    // Must lead to one call of Respond.
    std::function<void(const Ticket&, std::string request)> serve;
    std::string refusal;  // The short response to a call without room.
  };

  // `boot` must be random, so that runs differ from those of earlier starts.
  RelayOwner(RelayLink link, std::uint64_t boot, Host host)
      : link_(std::move(link)), host_(std::move(host)), last_run_(boot) {}

  // Ignores the messages that are for a caller.
  void Receive(NodeId from, const RelayMessage& message);
  // Keeps `memory` as long as the response.
  void Respond(const Ticket& ticket, std::string response, Memory memory);
  void Tick();
  // Abandons all calls.
  void Clear();

  bool is_idle() const { return calls_.empty(); }

 private:
  // A call receives its request, then runs, and then has a response.
  struct ServedCall {
    Memory memory;
    std::optional<InboundTransfer> request;
    std::optional<std::string> response{};
    std::uint64_t run = 0;
    std::uint64_t silent_ticks = 0;
    std::shared_ptr<std::atomic<bool>> is_abandoned = std::make_shared<std::atomic<bool>>(false);

    bool is_running() const { return !request && !response; }
  };
  using Calls = std::map<RelayId, ServedCall>;

  ServedCall* Find(NodeId caller, RelayId id);
  // Returns null if it has refused the call.
  ServedCall* Admit(NodeId from, const RelayMessage& message);
  void ReceiveRequest(NodeId from, const RelayMessage& message, ServedCall& call);
  void AnswerPoll(NodeId from, RelayId id, const ServedCall& call) const;
  void Abandon(NodeId caller, RelayId id);
  void Erase(NodeId caller, RelayId id);
  void PullRequests(NodeId caller);

  const RelayLink link_;
  const Host host_;
  std::uint64_t last_run_;
  std::map<NodeId, Calls> calls_;  // None is empty.
};

}  // namespace firn::server
