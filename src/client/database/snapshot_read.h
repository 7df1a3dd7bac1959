// SPDX-License-Identifier: Apache-2.0
//
// Reads from a snapshot's member. Fails with kSnapshotLost if that member is dead, or if it hangs
// and the cluster has others: soon if the caller can restart, and otherwise at the deadline. Only a
// second, cheap request can tell a slow read from a hung member.
#pragma once

#include <chrono>
#include <memory>
#include <utility>

#include "client/database/operation.h"
#include "client/database/outage.h"

namespace firn::client {

class SnapshotRead : public std::enable_shared_from_this<SnapshotRead> {
 public:
  struct Setup {
    RetryLoop& loop;
    const Clock& clock;
    Outage& outage;
    std::chrono::milliseconds timeout;
  };

  SnapshotRead(const Setup& setup, OperationPtr operation)
      : setup_(setup), operation_(std::move(operation)) {}

  // Its calls keep this object alive until it has ended the operation.
  void Start();

 private:
  using Step = void (SnapshotRead::*)(Result<RetryLoop::Answer>);

  // A member that is dead gives kSnapshotLost, and one that is silent kUnavailable.
  void TryMember(CallSpec spec, std::chrono::milliseconds transfer_timeout, Step next);
  void AfterFirstRead(Result<RetryLoop::Answer> answer);
  void AfterSecondCall(Result<RetryLoop::Answer> answer);
  void End(Result<RetryLoop::Answer> answer) { operation_->End(std::move(answer)); }

  // A read gives up before its deadline only if a new snapshot on another member can follow.
  bool checks_member() const { return operation_->request().can_restart && !is_alone_; }
  CallSpec ReadWithin(std::chrono::milliseconds timeout) const;
  std::chrono::milliseconds first_timeout() const;
  std::chrono::milliseconds time_left() const;

  const Setup setup_;
  const OperationPtr operation_;
  bool is_alone_ = false;  // A new snapshot would wait for the same member.
};

}  // namespace firn::client
