// SPDX-License-Identifier: Apache-2.0
//
// A call that another member has passed to this one. It is authorized with the client's credentials
// and runs its method's handler, like a call from the client itself (I-S19).
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "env/owned_lane.h"
#include "rpc/request_budget.h"
#include "rpc/response_account.h"
#include "server/service/call_context.h"

namespace firn::server {

class RelayedCall final : public CallContext {
 public:
  struct Setup {
    const BoundMethod& method;
    Credentials credentials;
    OwnedLane& lane;  // Takes the place of the loop.
    rpc::ConnectionBudget& budget;
    std::shared_ptr<const std::atomic<bool>> is_abandoned;
    // Gets the response with its head. Called once, on the lane. It may destroy the call.
    std::function<void(std::string response, rpc::ResponseCharge)> respond;
  };
  explicit RelayedCall(Setup setup);
  ~RelayedCall() override;

  // Call on the lane.
  void Begin(std::string_view request);

  std::string_view Metadata(std::string_view) const override { return {}; }
  Credentials GetCredentials() const override { return setup_.credentials; }
  void Post(std::function<void()> task) override { setup_.lane.Submit(std::move(task)); }
  bool IsAbandoned() const override { return *setup_.is_abandoned; }
  void End(const rpc::RpcStatus& status) override;

 private:
  Exchange& exchange() override { return *exchange_; }
  const std::shared_ptr<rpc::ResponseAccount>& account() override;
  void BeginWait(const std::function<void()>& wait) override;

  Setup setup_;
  const std::unique_ptr<Exchange> exchange_;
  std::shared_ptr<rpc::ResponseAccount> account_;  // Null until a response is large.
  std::size_t parsed_bytes_ = 0;                   // Charged to the budget.
  std::string response_;
};

}  // namespace firn::server
