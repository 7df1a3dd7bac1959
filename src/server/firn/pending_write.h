// SPDX-License-Identifier: Apache-2.0
//
// Takes the write of a unary call through the log. It is part of the call, so it waits for the
// replica without an allocation.
#pragma once

#include "server/firn/key_service.h"
#include "server/firn/write_validation.h"
#include "server/service/call_context.h"

namespace firn::server {

class PendingWrite : private CommandWaiter {
 public:
  // Calls OnOutcome on the call's loop, or else ends or restarts the call. A fence is meant to stop
  // an earlier write of its session (docs/reference/protocol.md, "Fences").
  void Submit(const KeyService& service, CallContext& call, WriteOrError write,
              bool is_fence = false);

 protected:
  // Ends the call with the error of the write's outcome.
  void Reject(RpcError error);

 private:
  virtual void OnOutcome(CallContext& call, const Outcome& outcome) = 0;
  // For a write with an add, while the level may be too low for checked ones.
  void SubmitBelowLevel(const KeyService& service, CallContext& call, bool is_fence);
  void OnReply(const CommandReply& reply) final;
  void RefuseIfSessionIsOpen();

  const KeyService* service_ = nullptr;
  bool is_fence_ = false;
  CallContext* call_ = nullptr;
  ValidatedWrite write_;  // The command points into this.
  CommandReply reply_;
};

}  // namespace firn::server
