// SPDX-License-Identifier: Apache-2.0
#include "server/relay/relay_owner.h"

#include <vector>

#include "limits/limit.h"

namespace firn::server {

void RelayOwner::Receive(NodeId from, const RelayMessage& message) {
  using enum RelayMessage::Type;
  if (message.type == kResponse || message.type == kPullRequest) {
    return;
  }
  ServedCall* call = Find(from, message.id);
  if (call == nullptr) {
    if (call = message.type == kRequest ? Admit(from, message) : nullptr; call != nullptr) {
      ReceiveRequest(from, message, *call);
    }
    return;
  }
  call->silent_ticks = 0;
  if (message.type == kEnd) {
    Abandon(from, message.id);
  } else if (message.type == kPullResponse && call->response) {
    link_.SendParts(from, {.type = kResponse, .id = message.id, .run = call->run}, *call->response,
                    message);
  } else if (message.type == kRequest && message.part.empty()) {
    AnswerPoll(from, message.id, *call);
  } else if (message.type == kRequest && call->request) {
    ReceiveRequest(from, message, *call);
  }
}

RelayOwner::ServedCall* RelayOwner::Find(NodeId caller, RelayId id) {
  const auto calls = calls_.find(caller);
  return calls != calls_.end() && calls->second.contains(id) ? &calls->second.at(id) : nullptr;
}

// The caller limits its calls, but those that it has abandoned may still be running.
RelayOwner::ServedCall* RelayOwner::Admit(NodeId from, const RelayMessage& message) {
  using enum RelayMessage::Type;
  Memory memory;
  if (calls_.contains(from) && calls_.at(from).size() >= 2 * link_.options().calls_max) {
    NoteLimitReached(Limit::kRelayedCalls);
  } else {
    memory = host_.admit(message.size);
  }
  if (memory == nullptr) {
    link_.Offer(from, {.type = kResponse, .id = message.id, .run = ++last_run_}, host_.refusal);
    return nullptr;
  }
  InboundTransfer request({.type = kPullRequest, .id = message.id}, message.size);
  return &calls_[from]
              .emplace(message.id, ServedCall{std::move(memory), std::move(request)})
              .first->second;
}

void RelayOwner::ReceiveRequest(NodeId from, const RelayMessage& message, ServedCall& call) {
  const bool was_pulling = call.request->awaited_bytes() > 0;
  call.request->Add(message);
  if (call.request->awaited_bytes() > 0) {
    return;
  }
  const bool is_complete = call.request->is_complete();
  if (is_complete) {
    host_.serve({from, message.id, call.is_abandoned},
                std::exchange(call.request, std::nullopt)->TakeBytes());
  }
  if (was_pulling || !is_complete) {
    PullRequests(from);
  }
}

// A pull of nothing shows that the call is in progress.
void RelayOwner::AnswerPoll(NodeId from, RelayId id, const ServedCall& call) const {
  using enum RelayMessage::Type;
  if (call.response) {
    link_.Offer(from, {.type = kResponse, .id = id, .run = call.run}, *call.response);
  } else {
    link_.Send(from, {.type = kPullRequest, .id = id});
  }
}

// A short response is not kept. If it is lost, the next poll runs the call again.
void RelayOwner::Respond(const Ticket& ticket, std::string response, Memory memory) {
  ServedCall* const call = Find(ticket.caller, ticket.id);
  if (call == nullptr) {
    return;
  }
  call->run = ++last_run_;
  const RelayMessage head{.type = RelayMessage::Type::kResponse, .id = ticket.id, .run = call->run};
  if (*call->is_abandoned || link_.Offer(ticket.caller, head, response)) {
    return Erase(ticket.caller, ticket.id);
  }
  call->response = std::move(response);
  call->memory = std::move(memory);
}

void RelayOwner::Tick() {
  std::vector<std::pair<NodeId, RelayId>> silent;
  for (auto& [caller, calls] : calls_) {
    for (auto& [id, call] : calls) {
      if (++call.silent_ticks > link_.options().silence_ticks) {
        silent.emplace_back(caller, id);
      } else if (call.request) {
        link_.RepeatPullIfDue(caller, *call.request);
      }
    }
  }
  for (const auto& [caller, id] : silent) {
    Abandon(caller, id);
  }
}

void RelayOwner::Clear() {
  for (auto& [caller, calls] : calls_) {
    for (auto& [id, call] : calls) {
      *call.is_abandoned = true;
    }
  }
  calls_.clear();
}

// A running call counts until it responds.
void RelayOwner::Abandon(NodeId caller, RelayId id) {
  const ServedCall& call = calls_.at(caller).at(id);
  *call.is_abandoned = true;
  const bool was_pulling = call.request && call.request->awaited_bytes() > 0;
  if (!call.is_running()) {
    Erase(caller, id);
  }
  if (was_pulling) {
    PullRequests(caller);
  }
}

void RelayOwner::Erase(NodeId caller, RelayId id) {
  Calls& calls = calls_.at(caller);
  calls.erase(id);
  if (calls.empty()) {
    calls_.erase(caller);
  }
}

void RelayOwner::PullRequests(NodeId caller) {
  const auto calls = calls_.find(caller);
  if (calls == calls_.end()) {
    return;
  }
  std::vector<InboundTransfer*> transfers;
  for (auto& [id, call] : calls->second) {
    if (call.request) {
      transfers.push_back(&*call.request);
    }
  }
  link_.Pull(caller, transfers);
}

}  // namespace firn::server
