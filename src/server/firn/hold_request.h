// SPDX-License-Identifier: Apache-2.0
//
// Asks the leader for the hold of a Read. It is part of the call, and releases the hold unless the
// client gets the response.
#pragma once

#include <functional>
#include <optional>

#include "server/firn/database_service.h"
#include "server/firn/database_validation.h"
#include "server/firn/view_read.h"

namespace firn::server {

// Sends a renewal or a release. Nobody waits for it, because correctness never depends on a hold.
void SendHoldUpdate(Replica& replica, const Access& access, const HoldCommand& hold);

class HoldRequest final : public ViewRead {
 public:
  HoldRequest(DatabaseService& service, CallContext& call, const ReadPlan& plan,
              google::protobuf::Message& response)
      : ViewRead(service, call, response), service_(service), plan_(plan) {}
  ~HoldRequest() override;

  // Confirms that the store is current, before other writers have to wait.
  // Calls `then` on the call's loop, with OK once the hold is granted. Or it ends or restarts the
  // call.
  void Start(std::function<void(const rpc::RpcStatus&)> then);
  void Keep() { needs_release_ = false; }

 private:
  // These choose the spans.
  bool MayBeInMemory() const override;
  bool ReadInMemory(const StoreView& view) override;
  std::optional<RpcError> Read(const StoreView& view) override;
  void Finish(const PinnedState& state) override;
  void Fail(const rpc::RpcStatus& status) override;
  void ChooseSpans(KeyspaceNames verified);
  void Submit();
  void OnReply(const CommandReply& reply);

  DatabaseService& service_;
  const ReadPlan& plan_;
  std::function<void(const rpc::RpcStatus&)> then_;
  HoldCommand hold_;
  PrefixEnds bounds_;  // Backs the spans that were cut to the holder's permissions.
  Access holder_;
  bool needs_release_ = false;
};

}  // namespace firn::server
