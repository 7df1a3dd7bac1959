// SPDX-License-Identifier: Apache-2.0
#include "server/service/relay_port.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/random.h"
#include "server/member/rpc_error.h"
#include "server/service/relayed_call.h"

namespace firn::server {
namespace {

constexpr std::chrono::milliseconds kRelayTick{100};

// Returns nullopt if the owner is lost.
std::optional<rpc::RpcStatus> StatusOfRelay(RelayEnding ending, std::string& response) {
  constexpr std::uint64_t kCallsRetryMs = 50;
  switch (ending) {
    case RelayEnding::kAnswered: return TakeRelayResponseHead(response);
    case RelayEnding::kTooManyCalls:
      return StatusOf(Overloaded(CauseOf(Limit::kRelayedCalls),
                                 "too many calls wait for the member that has the snapshot",
                                 kCallsRetryMs));
    case RelayEnding::kAbandoned: return StatusOf(Cancelled());
    case RelayEnding::kNoMemory: return StatusOf(NoRequestMemory());
    case RelayEnding::kOwnerLost: break;
  }
  return std::nullopt;
}

}  // namespace

RelayPort::RelayPort(const Setup& setup)
    : setup_(setup),
      budget_(setup.budget),
      caller_({setup.send, {}}, EntropySeed()),
      owner_({setup.send, {}}, EntropySeed(),
             // The request exists twice while it is parsed.
             {.admit = [this](std::size_t bytes) { return Charge(2 * bytes); },
              .serve = std::bind_front(&RelayPort::RunCall, this),
              .refusal = EncodeRelayHead(StatusOf(NoRequestMemory()))}),
      lane_(setup.scheduler, {.name = "firn-relay"}),
      timer_(setup.scheduler.Every(kRelayTick, [this] {
        if (needs_tick_.exchange(false)) {
          lane_.Submit([this] { Tick(); });
        }
      })) {}

RelayPort::~RelayPort() { setup_.scheduler.Cancel(timer_); }

void RelayPort::Serve(std::vector<const BoundMethod*> methods) {
  lane_.Submit([this, methods = std::move(methods)] { methods_ = methods; });
}

void RelayPort::Stop() {
  lane_.Submit([this] {
    is_stopped_ = true;
    caller_.Clear();
    owner_.Clear();
  });
  lane_.Drain();
}

void RelayPort::AwaitServedCalls() {
  {
    const MutexLock lock(mutex_);
    while (running_calls_ > 0) {
      call_ended_.Wait(mutex_);
    }
  }
  lane_.Drain();
}

void RelayPort::Receive(NodeId from, std::string bytes) {
  constexpr std::size_t kWaitingTasksMax = 8'192;
  auto receive = [this, from, bytes = std::move(bytes)] {
    const std::optional<RelayMessage> message = DecodeRelayMessage(bytes);
    if (message && !methods_.empty() && !is_stopped_) {
      caller_.Receive(from, *message);
      owner_.Receive(from, *message);
      needs_tick_ = true;
    }
  };
  if (!lane_.TrySubmit(kWaitingTasksMax, std::move(receive))) {
    NoteLimitReached(Limit::kPeerReceiveQueue);
  }
}

void RelayPort::NoteUnreachable(NodeId peer) {
  lane_.Submit([this, peer] { caller_.NoteUnreachable(peer); });
}

void RelayPort::Relay(NodeId owner, CallContext& call, const google::protobuf::Message& request,
                      const Then& then) {
  const auto done = [&call, then](RelayEnding ending, std::string response) {
    if (ending == RelayEnding::kNoMemory) {
      return call.RetryWithMemory();
    }
    const std::optional<rpc::RpcStatus> status = StatusOfRelay(ending, response);
    call.encoded_fields() = std::move(response);
    then(status);
  };
  if (!TryCall(owner, {std::string(call.method().row.path), call.GetCredentials()}, request,
               {.is_abandoned = [&call] { return call.IsAbandoned(); },
                .reserve = [&call](std::size_t bytes) { return call.Reserve(bytes); },
                .done = done})) {
    then(StatusOf(NoRequestMemory()));
  }
}

// No client can cancel it, so it needs a limit of its own if the owner answers only polls.
void RelayPort::Notify(NodeId owner, const RelayRequestHead& head,
                       const google::protobuf::Message& request) {
  constexpr std::chrono::seconds kNotificationAgeMax{10};
  TryCall(
      owner, head, request,
      {.is_abandoned = [ticks = kNotificationAgeMax / kRelayTick]() mutable { return --ticks < 0; },
       .reserve = [](std::size_t bytes) { return bytes <= rpc::ResponseAccount::kSmallBytes; },
       .done = [](RelayEnding, const std::string&) {}});
}

RelayOwner::Memory RelayPort::Charge(std::size_t bytes) {
  if (!budget_.Admits(bytes)) {
    return nullptr;
  }
  budget_.Charge(bytes);
  return {this, [this, bytes](const void*) { budget_.Release(bytes); }};
}

bool RelayPort::TryCall(NodeId owner, const RelayRequestHead& head,
                        const google::protobuf::Message& request, RelayCaller::Waiter waiter) {
  std::string bytes = EncodeRelayHead(head);
  RelayOwner::Memory memory = Charge(bytes.size() + request.ByteSizeLong());
  if (memory == nullptr) {
    return false;
  }
  request.AppendToString(&bytes);
  waiter.done = [memory = std::move(memory), done = std::move(waiter.done)](RelayEnding ending,
                                                                            std::string response) {
    done(ending, std::move(response));
  };
  lane_.Submit([this, owner, bytes = std::move(bytes), waiter = std::move(waiter)]() mutable {
    if (is_stopped_ || !setup_.is_peer(owner)) {
      return waiter.done(RelayEnding::kOwnerLost, {});
    }
    caller_.Call(owner, std::move(bytes), std::move(waiter));
    needs_tick_ = true;
  });
  return true;
}

void RelayPort::RunCall(const RelayOwner::Ticket& ticket, std::string request) {
  std::optional<RelayRequestHead> head = TakeRelayRequestHead(request);
  const auto method = std::ranges::find_if(
      methods_, [&](const BoundMethod* each) { return head && each->row.path == head->path; });
  if (!head || method == methods_.end()) {
    return lane_.Submit([this, ticket] {
      const rpc::RpcStatus status =
          rpc::Refused(rpc::RpcCode::kUnimplemented, rpc::Cause::kUnsupported,
                       "the member that has the snapshot cannot serve this call: upgrade it");
      owner_.Respond(ticket, EncodeRelayHead(status), nullptr);
    });
  }
  {
    const MutexLock lock(mutex_);
    ++running_calls_;
  }
  const auto call = std::make_shared<std::optional<RelayedCall>>();
  const auto respond = [this, ticket, call](std::string response, rpc::ResponseCharge charge) {
    call->reset();
    owner_.Respond(ticket, std::move(response),
                   std::make_shared<rpc::ResponseCharge>(std::move(charge)));
    const MutexLock lock(mutex_);
    --running_calls_;
    call_ended_.NotifyAll();
  };
  call->emplace(RelayedCall::Setup{.method = **method,
                                   .credentials = std::move(head->credentials),
                                   .lane = lane_,
                                   .budget = budget_,
                                   .is_abandoned = ticket.is_abandoned,
                                   .respond = respond})
      .Begin(request);
}

void RelayPort::Tick() {
  caller_.Tick();
  owner_.Tick();
  needs_tick_ = !caller_.is_idle() || !owner_.is_idle();
}

}  // namespace firn::server
