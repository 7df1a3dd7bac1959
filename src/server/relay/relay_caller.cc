// SPDX-License-Identifier: Apache-2.0
#include "server/relay/relay_caller.h"

#include <tuple>
#include <vector>

#include "limits/limit.h"

namespace firn::server {

void RelayCaller::Call(NodeId owner, std::string request, Waiter waiter) {
  Calls& calls = calls_[owner];
  if (calls.size() >= link_.options().calls_max) {
    NoteLimitReached(Limit::kRelayedCalls);
    return waiter.done(RelayEnding::kTooManyCalls, {});
  }
  link_.Offer(owner, {.type = RelayMessage::Type::kRequest, .id = {boot_, ++last_number_}},
              request);
  calls.emplace(last_number_, PendingCall{std::move(request), std::move(waiter)});
}

void RelayCaller::Receive(NodeId from, const RelayMessage& message) {
  using enum RelayMessage::Type;
  if (message.type != kResponse && message.type != kPullRequest) {
    return;
  }
  const auto calls = calls_.find(from);
  if (message.id.boot != boot_ || calls == calls_.end() ||
      !calls->second.contains(message.id.number)) {
    return link_.Send(from, {.type = kEnd, .id = message.id});
  }
  PendingCall& call = calls->second.at(message.id.number);
  call.silent_ticks = 0;
  if (message.type == kResponse) {
    return ReceiveResponse(from, message, call);
  }
  link_.SendParts(from, {.type = kRequest, .id = message.id}, call.request, message);
}

void RelayCaller::ReceiveResponse(NodeId from, const RelayMessage& message, PendingCall& call) {
  using enum RelayMessage::Type;
  const bool was_pulling = call.response.has_value();
  if (!was_pulling || call.run != message.run) {
    call.response.reset();
    if (!call.waiter.reserve(message.size)) {
      End(from, message.id.number, RelayEnding::kNoMemory);
      return PullResponses(from);
    }
    call.run = message.run;
    call.response.emplace(RelayMessage{.type = kPullResponse, .id = message.id}, message.size);
  }
  call.response->Add(message);
  if (call.response->awaited_bytes() > 0) {
    return;
  }
  const bool is_complete = call.response->is_complete();
  if (is_complete) {
    End(from, message.id.number, RelayEnding::kAnswered, call.response->TakeBytes());
  }
  if (was_pulling || !is_complete) {
    PullResponses(from);
  }
}

void RelayCaller::Tick() {
  std::vector<std::tuple<NodeId, std::uint64_t, RelayEnding>> ended;
  std::vector<NodeId> owners;
  for (auto& [owner, calls] : calls_) {
    owners.push_back(owner);
    for (auto& [number, call] : calls) {
      if (const std::optional<RelayEnding> ending = TickCall(owner, {boot_, number}, call)) {
        ended.emplace_back(owner, number, *ending);
      }
    }
  }
  for (const auto& [owner, number, ending] : ended) {
    End(owner, number, ending);
  }
  for (const NodeId owner : owners) {
    PullResponses(owner);
  }
}

std::optional<RelayEnding> RelayCaller::TickCall(NodeId owner, RelayId id, PendingCall& call) {
  if (call.waiter.is_abandoned()) {
    return RelayEnding::kAbandoned;
  }
  if (++call.silent_ticks > link_.options().silence_ticks) {
    return RelayEnding::kOwnerLost;
  }
  if (++call.age_ticks % link_.options().poll_ticks == 0) {
    link_.Send(owner,
               {.type = RelayMessage::Type::kRequest, .id = id, .size = call.request.size()});
  }
  if (call.response) {
    link_.RepeatPullIfDue(owner, *call.response);
  }
  return std::nullopt;
}

void RelayCaller::NoteUnreachable(NodeId owner) {
  while (calls_.contains(owner)) {
    End(owner, calls_.at(owner).begin()->first, RelayEnding::kOwnerLost);
  }
}

void RelayCaller::Clear() {
  while (!calls_.empty()) {
    NoteUnreachable(calls_.begin()->first);
  }
}

// The owner has forgotten a call whose response it has sent whole.
void RelayCaller::End(NodeId owner, std::uint64_t number, RelayEnding ending,
                      std::string response) {
  Calls& calls = calls_.at(owner);
  const Waiter waiter = std::move(calls.extract(number).mapped().waiter);
  if (calls.empty()) {
    calls_.erase(owner);
  }
  if (ending != RelayEnding::kAnswered || response.size() > link_.options().whole_bytes_max) {
    link_.Send(owner, {.type = RelayMessage::Type::kEnd, .id = {boot_, number}});
  }
  waiter.done(ending, std::move(response));
}

void RelayCaller::PullResponses(NodeId owner) {
  const auto calls = calls_.find(owner);
  if (calls == calls_.end()) {
    return;
  }
  std::vector<InboundTransfer*> transfers;
  for (auto& [number, call] : calls->second) {
    if (call.response) {
      transfers.push_back(&*call.response);
    }
  }
  link_.Pull(owner, transfers);
}

}  // namespace firn::server
