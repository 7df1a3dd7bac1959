// SPDX-License-Identifier: Apache-2.0
//
// Runs one operation of a call that carries many. To its handler it is a unary call of its own
// method, so it is authorized, restarted and given memory alone, and waits for no other operation.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string_view>

#include "server/service/call_context.h"

namespace firn::server {

class InnerCall;

// What the inner calls of one call share. It outlives them, and belongs to the call's loop.
struct OuterCall {
  CallContext& call;
  // The calls that lack memory. They share one account, in which only the first may wait.
  std::deque<InnerCall*> starved{};
};

class InnerCall : public CallContext {
 public:
  // The outer call charges this much for each, besides the memory of its state.
  static constexpr std::size_t kFreeResponseBytes = 512;

  InnerCall(const BoundMethod& method, OuterCall& outer);

  // Call on the loop. `is_fresh`: the store has every write acknowledged before the outer call.
  void Begin(bool is_fresh);

  std::string_view Metadata(std::string_view name) const final {
    return outer_.call.Metadata(name);
  }
  Credentials GetCredentials() const final { return outer_.call.GetCredentials(); }
  bool IsTrusted() const final { return outer_.call.IsTrusted(); }
  bool IsAbandoned() const final { return outer_.call.IsAbandoned(); }
  bool MayHaveUnknownFields() const final { return outer_.call.MayHaveUnknownFields(); }
  std::weak_ptr<const void> IdentifyConnection() const final {
    return outer_.call.IdentifyConnection();
  }
  void Post(std::function<void()> task) final { outer_.call.Post(std::move(task)); }
  void End(const rpc::RpcStatus& status) final;

 protected:
  // Counts an operation as the transport counts a call of that method, in all metrics and samples.
  void Count(const BoundMethod& method, const google::protobuf::Message& request, rpc::RpcCode code,
             std::chrono::nanoseconds latency);

 private:
  // Runs on the loop, and takes the response. It must not destroy this object.
  virtual void OnEnd(const rpc::RpcStatus& status) = 0;

  const std::shared_ptr<rpc::ResponseAccount>& account() final { return outer_.call.account(); }
  void BeginWait(const std::function<void()>& wait) final;
  bool IsFirstStarved() const { return !outer_.starved.empty() && outer_.starved.front() == this; }

  OuterCall& outer_;
  std::function<void()> wait_;  // Set while this call is starved, and not the first.
};

}  // namespace firn::server
