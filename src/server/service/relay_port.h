// SPDX-License-Identifier: Apache-2.0
//
// Passes calls to other members over the peer port, and serves theirs. The protocol runs on one
// lane, so neither the loops nor the peer transport copy a large response. Requests and responses
// count in the request budget on both members. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/owned_lane.h"
#include "env/scheduler.h"
#include "rpc/request_budget.h"
#include "server/relay/relay_caller.h"
#include "server/relay/relay_owner.h"
#include "server/service/call_context.h"
#include "server/service/relay_envelope.h"

namespace firn::server {

class RelayPort {
 public:
  struct Setup {
    Scheduler& scheduler;
    rpc::RequestBudget& budget;
    // These two are thread-safe.
    RelayLink::Sender send;
    std::function<bool(NodeId)> is_peer;  // False if no message can reach that node.
  };
  explicit RelayPort(const Setup& setup);
  ~RelayPort();

  // Until this call, the port drops what it receives. The methods must be harmless to repeat, and
  // must live until AwaitServedCalls has returned.
  void Serve(std::vector<const BoundMethod*> methods);
  // Ends the calls in both directions, and all later ones.
  void Stop();
  // Call after Stop, once the replica has stopped, and before the workers do.
  void AwaitServedCalls() FIRN_EXCLUDES(mutex_);

  void Receive(NodeId from, std::string bytes);
  void NoteUnreachable(NodeId peer);

  // Gets the call's result, or nullopt if the owner is lost. It must be quick.
  using Then = std::function<void(const std::optional<rpc::RpcStatus>&)>;
  // Has `owner` run the call's method with this request, and puts the response into the call's
  // encoded fields. If those need more memory, it restarts the call instead of calling `then`.
  void Relay(NodeId owner, CallContext& call, const google::protobuf::Message& request,
             const Then& then);
  // Like Relay, for a request whose result is not awaited. It is dropped at a limit.
  void Notify(NodeId owner, const RelayRequestHead& head, const google::protobuf::Message& request);

 private:
  RelayOwner::Memory Charge(std::size_t bytes);
  // Returns false, and drops the waiter, if the budget has no room for the request.
  bool TryCall(NodeId owner, const RelayRequestHead& head, const google::protobuf::Message& request,
               RelayCaller::Waiter waiter);
  // These run on the lane.
  void RunCall(const RelayOwner::Ticket& ticket, std::string request) FIRN_EXCLUDES(mutex_);
  void Tick();

  const Setup setup_;
  rpc::ConnectionBudget budget_;
  std::atomic<bool> needs_tick_{false};

  // Only the lane uses these.
  RelayCaller caller_;
  RelayOwner owner_;
  std::vector<const BoundMethod*> methods_;
  bool is_stopped_ = false;

  Mutex mutex_;
  ConditionVariable call_ended_;
  std::size_t running_calls_ FIRN_GUARDED_BY(mutex_) = 0;

  OwnedLane lane_;
  const TimerId timer_;
};

}  // namespace firn::server
